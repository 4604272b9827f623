// Checks before a node asks for membership: it is free to join, the other side has the right
// certificate, and the control plane is reachable.

import AgentAPI
import Certificates
import Hooks
import Membership
import NIOCore
import NodeChanges
import NodeFiles
import NodeOptions
import NodeRuntime
import Platform
import Replication
import Transport

extension Joining {
  /// Refuses a join if this node's own cluster has other members.
  func requireAlone() async throws {
    switch mode {
    case .starting: throw Failure("the agent is starting; try again", .timedOut)
    case .departed(let gone): throw APIError.departed(gone)
    case .worker:
      throw APIError(
        "cannot join: this node is a worker of a cluster; run `muster leave` first",
        code: .member, .dangerous)
    case .controlPlane(let node):
      let others = await node.driver.withReplica { replica in
        replica.cluster.nodes.filter { $0.isActive && $0.id != replica.options.node }.map(\.name)
      }
      guard others.isEmpty else {
        throw APIError(
          "cannot join: this node's own cluster has other members ("
            + "\(others.joined(separator: ", "))); "
            + "run `muster leave` first", code: .member, .dangerous)
      }
    }
  }

  /// Verifies the other side before any secret is sent to it.
  /// - Returns: the intent, and whether it is that of an earlier attempt.
  func prepare(_ localJoin: LocalJoin, _ connection: JoinString) async throws -> (
    JoinIntent, isRepeated: Bool
  ) {
    let certificate: [UInt8]
    do {
      certificate = try await fetchCertificate(connection)
    } catch {
      let transport = TransportError(error, subject: connection.address)
      if transport.kind == .unexpectedKey {
        throw APIError(
          "Joining cluster failed. Could not verify the identity of \(connection.host): it "
            + "presents another certificate than CHECK says; nothing was sent to it. Take a fresh "
            + "string from add-node, and make sure that the address is right", code: .identity,
          .identity)
      }
      throw APIError(
        "cannot join: \(transport). Make sure that its agent runs and can be reached, or take a "
          + "string from another node of that cluster: muster add-node",
        code: .connect, .unreachable)
    }
    guard NodeIdentity.fingerprint(ofCertificate: certificate) != identity.certificateFingerprint
    else {
      guard isOwn(connection) else {
        throw APIError(
          "cannot join: \(connection.address) has the identity of this node, which is a copy of it",
          code: .copy, .refused)
      }
      throw APIError(
        "cannot join: \(connection.address) is this node itself; run the command on the node that "
          + "is to join", code: .itself, .dangerous)
    }
    if let earlier = try JoinIntent.load(directory), earlier.connection == localJoin.connection,
      earlier.worker == localJoin.worker, earlier.replaces == localJoin.replaces,
      earlier.name == localJoin.name, earlier.arbiter == localJoin.arbiter
    {
      return (earlier, true)
    }
    var intent = JoinIntent(localJoin, certificate: certificate)
    intent.isUnused = await hasUnusedCluster()
    return (intent, false)
  }

  /// Returns whether this node's own cluster has nothing that an operator could miss.
  private func hasUnusedCluster() async -> Bool {
    guard case .controlPlane(let node) = mode else { return false }
    let cluster = await node.cluster()
    return cluster.datastore == nil && cluster.tokenCount == 0 && !cluster.hasDepartedNodes
  }

  /// Checks, before the token is spent, that this node reaches the control plane: every
  /// control-plane node if it joins as one, any of them if it joins as a worker.
  /// - Parameter answer: that of a dry run.
  func requireReachableControlPlane(
    _ intent: JoinIntent, _ answer: JoinAnswer, report: ProgressHandler
  ) async throws {
    let targets = answer.members.filter { $0.isInContact != false }.map { member in
      ReachRequest.Target(
        name: member.name, key: member.key,
        addresses: [member.cluster] + (intent.worker ? [] : [member.datastore]))
    }
    let problems = await Reachability(agent).reach(targets, as: intent.name).problems
    guard !problems.isEmpty else { return }
    // An earlier version does not say which nodes are in contact: only the answering node surely
    // is.
    let isKnown = answer.members.contains { $0.isInContact != nil }
    let isNeeded = !intent.worker && (isKnown || problems[answer.name] != nil)
    if problems.count == targets.count || isNeeded {
      throw Reachability.unreachable(problems.values.sorted(), isWorker: intent.worker)
    }
    for problem in problems.values.sorted() {
      report(ProgressLine(progress: "warning: \(problem)"))
    }
  }

  private func fetchCertificate(_ connection: JoinString) async throws -> [UInt8] {
    try await PinnedProbe.fetchCertificate(
      HostPort(connection.host.description, Int(connection.port)),
      expectedFingerprint: connection.check, timeout: .seconds(5), group: httpGroup)
  }

  /// Returns whether this agent itself answers at that address.
  private func isOwn(_ connection: JoinString) -> Bool {
    let hosts =
      [settings.address, settings.listen] + settings.extraAddresses
      + (settings.address.isLoopback ? [] : ThisMachine.addresses().map(\.host))
    return Int(connection.port) == settings.clusterPort && hosts.contains(connection.host)
  }

  /// The codes of refusals that only a copy of another node's data directory receives.
  static let copied: Set<ErrorCode> = [.copy, .identityTaken, .keyDeparted]

  /// Gives a node that is alone a new identity and a new cluster of its own.
  func renewIdentity() async throws {
    let intent = LeaveIntent(cluster: file.cluster, departed: true, change: .newCluster)
    try intent.save(directory)
    try await agent.apply(.leave(intent, file, settings, notifiesHooks: false))
  }

  /// Refuses a join to the cluster that this node is a member of. Most likely it was meant for
  /// another machine, and the usual advice to leave first would cost a member.
  /// - Throws: `APIError` if a control-plane node of this cluster issued the string.
  func requireNotMember(_ connection: JoinString) async throws {
    let members: [(key: Digest, address: String)]
    switch mode {
    case .starting, .departed: return
    case .worker(let worker):
      members = worker.endpoints.servers.compactMap { server in
        Digest(server.key).map { ($0, server.cluster) }
      }
    case .controlPlane(let node):
      members = node.appliedState.directory.members.map { ($0.key, $0.cluster.description) }
      // A node that is alone may join any other cluster. A join to itself is refused later.
      guard members.count > 1 else { return }
    }
    // The join itself reports a node that cannot be reached.
    let certificate = try? await fetchCertificate(connection)
    let key = certificate.flatMap { try? NodeIdentity.keyDigest(ofCertificate: $0) }
    // If the node that issued the string does not answer, its address decides.
    guard
      members.contains(where: {
        key.map($0.key.bytes.elementsEqual) ?? ($0.address == connection.address)
      })
    else { return }
    let other = file.role == .worker ? "control-plane" : "worker"
    throw APIError(
      "cannot join: \(settings.name) is already a member: wrong machine? Type the command on the "
        + "machine that is to join this cluster. If this machine is a copy of \(settings.name), "
        + "stop its agent, move \(directory.path) aside and start it again: it is a new node then"
        + ". To change its role, run on a server: muster role \(settings.name) \(other)",
      code: .member, .dangerous)
  }
}
