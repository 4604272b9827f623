import Basics
import Membership
package import NodeKit
import Projections

/// Finds out which nodes reach each other. A control-plane node that nobody can dial would have a
/// role, but get no log.
package struct Reachability: Sendable {
  /// What some nodes say about the nodes that they were asked to reach.
  struct Findings: Sendable {
    var problems: [String] = []
    /// A sentence for each node that did not answer.
    var unknown: [String] = []
  }

  private let node: any ActingNode

  package init(_ node: any ActingNode) { self.node = node }

  /// Checks whether nodes answer with their keys at all their addresses.
  /// - Parameter name: the name of this node in the answer; nil for its current one.
  package func reach(_ targets: [ReachRequest.Target], as name: String? = nil) async -> ReachAnswer
  {
    let ownName = name ?? node.name
    let reasons = await targets.mapConcurrently { await firstProblem(with: $0) }
    var answer = ReachAnswer(problems: [:])
    for case (let target, let reason?) in zip(targets, reasons) {
      answer.problems[target.name] = "\(target.name) is not reachable from \(ownName): \(reason)"
    }
    return answer
  }

  private func firstProblem(with target: ReachRequest.Target) async -> String? {
    guard let key = Digest(target.key) else { return nil }
    let addresses = target.addresses.compactMap { Address($0) }
    let problems = await addresses.mapConcurrently { address -> String? in
      let dialled = node.settings.addressOverride(for: address, of: target.name) ?? address
      do { try await node.probe(key, at: dialled) } catch { return "\(error)" }
      return nil
    }
    return problems.compactMap(\.self).first
  }

  /// Returns the other control-plane nodes that are in contact with the cluster and answer this
  /// node. The second check matters, since a node that has just died counts as in contact for some
  /// seconds.
  func peersInContact(_ replica: any ReplicaAccess) async -> [MemberDirectory.Entry] {
    guard let ownID = node.file.nodeID else { return [] }
    let observations = await replica.observed().health.observations
    let peers = replica.memberDirectory.peers(without: ownID).filter {
      observations[$0.id]?.ready == true
    }
    let unreachable = await reach(peers.map { ReachRequest.Target($0) }).problems
    return peers.filter { unreachable[$0.name] == nil }
  }

  /// Asks other nodes whether they reach the targets.
  func ask(_ others: [NodeAddress], toReach targets: [ReachRequest.Target]) async -> Findings {
    let route = API.reach(ReachRequest(targets: targets))
    let names = joinedList(targets.map(\.name), "and")
    let all = await others.mapConcurrently { other in
      do {
        // A probe takes up to four seconds.
        let answer = try await node.call(route, at: other, timeout: .seconds(6))
        return Findings(problems: Array(answer.problems.values))
      } catch {
        let sentence = "\(other.name) did not say whether it reaches \(names): \(error)"
        return Findings(unknown: [sentence])
      }
    }
    return Findings(
      problems: all.flatMap(\.problems).sorted(), unknown: all.flatMap(\.unknown).sorted())
  }
}
