package import Basics

/// How long a node keeps the address of a Service that no majority confirms.
///
/// Every node forwards such an address to the same pods, so two holders do little harm, and none
/// takes the application off the network. The holder therefore keeps it until it learns of a
/// successor.
package struct ServiceAddressHold: Sendable {
  /// The seconds for which the kernel keeps the address by itself. They outlast a restart of the
  /// agent, and limit the time beside a successor if the agent hangs.
  package static let lifetime: Int = 60
  /// The time between two looks at a hold.
  package static let interval: Duration = .seconds(1)
  /// A successor waits this long, so the holder listens while it announces itself.
  static let lapse = Duration.seconds(2)

  /// When a majority last confirmed the grant; nil if none has since the agent started.
  package private(set) var confirmed: Instant?
  private var extended: Instant

  /// Begins with an address that the kernel has now.
  package init(at now: Instant) { extended = now }

  package mutating func confirm(at now: Instant) {
    confirmed = now
    extended = now
  }

  /// Returns whether the leader has stopped renewing it, so that the holder has to look itself.
  package func hasLapsed(at now: Instant) -> Bool {
    confirmed.map { now - $0 >= Self.lapse } ?? true
  }

  /// Returns whether the node keeps an address whose hold has lapsed.
  /// - Parameters:
  ///   - isGranted: what a majority has just said; nil if none answers.
  ///   - isClaimed: whether another machine has announced the address on the link.
  package mutating func extend(isGranted: Bool?, isClaimed: Bool, at now: Instant) -> Bool {
    // After a long pause the kernel has removed it, and a successor is likely.
    let hasExpired = now - extended >= .seconds(Self.lifetime)
    guard isGranted ?? (!isClaimed && !hasExpired) else { return false }
    extended = now
    return true
  }
}
