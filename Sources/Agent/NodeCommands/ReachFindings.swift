import AgentAPI
import Membership

/// What some nodes say about the nodes that they were asked to reach.
struct ReachFindings: Sendable {
  var problems: [String] = []
  /// A sentence for each node that did not answer.
  var unknown: [String] = []
}

extension NodeCaller {
  /// Asks other nodes whether they reach the targets.
  func ask(_ others: [NodeAddress], toReach targets: [ReachRequest.Target]) async -> ReachFindings {
    let route = API.reach(ReachRequest(targets: targets))
    let names = joinedList(targets.map(\.name), "and")
    return await withTaskGroup(of: ReachFindings.self) { group in
      for other in others {
        group.addTask {
          do {
            // A probe takes up to four seconds.
            let answer = try await call(route, at: other, timeout: .seconds(6))
            return ReachFindings(problems: Array(answer.problems.values))
          } catch {
            let sentence = "\(other.name) did not say whether it reaches \(names): \(error)"
            return ReachFindings(unknown: [sentence])
          }
        }
      }
      let all = await group.reduce(into: [ReachFindings]()) { $0.append($1) }
      return ReachFindings(
        problems: all.flatMap(\.problems).sorted(), unknown: all.flatMap(\.unknown).sorted())
    }
  }
}
