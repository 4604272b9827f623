// Changes replicas from outside, to test whether the simulator finds bugs in them.

package import Replication

/// Functions applied to every replica of a world. The product has no switches for bugs, so a test
/// changes the state between two steps to what a buggy step would leave.
package struct FaultInjection: Sendable {
  /// Changes the options of a replica before it starts.
  package var options: (@Sendable (inout Replica.Options) -> Void)?
  /// Returns the input to use instead of the given one; nil to drop it.
  package var before: (@Sendable (ReplicaInput, inout Replica) -> ReplicaInput?)?
  /// Changes a replica after it has handled an input.
  package var after: (@Sendable (ReplicaInput, inout Replica) -> Void)?
  /// Changes the effects of a replica.
  package var effects: (@Sendable (inout ReplicaEffects, inout Replica) -> Void)?

  package init() {}

  func step(_ replica: inout Replica, _ input: ReplicaInput, at clock: ClockReading) {
    guard let input = before.map({ $0(input, &replica) }) ?? input else { return }
    replica.step(input, at: clock)
    after?(input, &replica)
  }
}
