import Basics
import Projections

/// The failed attempts in a row to reach a receiver. Unlike the pauses of a `KeeperLoop`, its own
/// are not cut short by an event, and follow a receiver's `Retry-After`.
struct DeliveryBackoff {
  private var retries = Retries()
  private var nextAttempt = Instant.zero
  /// Why the last attempt has failed; nil if none has.
  private(set) var reason: String?

  func allowsAttempt(at now: Instant) -> Bool { now >= nextAttempt }

  mutating func note(_ error: any Error, at now: Instant) {
    retries.note(.error, at: now)
    reason = "\(error)"
    let usual = retries.pause(.doubling, from: .seconds(4), upTo: .seconds(60))
    nextAttempt = now + max(usual, (error as? Receiver.Rejection)?.retryAfter ?? .zero)
  }
}
