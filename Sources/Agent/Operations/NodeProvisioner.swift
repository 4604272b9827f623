import Basics
import FeatureKit
import Kubernetes
import Lifecycle
import Logging
import Membership
import NetworkFeature
import NodeKit
import Platform
import PodNetwork
import SoftwareFeature

/// Prepares a node that founds or joins a cluster to run its Kubernetes.
struct NodeProvisioner: NodeOperation {
  let agent: RunningNode

  init(_ agent: RunningNode) { self.agent = agent }

  private var store: ProgramStore { ProgramStore(directory) }

  /// Returns the defaults, and the cluster's programs if muster has fetched them. An add-on begins
  /// as off if this machine cannot run it, or if the operator brings the programs.
  func firstSettings() async throws -> [String: String] {
    var values = SettingTable.defaults
    guard settings.hasManagedPrograms, let set = try store.current else {
      for addOn in [AddOn.network, .dns, .storage] { values[addOn.rawValue] = "off" }
      return values
    }
    values[SettingKey.programs] = set.description
    values[SettingKey.pins] = Version.program
    if !settings.address.isLoopback {
      values[SettingKey.cniPlugins] = try store.plugins?.description
    }
    if try await !canConnectPods(with: set) {
      values[AddOn.network.rawValue] = "off"
    } else if try await IptablesSupport.obstacle() != nil {
      values[ProxyMode.key] = ProxyMode.nftables
    }
    if set.digests[Component.dns.rawValue] == nil { values[AddOn.dns.rawValue] = "off" }
    return values
  }

  private func canConnectPods(with set: ProgramSet) async throws -> Bool {
    // A node on loopback shares its machine.
    guard !settings.address.isLoopback else { return false }
    let plugins = try await NetworkPlugins.of(store.path(of: set), isManaged: true)
    return try await NodeNetwork.obstacle(plugins, needsIptables: false, in: directory) == nil
  }

  /// Gets all that this node needs in a cluster, before it asks to join.
  /// - Parameter answer: that of a dry run.
  /// - Returns: the directory with the programs; nil if it keeps its own.
  func prepare(
    for answer: JoinAnswer, _ connection: JoinString, as role: NodeRole, isDryRun: Bool,
    report: @escaping ProgressHandler
  ) async throws -> String? {
    let set = answer.programs.flatMap(ProgramSet.init)
    if set != nil, !settings.address.isLoopback, let why = MemoryCgroup.obstacle {
      throw Failure("cannot join, and nothing was changed: \(why)", .refused)
    }
    if answer.hasNetwork == true, set != nil || settings.kubernetes != nil {
      var plugins = try await NetworkPlugins.of(
        settings.kubernetes ?? "", isManaged: settings.takesPrograms)
      if let set {
        if set.digests[Component.containerd.rawValue] != nil { plugins = NetworkPlugins() }
        plugins.source = set.digests["ptp"] == nil ? nil : store.path(of: set)
      }
      let needsIptables = ProxyMode.needsIptables(answer.proxyMode)
      if let why = try await NodeNetwork.obstacle(
        plugins, needsIptables: needsIptables, in: directory)
      {
        throw Failure("cannot join a cluster with muster's network: \(why)", .refused)
      }
      if answer.isEncrypted == true { try await requireEncryption(for: answer, connection) }
    }
    guard let set, !isDryRun else { return nil }
    let servers = servers(in: answer, connection)
    do {
      var supply = ProgramDistributor(access)
      supply.mustStop = { changes.isCancelled || isStopping }
      let names = set.names(for: role)
      // A worker that has left its cluster may be fetching the programs of a server.
      if try !store.missing(of: set, among: names).isEmpty, try store.isFetching {
        report(ProgressLine(progress: "wait for another download of binaries"))
        try await store.waitForOtherFetch { if supply.mustStop() { throw CancellationError() } }
      }
      return try await supply.fetch(names, of: set, from: servers, token: connection.token) {
        if $0.bytes == 0 { report(ProgressLine(progress: $0.line)) }
      }
    } catch {
      if changes.isCancelled { throw APIError.cancelled }
      throw Failure("cannot join, and nothing was changed: \(error)", error.exitStatus)
    }
  }

  /// Returns the servers that are in contact. The first has just answered, so it is reachable.
  private func servers(in answer: JoinAnswer, _ connection: JoinString) -> [NodeAddress] {
    let members = answer.members.sorted { $0.name == answer.name && $1.name != answer.name }
    return members.filter { $0.isInContact != false }.compactMap { member in
      let given = Address(host: connection.host, port: connection.port)
      return Digest(member.key).flatMap { key in
        (member.name == answer.name ? given : Address(member.cluster)).map {
          NodeAddress(member.name, at: $0, key: key)
        }
      }
    }
  }

  /// Throws unless this machine has WireGuard, and a server gets a datagram to its port.
  private func requireEncryption(for answer: JoinAnswer, _ connection: JoinString) async throws {
    func refusal(_ why: String) -> Failure {
      Failure(
        "cannot join, and nothing was changed: the pods' traffic has to be encrypted, but \(why)",
        .refused)
    }
    if let why = try await WireGuardDevice.obstacle() { throw refusal(why) }
    let host = settings.address
    // A worker behind a home's NAT joins with a warning, which names the VPN that it needs.
    guard host.isPublic || answer.warning == nil,
      let server = servers(in: answer, connection).first
    else { return }
    let route = API.tryEncryptedPort(PortTrialRequest(token: connection.token, host: "\(host)"))
    let isOpen = try await PortTrial.passes(isIPv6: host.isIPv6) {
      do { _ = try await access.call(route, at: server, timeout: .seconds(15)) } catch
        where error.exitStatus == .refused
      {
        throw refusal("\(error)")
      }
    }
    guard !isOpen else { return }
    throw refusal(
      "nothing from \(server.name) arrives at UDP port \(WireGuardDevice.port) of \(host). Open "
        + "that port for all nodes, in the provider's firewall and in this machine's")
  }

  /// Has this node run Kubernetes from a directory. The change ends the services beside the
  /// components, so none of them can wait for it.
  func beginKubernetes(from programDirectory: String) {
    agent.tasks.start {
      do {
        try changes.begin(.programs)
        defer { changes.end() }
        guard file.departed == nil, settings.kubernetes == nil, !isStopping else { return }
        try await agent.apply(.programs(programDirectory))
      } catch {
        logger.warning("Kubernetes is not started yet: \(error)")
      }
    }
  }

}
