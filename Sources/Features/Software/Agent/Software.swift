import Basics
package import FeatureKit
import Kubernetes
package import Membership
import NodeKit
import Platform
import Projections

/// The programs of Kubernetes, and the images that muster brings to every node.
package struct Software: AgentFeature {
  private let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  package func keepers(for lifetime: KeeperLifetime) -> [any Keeper] {
    switch lifetime {
    case .components(let components):
      [
        LocalImageKeeper(components: components),
        SharedImageKeeper(components: components, source: TarballDistributor(agent)),
        ProgramSweepKeeper(store: ProgramStore(agent.directory), settings: agent.refreshSettings),
      ] + (programCompletionKeeper().map { [$0] } ?? [])
    case .noComponents: programFetchKeeper().map { [$0] } ?? []
    case .controlPlane, .worker: []
    }
  }

  package func lacks(comparedWith member: Member, in cluster: Cluster) async throws
    -> [MissingArtifact]
  {
    guard !agent.settings.isArbiter else { return [] }
    let store = ProgramStore(agent.directory)
    let tarballs = Tarball.all(in: cluster.setup.settings.mapValues(\.value))
    var lacks = tarballs.filter { !TarballStore(agent.directory).has($0.value) }.map {
      key, tarball in
      let image = key.trimmingPrefix(SettingKey.image)
      return MissingArtifact(
        key == SettingKey.cniPlugins ? "the CNI plugins" : "the image \(image)"
      ) {
        try await TarballDistributor(agent).fetch(tarball)
      }
    }
    if let set = cluster.setup.programs, agent.settings.takesPrograms,
      try !store.all.contains(where: { $0.release == set.release })
    {
      lacks.append(
        MissingArtifact("the binaries of Kubernetes") {
          _ = try await ProgramDistributor(agent).path(of: set)
        })
    }
    let uses = [(Pin.restic, SettingKey.backupTarget), (.lego, SettingTable.rows.acmeEmail.name)]
    for (pin, key) in uses
    where try cluster.setup[key] != nil && store.path(ofAny: store.tools(pin)) == nil {
      lacks.append(
        MissingArtifact("the program \(pin.rawValue)") {
          _ = try await ToolDistributor(agent).program(pin)
        })
    }
    return lacks
  }

  private func programCompletionKeeper() -> (any Keeper)? {
    // Only a server needs all programs.
    guard agent.settings.hasManagedPrograms, let id = agent.file.nodeID,
      let node = try? agent.controlPlane("fetch binaries")
    else { return nil }
    return ProgramCompletionKeeper(
      store: ProgramStore(agent.directory), directoryOption: agent.directory.option,
      knowsServers: { await node.cluster().node(id)?.isControlPlane == true },
      fetch: ProgramDistributor(agent).obtain)
  }

  private func programFetchKeeper() -> (any Keeper)? {
    let settings = agent.settings
    guard settings.takesPrograms, !settings.isArbiter, settings.kubernetes == nil else {
      return nil
    }
    let changes: VersionSignal
    let wanted: @Sendable () async throws -> ProgramSet?
    if let worker = agent.worker {
      // A machine that joined as a worker and took no programs may have a kubelet of its own.
      guard agent.file.roleIndex != nil else { return nil }
      changes = worker.listChanges
      wanted = { try await agent.refreshSettings().programs.flatMap(ProgramSet.init) }
    } else {
      // A node that has departed needs none.
      guard let node = try? agent.controlPlane("fetch binaries") else { return nil }
      changes = node.applied
      wanted = { await node.cluster().setup.programs }
    }
    return ProgramFetchKeeper(
      signals: [changes], wanted: wanted, directoryOption: agent.directory.option,
      fetch: ProgramDistributor(agent).obtain, begin: agent.beginKubernetes)
  }

  package func routes<Server: RouteServer>(on server: Server) -> [Server.Served] {
    [
      server.answer(API.program, ProgramDistributor(agent).chunk),
      server.answer(API.completePrograms) { _ in try await ProgramDistributor(agent).complete() },
      server.answer(API.fetchKubectl) { _ in try await ProgramDistributor(agent).fetchKubectl() },
      server.answer(API.tool) { call in
        try await ToolDistributor(agent).chunk(
          of: call.query[.name] ?? "", at: Int64(clamping: call.query.number(.offset) ?? 0))
      },
      server.answer(API.tarball) { call in
        guard let digest = call.pathVariable("digest").flatMap({ Digest($0) }) else {
          throw Failure("the path has no digest", .usage)
        }
        return try await TarballDistributor(agent).chunk(
          of: digest, at: Int64(clamping: call.query.number(.offset) ?? 0))
      },
    ]
  }
}
