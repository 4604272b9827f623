import Basics
import Membership
import NodeKit

/// What a machine decides by itself, before and while it asks to join.
enum JoinRules {
  /// A node of the cluster that this machine is in now.
  struct KnownNode {
    var key: Digest?
    var address: String
  }

  /// Returns the command with a valid name in lower case, or without one if it is the present name.
  static func normalised(_ join: LocalJoin, ownName: String) throws -> LocalJoin {
    guard let name = join.name?.lowercased() else { return join }
    do throws(NodeName.Invalid) { try NodeName.validate(name) } catch {
      throw JoinMessages.invalidName(name, error)
    }
    var normalised = join
    normalised.name = name == ownName ? nil : name
    return normalised
  }

  /// Returns whether one of these nodes issued a string. Its key decides, or its address if it
  /// does not answer.
  static func isIssued(_ connection: JoinString, withKey key: Digest?, by nodes: [KnownNode])
    -> Bool
  {
    nodes.contains { key == nil ? $0.address == connection.address : $0.key == key }
  }

  /// Refuses a node whose own cluster has other members.
  static func requireAlone(_ id: NodeID?, in cluster: Cluster) throws {
    let others = cluster.nodes.filter { $0.isActive && $0.id != id }
    guard others.isEmpty else { throw JoinMessages.hasOtherMembers(others.map(\.name)) }
  }

  /// Refuses a server that has this node's identity.
  /// - Parameter isOwnAddress: whether this agent itself answers at the string's address.
  static func requireOtherNode(
    _ certificate: ServerCertificate, at connection: JoinString, isOwnAddress: Bool
  ) throws {
    guard certificate.isOwn else { return }
    throw isOwnAddress ? JoinMessages.itself(connection) : JoinMessages.copy(of: connection)
  }

  /// Returns whether a command asks for the same as an earlier one, and so takes over its id.
  static func repeats(_ earlier: JoinIntent, _ join: LocalJoin) -> Bool {
    earlier.connection == join.connection && earlier.worker == join.worker
      && earlier.arbiter == join.arbiter && earlier.replaces == join.replaces
      && earlier.name == join.name
  }

  /// Returns whether a cluster of one node has nothing that an operator could miss.
  static func isUnused(_ cluster: Cluster) -> Bool {
    cluster.datastore == nil && cluster.tokenCount == 0 && !cluster.hasDepartedNodes
  }

  /// Returns the servers that a machine has to try, from the answer to its dry run.
  static func servers(in answer: JoinAnswer, isWorker: Bool) -> [ReachRequest.Target] {
    answer.members.filter { $0.isInContact != false }.map { member in
      ReachRequest.Target(
        name: member.name, key: member.key,
        addresses: isWorker ? [member.cluster] : [member.cluster, member.datastore])
    }
  }

  /// Refuses a worker that reaches no server, and a control-plane node that misses any.
  /// - Returns: warnings about the servers that it can do without.
  static func judge(_ tried: ReachAnswer, of answer: JoinAnswer, isWorker: Bool) throws -> [String]
  {
    let problems = tried.problems.values.sorted()
    guard !problems.isEmpty else { return [] }
    let missesAll = problems.count == servers(in: answer, isWorker: isWorker).count
    if missesAll || !isWorker {
      throw JoinMessages.unreachable(problems, isWorker: isWorker)
    }
    return problems
  }

  /// Returns whether a request to join has neither been granted nor refused.
  static func isUnanswered(_ error: any Error) -> Bool {
    guard let error = error as? APIError else { return true }
    return error.exitCode == .timedOut || error.code == .starting
  }

  /// Returns whether only a copy of another node's data directory gets this refusal.
  static func revealsCopy(_ error: any Error) -> Bool {
    [.copy, .identityTaken, .keyDeparted].contains((error as? APIError)?.code)
  }

  /// Returns whether roles are about to change for a new server, or its voters do not count yet.
  static func awaitsVotes(of newcomer: NodeID, in cluster: Cluster, _ observation: Observation)
    -> Bool
  {
    guard observation.hasLeader, let leader = cluster.leader else { return false }
    if cluster.joint != nil { return true }
    // The newcomer becomes fit within a moment, and so do the nodes that it has not heard of yet.
    var expected = observation
    for id in observation.nodes(where: { $0 == .unknown }).union([newcomer]) { expected[id] = .fit }
    if RolePolicy.next(cluster, leader: leader, observation: expected) != nil { return true }
    return cluster.voters.contains(newcomer)
      && Verdict(cluster, observation).uncounted.contains { observation[$0] != .silent }
  }

  /// Returns the server on which a cluster of two depends, if a third server would end that.
  static func onlyVoterOfTwo(in cluster: Cluster, _ observation: Observation) -> NodeID? {
    guard cluster.controlPlane.count == 2, cluster.policy.voters >= 3 else { return nil }
    return Verdict(cluster, observation).criticalVoters.first
  }
}
