package import Basics

/// Decides when a node tries the tunnel in place of direct routes, and whether it keeps it.
///
/// It tries only while no direct route carries, so nothing is lost if the tunnel is closed too.
package struct TunnelAttempt: Sendable {
  package enum Decision: Equatable, Sendable { case take, keep, giveUp }

  /// What a round has found out about the other nodes' pods.
  package struct Findings: Sendable {
    /// Whether some were reached over a direct route, or through the tunnel.
    package var directPasses: Bool = false
    package var tunnelPasses: Bool = false
    /// Whether some that should answer were not reached over a direct route.
    package var directFails: Bool = false

    package init() {}
  }

  private static let gracePeriod = Duration.seconds(6)
  private static let trialTime = Duration.seconds(20)
  private static let pause = Duration.seconds(3600)

  private var failingSince: Instant?
  private var takenAt: Instant?
  private var notBefore = Instant.zero

  package init() {}

  /// Whether the tunnel is on trial.
  package var isOpen: Bool { takenAt != nil }

  /// Returns what to do after a round; nil for nothing.
  package mutating func decide(_ findings: Findings, at now: Instant) -> Decision? {
    if let takenAt {
      guard findings.tunnelPasses || now - takenAt >= Self.trialTime else { return nil }
      self.takenAt = nil
      if findings.tunnelPasses { return .keep }
      notBefore = now + Self.pause
      return .giveUp
    }
    failingSince = findings.directFails && !findings.directPasses ? failingSince ?? now : nil
    guard let since = failingSince, now - since >= Self.gracePeriod, now >= notBefore else {
      return nil
    }
    failingSince = nil
    takenAt = now
    return .take
  }
}
