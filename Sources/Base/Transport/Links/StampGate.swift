/// Puts the frames of one peer's side link back into order with those of its main link.
///
/// The sender ends each batch on the main link with the next number, a *stamp*, and each frame on
/// the side link has the last stamp before it. Such a frame passes only after its stamp. A value
/// without I/O.
struct StampGate {
  /// The stamps whose frames pass. Frames with a later one wait, and those with an earlier one are
  /// lost. Nil while all wait.
  private var reached: ClosedRange<UInt64>?
  private var waiting: [(stamp: UInt64, payload: [UInt8])] = []
  private(set) var waitingBytes = 0

  /// Takes a frame of the side link.
  /// - Returns: the payloads that pass now, in their order.
  mutating func receive(_ payload: [UInt8], stamp: UInt64) -> [[UInt8]] {
    waiting.append((stamp, payload))
    waitingBytes += payload.count
    return release()
  }

  /// Notes that all before a stamp on the main link has been handled.
  /// - Returns: the payloads that pass now, in their order.
  mutating func reach(_ stamp: UInt64) -> [[UInt8]] {
    reached = min(reached?.lowerBound ?? stamp, stamp)...stamp
    return release()
  }

  /// Lets no frame pass that was sent before the next stamp. That is necessary once the main link
  /// is a new one, or has brought later frames of the same group.
  mutating func forgetStamps() { reached = nil }

  /// Drops the frames that wait, as when their connection has ended.
  mutating func dropWaiting() {
    waiting = []
    waitingBytes = 0
  }

  private mutating func release() -> [[UInt8]] {
    guard let reached else { return [] }
    let due = waiting.prefix { $0.stamp <= reached.upperBound }
    guard !due.isEmpty else { return [] }
    waiting = Array(waiting[due.count...])
    waitingBytes -= due.reduce(0) { $0 + $1.payload.count }
    return due.filter { reached.contains($0.stamp) }.map(\.payload)
  }
}
