import AgentAPI
import Distribution
import Membership
import NodeFiles
package import NodeKit
import NodeOptions
import Platform

/// The programs of Kubernetes, and the images that muster brings to every node.
package struct Software: AgentFeature {
  private let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  package func keepers(for lifetime: KeeperLifetime) -> [any Keeper] {
    switch lifetime {
    case .components(let components):
      [
        LocalImageKeeper(components: components),
        SharedImageKeeper(components: components, source: TarballSupply(agent)),
        ProgramSweeper(store: ProgramStore(agent.directory), settings: agent.refreshSettings),
      ]
    case .noComponents: programFetcher().map { [$0] } ?? []
    case .controlPlane, .worker: []
    }
  }

  private func programFetcher() -> (any Keeper)? {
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
      guard let node = try? agent.controlPlane("fetch programs") else { return nil }
      changes = node.applied
      wanted = { await node.cluster().setup.programs }
    }
    return ProgramFetcher(
      signals: [changes], wanted: wanted, directoryOption: agent.directory.option,
      fetch: ProgramSupply(agent).obtain, begin: agent.beginKubernetes)
  }

  package func routes<Server: RouteServer>(on server: Server) -> [Server.Served] {
    [
      server.answer(API.program, ProgramSupply(agent).chunk),
      server.answer(API.tarball) { call in
        guard let digest = call.text("digest").flatMap({ Digest($0) }) else {
          throw Failure("the path has no digest", .usage)
        }
        return try await TarballSupply(agent).chunk(
          of: digest, at: Int64(clamping: call.number("offset")))
      },
    ]
  }
}
