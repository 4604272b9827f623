package import AgentAPI
import Components
import Distribution
import Hooks
import Logging
package import Membership
import NodeChanges
import NodeFiles
import NodeOptions
package import NodeRuntime
import Platform
import PodNetwork

/// Brings the cluster's programs to this node, and hands them to others.
package struct Provisioning: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  private var store: ProgramStore { ProgramStore(directory) }

  /// Returns a part of a program for a member, or for a node with an invitation.
  package func chunk(_ request: ProgramRequest, for key: Digest) async throws -> [UInt8] {
    let cluster = try await agent.controlPlane("hand out programs").cluster()
    let token = request.token.flatMap { cluster.token(secret: Digest(secret: $0))?.token }
    if token?.state(at: .now, recorded: cluster.lastTime) != .active { _ = try agent.member(key) }
    return try store.chunk(of: request.name, inSet: request.set, at: request.offset)
  }

  /// Kubernetes's own values for these make an application wait.
  private static let firstFlags = [
    // With 30, a controller manager takes five seconds to start its controllers.
    "kube-controller-manager.kube-api-burst": "200",
    // A dead machine changes several EndpointSlices, and all but the first would wait a second.
    "kube-proxy.iptables-min-sync-period": "250ms",
  ]

  /// Returns the table's values for a new cluster, and its programs if muster has fetched them.
  /// An add-on that this machine cannot run begins as off.
  func firstSettings(of cluster: Cluster) async -> [String: String] {
    let set = settings.hasManagedPrograms ? store.current : nil
    var values = SettingTable.newValues(for: cluster, hasPrograms: set != nil)
    guard let set else { return values }
    values[SettingKey.programs] = set.description
    values.merge(Self.firstFlags) { $1 }
    if await !canConnectPods(with: set) { values[AddOn.network.rawValue] = "off" }
    if set.digests[Component.dns.rawValue] == nil { values[AddOn.dns.rawValue] = "off" }
    return values
  }

  private func canConnectPods(with set: ProgramSet) async -> Bool {
    // A node on loopback shares its machine.
    guard !settings.address.isLoopback else { return false }
    let plugins = await NetworkPlugins.of(store.folder(of: set), isManaged: true)
    return await NodeNetwork.obstacle(plugins, in: directory) == nil
  }

  /// Gets all that this node needs in a cluster, before it asks to join.
  /// - Parameter answer: that of a dry run.
  /// - Returns: the folder with the programs; nil if it keeps its own.
  func prepare(
    for answer: JoinAnswer, _ connection: JoinString, isDryRun: Bool,
    report: @escaping ProgressHandler
  ) async throws -> String? {
    let set = answer.programs.flatMap(ProgramSet.init)
    if set != nil, !settings.address.isLoopback, let why = MemoryCgroup.obstacle {
      throw Failure("cannot join, and nothing was changed: \(why)", .refused)
    }
    if answer.hasNetwork == true, set != nil || settings.kubernetes != nil {
      var plugins = await NetworkPlugins.of(
        settings.kubernetes ?? "", isManaged: settings.takesPrograms)
      if let set {
        if set.digests[Component.containerd.rawValue] != nil { plugins = NetworkPlugins() }
        plugins.source = set.digests["ptp"] == nil ? nil : store.folder(of: set)
      }
      if let why = await NodeNetwork.obstacle(plugins, in: directory) {
        throw Failure("cannot join a cluster with muster's network: \(why)", .refused)
      }
    }
    guard let set, !isDryRun else { return nil }
    // The node that has just answered is reachable for certain.
    let members = answer.members.sorted { $0.name == answer.name && $1.name != answer.name }
    let servers = members.filter { $0.isInContact != false }.compactMap { member in
      let given = Address(host: connection.host, port: connection.port)
      return Digest(member.key).flatMap { key in
        (member.name == answer.name ? given : Address(member.cluster)).map {
          NodeAddress(member.name, at: $0, key: key)
        }
      }
    }
    do {
      return try await fetch(set, from: servers, token: connection.token) {
        if $0.bytes == 0 { report(ProgressLine(progress: $0.line)) }
      }
    } catch {
      if changes.isCancelled { throw APIError.cancelled }
      throw Failure("cannot join, and nothing was changed: \(error)", error.exitStatus)
    }
  }

  /// Returns the folder with the programs of an upgrade, after fetching them if necessary.
  func folder(of set: ProgramSet) async throws -> String {
    try await fetch(set, from: Random.shuffled(otherServers), token: nil) { _ in }
  }

  /// Does the same, but turns to the source in the log if no other node has the programs.
  package func obtain(_ set: ProgramSet) async throws -> String {
    do {
      return try await folder(of: set)
    } catch  where set.architecture == ProgramStore.architecture && !Task.isCancelled {
      logger.info("the programs come from their source, since no node gives them: \(error)")
    }
    let source = try ProgramSource(set.source, into: store)
    let fetched = try await source.fetch("\(set.release)", after: set, isCopy: true) { _ in }
    let changed = set.digests.filter { fetched.digests[$0.key] != $0.value }.keys.sorted()
    guard changed.isEmpty else {
      throw Failure("the source has another \(joinedList(changed, "and")) than the log", .damaged)
    }
    return store.folder(of: fetched)
  }

  /// Has this node run Kubernetes from a folder. The change ends the services beside the
  /// components, so none of them can wait for it.
  package func beginKubernetes(from folder: String) {
    agent.tasks.start {
      do {
        try changes.begin(.programs)
        defer { changes.end() }
        guard file.departed == nil, settings.kubernetes == nil, !isStopping else { return }
        try await agent.apply(.programs(folder))
      } catch {
        logger.warning("Kubernetes is not started yet: \(error)")
      }
    }
  }

  private func fetch(
    _ set: ProgramSet, from servers: [NodeAddress], token: String?,
    progress: @escaping FetchProgress.Handler
  ) async throws -> String {
    guard set.architecture == ProgramStore.architecture else {
      if let own = store.all.first(where: { $0.release == set.release }) {
        return store.folder(of: own)
      }
      do {
        let source = try ProgramSource(set.source, into: store)
        return store.folder(
          of: try await source.fetch("\(set.release)", after: set, isCopy: true, progress: progress)
        )
      } catch {
        throw Failure(
          "this machine needs programs for \(ProgramStore.architecture): \(error). To give it "
            + "another source: muster init --fetch-only --version \(set.release) --from SOURCE")
      }
    }
    if store.set(in: store.folder(of: set)) == nil {
      let readers = servers.map { server -> ProgramStore.Reader in
        { name, offset in
          if token != nil, changes.isCancelled || isStopping { throw CancellationError() }
          let request = ProgramRequest(token: token, set: set.name, name: name, offset: offset)
          return try await client.send(
            API.program(request), to: server.preferring(settings.peers), timeout: .seconds(60))
        }
      }
      try await store.fetch(set, from: readers, progress: progress)
    }
    return store.folder(of: set)
  }
}
