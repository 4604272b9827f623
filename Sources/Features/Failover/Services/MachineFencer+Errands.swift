import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Rules

extension MachineFencer {
  /// Runs an errand of the controller of failover.
  func answer(_ errand: FailoverErrand, in cluster: Cluster) async throws -> FailoverErrand.Answer {
    switch errand {
    case .switchOff(let id, _):
      guard let member = cluster.node(id) else { throw Failure("it is no member any more") }
      return await switchOff(member)
    }
  }

  private func switchOff(_ member: Member) async -> FailoverErrand.Answer {
    guard let hook = FenceHook(directory) else { return .notSwitchedOff(problem: nil) }
    // The stranger may be that same machine after a reset, or the hook may go by the address.
    guard !agent.failover.strangers.value.contains(where: { $0.node == member.id }) else {
      return .notSwitchedOff(
        problem: "\(hook.path) does not run, since something else answers at the node's address")
    }
    logger.notice("\(hook.path) is to switch \(member.name) off")
    guard let problem = await hook.run(for: member, limit: settings.hookTimeout) else {
      return .switchedOff
    }
    logger.warning("\(hook.path) has not switched \(member.name) off: \(problem)")
    return .notSwitchedOff(problem: "\(hook.path) failed: \(problem)")
  }
}
