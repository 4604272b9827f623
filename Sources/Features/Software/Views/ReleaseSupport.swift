package import Basics
package import Membership

/// Until when the makers of Kubernetes publish fixes for a minor release.
package struct ReleaseSupport: Sendable {
  /// From the project's release schedule, in seconds since 1970.
  private static let ends: [Int: Int64] = [
    33: 1_782_604_800, 34: 1_793_059_200, 35: 1_803_772_800, 36: 1_814_140_800, 37: 1_824_681_600,
  ]

  private let minor: Int
  /// Nil for a release that is older or newer than those in the schedule.
  private let end: Timestamp?

  package init(_ release: KubernetesRelease) {
    minor = release.minor
    end = Self.ends[minor].map { Timestamp(seconds: $0) }
  }

  package func hasEnded(at now: Timestamp) -> Bool {
    end.map { $0 <= now } ?? Self.ends.keys.allSatisfy { minor < $0 }
  }

  /// Returns nil for a release that is newer than this muster.
  package func sentence(at now: Timestamp) -> String? {
    let day = end.map { String($0.rfc3339Milliseconds.prefix(10)) }
    guard hasEnded(at: now) else {
      return day.map { "Kubernetes 1.\(minor) gets fixes until \($0)" }
    }
    return "Kubernetes 1.\(minor) gets no more fixes" + (day.map { " since \($0)" } ?? "")
  }
}
