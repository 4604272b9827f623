import Basics
package import Membership
package import NodeKit
package import Platform

/// The log of a control-plane node, as services use it. Every wait ends if the task is cancelled.
package protocol ClusterLog: Sendable {
  /// The members and their addresses. Unlike `cluster()`, it does not wait for the replica.
  var memberDirectory: MemberDirectory { get }
  /// Has the index of the last applied event.
  var applied: VersionSignal { get }
  /// Returns the applied state.
  func cluster() async -> Cluster
  /// Returns whether the leader confirmed in time that the applied state is current.
  func confirm(within limit: Duration) async -> Bool
}

extension ClusterLog {
  /// Returns a state that a leader has confirmed. It waits through an election.
  package func confirmedCluster(to action: String) async throws -> Cluster {
    let deadline = Deadline(after: .seconds(4))
    while await !confirm(within: .seconds(1)) {
      guard !deadline.hasPassed else {
        throw Failure("cannot \(action): no leader answers. See: muster status", .timedOut)
      }
      try await Task.sleep(for: .milliseconds(50))
    }
    return await cluster()
  }
}
