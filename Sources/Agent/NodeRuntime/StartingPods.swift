package import NetworkPolicies
package import Platform

/// The new pods of this node that wait for their NetworkPolicies.
package final class StartingPods: Sendable {
  /// After this time a pod starts all the same, and is closed until its rules are there.
  private static let longestWait = Duration.seconds(3)

  /// Grows when the keeper of the policies has something to do.
  package let work: VersionSignal = .init()
  private let releases = VersionSignal()
  private let pods = Shared<[String: LocalPod]>([:])

  package init() {}

  /// By the ids of their sandboxes.
  package var waiting: [String: LocalPod] { pods.value }

  /// Returns once a pod was released, or has waited long enough.
  package func hold(_ pod: LocalPod) async throws {
    pods.withLock { $0[pod.sandbox] = pod }
    defer { pods.withLock { $0[pod.sandbox] = nil } }
    work.raise()
    try await releases.wait(until: Deadline(after: Self.longestWait)) {
      pods.value[pod.sandbox] == nil
    }
  }

  /// Lets pods start.
  package func release(_ released: [LocalPod]) {
    guard !released.isEmpty else { return }
    pods.withLock { pods in
      for pod in released { pods[pod.sandbox] = nil }
    }
    releases.raise()
  }
}
