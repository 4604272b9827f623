package import Basics
import FeatureKit
import Kubernetes
import Lifecycle
import Logging
package import Membership
package import NodeKit
import Platform
import Replication

/// Brings the settings of Kubernetes and their files to this node, and records the first ones.
package struct SettingsInstaller: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  var files: SettingFiles {
    SettingFiles(directory.canonical, as: file.role == .worker ? .worker : .controlPlane)
  }

  /// Returns this control-plane node, and a state that a leader has confirmed.
  func confirmed(to action: String) async throws -> (node: ControlPlane, cluster: Cluster) {
    let node = try agent.controlPlane(action)
    return (node, try await node.confirmedCluster(to: action))
  }

  package func settings(of id: NodeID?) async throws -> NodeSettings {
    let cluster = try await confirmed(to: "read the settings").cluster
    guard let member = id.flatMap(cluster.node) else { throw APIError.noLog }
    return NodeSettings(of: member, in: cluster)
  }

  /// Fetches this node's settings and their files, and passes them to its supervisor.
  @discardableResult
  package func refresh() async throws -> NodeSettings {
    let supervisor = agent.supervisor.value
    do {
      let own = try await fetchSettings(supervisor)
      try await supervisor?.adopt(own)
      try ProgramStore(directory).note(versions: own.versions ?? [:])
      return own
    } catch {
      // A leader is expected any moment; if not, status says so.
      await supervisor?.noteSettingsProblem(error.exitStatus.mayPass ? nil : "\(error)")
      throw error
    }
  }

  private func fetchSettings(_ supervisor: Supervisor?) async throws -> NodeSettings {
    guard case .worker(let worker) = mode else {
      var cluster = try await confirmed(to: "read the settings").cluster
      if cluster.setup.since == nil, cluster.datastore == nil,
        directory.ownFlag("etcd-servers", of: .apiserver) == nil,
        await supervisor?.awaitsSettings == true
      {
        try await found(cluster)
        cluster = try await confirmed(to: "read the settings").cluster
      }
      try await fetch(cluster.setup.files, in: cluster)
      guard let member = file.nodeID.flatMap(cluster.node) else { throw APIError.noLog }
      return NodeSettings(of: member, in: cluster)
    }
    let own = try await worker.ask(API.nodeSettings)
    for digest in own.files where files.read(digest) == nil {
      try files.store(try await worker.ask(API.settingFile.of("\(digest)")))
    }
    return own
  }

  /// Gets the files that this control-plane node lacks from the others.
  func fetch(_ digests: Set<Digest>, in cluster: Cluster) async throws {
    for digest in digests where files.read(digest) == nil {
      for peer in cluster.controlPlane where peer.id != file.nodeID && files.read(digest) == nil {
        let route = API.settingFile.of("\(digest)")
        // If a peer fails, the next one is asked. The guard below throws if all fail.
        if let bytes = try? await call(route, at: peer, timeout: .seconds(5)) {
          try files.store(bytes)
        }
      }
      guard files.read(digest) != nil else {
        throw Failure(
          "no server that answers has \(files.path(digest)), which a setting names. "
            + "Start the other nodes, or copy it from a backup")
      }
    }
  }

  /// Returns a file for a member. A worker gets only those of its own components.
  package func file(_ digest: Digest, for member: MemberDirectory.Entry) async throws -> [UInt8] {
    if member.role == .worker, try await !settings(of: member.id).files.contains(digest) {
      throw APIError.forbidden
    }
    guard let bytes = files.read(digest) else { throw Failure("it lacks that file", .timedOut) }
    return bytes
  }

  /// Stores a file that a setting is going to name, and returns the value for it.
  package func store(_ bytes: [UInt8]) throws -> String {
    _ = try agent.controlPlane("change settings")
    return try files.store(bytes)
  }

  /// Has each server that answers delete the files of a refused change.
  package func discardEverywhere(_ digests: [String]) async throws {
    try await discard(digests)
    for server in agent.otherServers {
      do {
        _ = try await agent.client.call(
          API.discardOwnSettingFiles(digests), at: server.preferring(settings.peers),
          timeout: .seconds(2))
      } catch {
        logger.info("a server may keep the files of a refused change: \(error)")
      }
    }
  }

  /// Deletes the files of a refused change, unless a setting names them. One that was here long
  /// before may be an earlier key, and stays too.
  package func discard(_ digests: [String]) async throws {
    let needed = try await confirmed(to: "delete the files of a refused change").cluster.setup.files
    for digest in digests.compactMap({ Digest($0) }) where !needed.contains(digest) {
      let path = files.path(digest)
      guard let stored = FileStatus(path)?.modified, stored + .seconds(3600) > .now else {
        continue
      }
      try directory.remove(path)
    }
  }

  // MARK: The first settings

  /// Records the settings of a new Kubernetes. Flags in `args/` count where no option is given.
  private func found(_ cluster: Cluster) async throws {
    let chosen = settings.options.firstSettings
    let address = agent.componentNode?.address
    let hosts = address.map { [$0] } ?? []
    let networks = ThisMachine.networks(of: hosts)
    let ranges = ClusterRanges(
      pods: chosen[SettingKey.podRange] ?? directory.ownFlag("cluster-cidr", of: .controllers),
      services: chosen[SettingKey.serviceRange]
        ?? directory.ownFlag("service-cluster-ip-range", of: .apiserver),
      isIPv6: agent.componentNode?.isIPv6 == true, beside: networks)
    if let why = ranges.problem(beside: hosts) ?? ranges.overlap(with: networks) {
      throw Failure("\(why). Give the agent another --pod-range or --service-range")
    }
    var values = try await NodeProvisioner(agent).firstSettings()
    values.merge(try self.values(with: ranges)) { _, own in own }
    values[SettingKey.domain] =
      chosen[SettingKey.domain] ?? directory.ownFlag("cluster-domain", of: .kubelet)
    // A server of the last release would refuse the keys. The rollout of defaults brings them.
    values = values.filter { SettingTable.definition(of: $0.key)?.obstacle(in: cluster) == nil }
    if values[SettingKey.ownEncryption] == nil {
      values[SettingKey.secretsKey] = try files.storeNewSecretsKey()
    }
    try await record(values)
  }

  /// Records the ranges that a cluster of release 0.2.0 has, if they are those of this node.
  /// - Returns: whether there is nothing left to record.
  package func recordExisting() async throws -> Bool {
    guard case .controlPlane(let node) = mode, await node.cluster().setup.since == nil else {
      return true
    }
    guard let supervisor = agent.supervisor.value, await supervisor.hasSettledAPIServer,
      let pods = await supervisor.flag("cluster-cidr", of: .controllers),
      let services = await supervisor.flag("service-cluster-ip-range", of: .apiserver),
      case let ranges = ClusterRanges(pods: pods, services: services, isIPv6: false),
      try await agent.kubernetes.uses(ranges)
    else { return false }
    try await record(try values(with: ranges))
    return true
  }

  /// The operator's configuration for encrypted Secrets belongs to the cluster, too: an API server
  /// without it cannot read them.
  private func values(with ranges: ClusterRanges) throws -> [String: String] {
    var values = [SettingKey.podRange: ranges.pods, SettingKey.serviceRange: ranges.services]
    if let path = directory.ownFlag("encryption-provider-config", of: .apiserver) {
      values[SettingKey.ownEncryption] = try files.store(try SettingFiles.content(of: path))
    }
    return values
  }

  private func record(_ values: [String: String]) async throws {
    try await append(.settingsRecorded(Setting.list(values)), actor: settings.name)
  }

  /// Appends an event, from any role. It outlasts a change of the leader.
  package func append(_ event: SetupEvent, actor: String, reason: String = "") async throws {
    let request = Request(id: .generate(), command: .setUp(event), actor: actor, reason: reason)
    do { try request.validate() } catch { throw Failure("cannot record that: \(error)", .usage) }
    if case .worker(let worker) = mode {
      _ = try await worker.submit(request, timeout: .seconds(5)).appended()
      return
    }
    if let refusal = try await agent.controlPlane("change the cluster").driver.outdated(request) {
      throw refusal
    }
    let deadline = Deadline(after: .seconds(10))
    while true {
      do {
        _ = try await CommandSubmitter(agent).append(
          request.command, id: request.id, actor: actor, reason: reason, timeout: .seconds(5))
        return
      } catch  where error.exitStatus.mayPass && !deadline.hasPassed {
        try await Task.sleep(for: .milliseconds(200))
      }
    }
  }
}
