package import Basics
import FeatureKit
import Lifecycle
import Membership
package import NodeKit
import Platform
package import Projections
import Replication

/// Tells nodes what they are in this cluster, and finds out why its commands wait.
package struct MemberQueries: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Returns what a promoted node starts with, including the Kubernetes CA and its key. The log
  /// must have the caller as a control-plane node.
  package func membership(of key: Digest) async throws -> JoinAnswer {
    let node = try agent.controlPlane("look up members")
    _ = try agent.member(key)
    let found = await node.driver.withReplica { $0.cluster.activeNode(key: key) }
    guard let found, found.isControlPlane else {
      throw APIError(
        "this node's log does not have that node as a server", code: .worker,
        .timedOut)
    }
    var answer = try agent.acting.joinAnswer(for: found.record, index: found.roleIndex)
    answer.bundle = try agent.acting.bundle(for: .controlPlane, to: "take up the role").files
    return answer
  }

  /// Returns the membership of a key. A worker, which has no log, asks the control plane.
  package func membershipStatus(of key: Digest) async throws -> SelfAnswer {
    if case .worker(let worker) = mode {
      return try await worker.ask(API.membershipState.with(.ofKey, key))
    }
    let directory = try agent.controlPlane("look up members").appliedState.directory
    let cluster = directory.cluster.description
    if let departed = directory.departed(key) {
      return SelfAnswer(
        standing: .departed, cluster: cluster, departure: NodeFile.DepartureRecord(departed))
    }
    let entry = directory.member(key) == nil ? nil : directory.entry(key)
    return SelfAnswer(
      standing: entry == nil ? .unknown : .member, cluster: cluster,
      workerSince: entry?.role == .worker ? entry?.since : nil,
      endpoints: entry == nil ? nil : directory.endpoints,
      alerts: entry.map { entry in agent.board.alerts.filter { $0.node == entry.id.description } })
  }

  /// Reports pending joins and leaves of the other nodes. They are only asked while there is no
  /// leader, since otherwise nothing stays pending.
  package var remoteIntentProblems: [NodeProblem] {
    get async {
      guard case .controlPlane(let node) = mode, node.appliedState.leader == nil,
        let ownID = file.nodeID
      else { return [] }
      let directory = node.appliedState.directory
      // At most 50 workers are asked, since each costs a handshake.
      let workers = directory.members.filter { $0.role == .worker }.prefix(50)
      return await withTaskGroup(of: NodeProblem?.self) { group in
        for peer in directory.peers(without: ownID) + workers {
          group.addTask {
            // Machines that are off must not delay the answer.
            let answer = await TimeLimit.run(.milliseconds(500)) {
              try? await client.call(
                API.membershipState, at: NodeAddress(peer), timeout: .seconds(1))
            }
            guard let pending = answer??.pending else { return nil }
            return NodeProblem(node: peer.name, observed: escapedForDisplay(pending, upTo: 1000))
          }
        }
        let problems = await group.reduce(into: [NodeProblem?]()) { $0.append($1) }
        return problems.compactMap(\.self).sorted { $0.node < $1.node }
      }
    }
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
