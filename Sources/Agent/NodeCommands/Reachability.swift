package import AgentAPI
import Logging
import Membership
import NodeFiles
import NodeOptions
package import NodeRuntime
import Projections
import Replication

/// Checks which nodes reach each other: before a control-plane node joins, since one that nobody
/// can dial would get no log but have a role; and while there is no leader.
package struct Reachability: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Checks whether nodes answer with their keys at all their addresses.
  /// - Parameter name: the name of this node in the answer; nil for its current one.
  package func reach(_ targets: [ReachRequest.Target], as name: String? = nil) async -> ReachAnswer
  {
    let (client, ownName) = (client, name ?? settings.name)
    typealias Problem = (target: Int, address: Int, words: String)
    let problems = await withTaskGroup(of: Problem?.self) { group in
      for (i, target) in targets.enumerated() {
        for (j, text) in target.addresses.enumerated() {
          guard let address = Address(text), let key = Digest(target.key) else { continue }
          let dialAddress = settings.addressOverride(for: address, of: target.name) ?? address
          group.addTask {
            do {
              try await client.probe(key, at: dialAddress)
              return nil
            } catch {
              return (i, j, "\(error)")
            }
          }
        }
      }
      return await group.reduce(into: [Problem]()) { if let problem = $1 { $0.append(problem) } }
    }
    var answer = ReachAnswer(problems: [:])
    for problem in problems.sorted(by: { $0.address > $1.address }) {
      let name = targets[problem.target].name
      answer.problems[name] = "\(name) is not reachable from \(ownName): \(problem.words)"
    }
    return answer
  }

  /// Returns the other control-plane nodes that are in contact with the cluster and answer this
  /// node. The second check matters, since a node that has just died counts as in contact for some
  /// seconds.
  func peersInContact(_ node: ControlPlane) async -> [MemberDirectory.Entry] {
    guard let ownID = file.nodeID else { return [] }
    let ready = await node.driver.withReplica {
      Set($0.observedHealth.observations.filter(\.value.ready).keys)
    }
    let peers = node.appliedState.directory.peers(without: ownID).filter { ready.contains($0.id) }
    let unreachable = await reach(peers.map { ReachRequest.Target($0) }).problems
    return peers.filter { unreachable[$0.name] == nil }
  }

  /// Checks whether a joining node answers at its addresses: for this node and, if it joins as a
  /// control-plane node, for the others.
  /// - Parameter peers: the other control-plane nodes in contact.
  /// - Returns: a warning for the operator of an unreachable worker; nil if the node is reachable.
  /// - Throws: `APIError` (exit code 5) for an unreachable control-plane node; with exit code 7,
  ///   after which the joining node asks again, if a peer does not answer.
  func reach(_ record: NodeRecord, with peers: [MemberDirectory.Entry]) async throws -> String? {
    let target = ReachRequest.Target(record)
    let isControlPlane = record.role == .controlPlane
    async let ownProblems = reach([target])
    let asked = isControlPlane ? peers.map { NodeAddress($0) } : []
    let others = await client.ask(asked, toReach: [target])
    let problems = await ownProblems.problems.values + others.problems
    guard let problem = problems.first else {
      if others.unknown.isEmpty { return nil }
      throw APIError(others.unknown.joined(separator: "; "), code: .unchecked, .timedOut)
    }
    guard isControlPlane else {
      logger.warning("a joining node is unreachable: \(problem)")
      return "\(problem). Its pods, kubectl logs, volumes and rollouts need that way in. Open its "
        + "firewall. If it is behind NAT, connect the machines by a VPN such as WireGuard, and "
        + "give each its address in the VPN with --address"
    }
    throw Self.unreachable(problems, isWorker: false)
  }

  /// Returns the refusal of a join because two nodes do not reach each other.
  static func unreachable(_ problems: [String], isWorker: Bool) -> APIError {
    APIError(
      "cannot join: \(problems.joined(separator: "; ")). "
        + (isWorker
          ? "A worker must reach the control plane" : "Control-plane nodes must reach one another")
        + ": open the ports, or give the agent that cannot be reached an address that the others"
        + " can reach (--address, with --listen where that is not its own), and try again; nothing"
        + " was changed, and the token still counts", code: .unreachable, .unreachable)
  }

  /// Why commands wait, with a check of the other voters; nil while a leader is known.
  package var missingLeaderReason: String? {
    get async {
      guard case .controlPlane(let node) = mode, node.appliedState.leader == nil else { return nil }
      let state = await node.cluster()
      let voters = Set(state.voters + state.outgoingVoters)
      let others = state.nodes.filter { voters.contains($0.id) && $0.id != file.nodeID }
      guard !others.isEmpty else {
        return "waiting for a leader: muster doctor says what keeps this node from leading"
      }
      let reached = await withTaskGroup(of: String?.self) { group in
        for other in others {
          group.addTask {
            let address = other.record.endpoints.cluster
            // The message names each voter whose probe fails.
            return (try? await client.probe(other.record.key, at: address)).map { _ in other.name }
          }
        }
        return await group.reduce(into: Set<String>()) { if let name = $1 { $0.insert(name) } }
      }
      let names = others.map(\.name)
      let unreachable = names.filter { !reached.contains($0) }
      let reachable = names.filter(reached.contains)
      let findings = [
        reachable.isEmpty ? nil : "reached \(joinedList(reachable, "and"))",
        unreachable.isEmpty
          ? nil : "\(reachable.isEmpty ? "cannot reach" : "not") \(joinedList(unreachable, "or"))",
      ].compactMap(\.self).joined(separator: ", ")
      return "waiting for a leader: \(findings); "
        + "\(state.voters.count / 2 + 1) of \(counted(state.voters.count, "voter")) are needed"
    }
  }
}
