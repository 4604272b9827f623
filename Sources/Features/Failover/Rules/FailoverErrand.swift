package import Membership

/// What the controller of failover needs from its machine.
package enum FailoverErrand: Errand {
  /// Runs the operator's program that switches a machine off.
  case switchOff(NodeID, outage: UInt64)

  /// What the machine has done.
  package enum Answer: Equatable, Sendable {
    case switchedOff
    /// The problem is nil if the operator has no such program.
    case notSwitchedOff(problem: String?)
  }

  package var isReadOnly: Bool { false }
}
