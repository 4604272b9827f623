import Platform
import Rules

/// The new pods of this node that wait for their NetworkPolicies.
final class StartingPods: Sendable {
  /// After this time a pod starts all the same, and is closed until its rules are there.
  private static let longestWait = Duration.seconds(3)

  /// Grows when the keeper of the policies has something to do.
  let work: VersionSignal = .init()
  private let releases = VersionSignal()
  private let pods = Shared<[String: LocalPod]>([:])

  /// By the ids of their sandboxes.
  var waiting: [String: LocalPod] { pods.value }

  /// Returns once a pod was released, or has waited long enough.
  func hold(_ pod: LocalPod, atMost limit: Duration = longestWait) async throws {
    pods.withLock { $0[pod.sandbox] = pod }
    defer { pods.withLock { $0[pod.sandbox] = nil } }
    work.raise()
    try await releases.wait(until: Deadline(after: limit)) {
      pods.value[pod.sandbox] == nil
    }
  }

  /// Lets pods start.
  func release(_ released: [LocalPod]) {
    guard !released.isEmpty else { return }
    pods.withLock { pods in
      for pod in released { pods[pod.sandbox] = nil }
    }
    releases.raise()
  }
}
