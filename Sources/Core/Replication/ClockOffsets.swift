// Detects clocks that are wrong.
//
// Recorded time never goes back, so a leader whose clock is a year ahead would push it ahead for
// good. Control-plane nodes therefore exchange their times. A node that is more than five seconds
// off the median of a majority uses the median's time and hands over leadership. The index orders
// events, so a few milliseconds of network delay do not matter.

import Basics
import Membership

struct ClockOffsets: Sendable {
  /// Larger offsets mean that a clock is wrong.
  static let limit = Duration.seconds(5)
  /// How long a measured offset is valid.
  private static let freshness: Duration = .seconds(5)

  private struct Offset {
    /// How far the peer's clock is ahead of this node's.
    var ahead: Duration
    var at: Instant
  }

  private var offsets: [NodeID: Offset] = [:]
  /// How far this node's clock is ahead of the median; nil without contact to a
  /// majority.
  private(set) var skew: Duration?

  /// This node's clock at the previous input.
  private var last: ClockReading?

  /// Whether this node's clock is wrong.
  var isWrong: Bool { (skew ?? .zero).magnitude > Self.limit }

  /// Returns how far a peer's clock is ahead of the median; nil if unknown.
  func skew(of node: NodeID) -> Duration? {
    guard let skew, let offset = offsets[node] else { return nil }
    return offset.ahead + skew
  }

  func isWrong(of node: NodeID) -> Bool { (skew(of: node) ?? .zero).magnitude > Self.limit }

  /// Returns the time to stamp events with.
  func corrected(_ wall: Timestamp) -> Timestamp {
    isWrong ? wall - (skew ?? .zero) : wall
  }

  /// Detects that this node's clock was set, by comparison with the monotonic clock, and corrects
  /// all offsets before any peer can report it.
  mutating func detectStep(_ clock: ClockReading) {
    defer { last = clock }
    guard let last, clock.wall.milliseconds.magnitude < 1 << 50,
      last.wall.milliseconds.magnitude < 1 << 50
    else { return }
    let step = clock.wall - (last.wall + clock.monotonic.elapsed(since: last.monotonic))
    guard step.magnitude > .seconds(1) else { return }
    for peer in offsets.keys { offsets[peer]?.ahead -= step }
    skew = skew.map { $0 + step }
  }

  /// Records the time that a peer sent.
  mutating func record(_ time: Timestamp, of peer: NodeID, at clock: ClockReading) {
    guard time.milliseconds != 0, time.milliseconds.magnitude < 1 << 50,
      clock.wall.milliseconds.magnitude < 1 << 50
    else { return }
    offsets[peer] = Offset(
      ahead: time - clock.wall, at: clock.monotonic)
  }

  /// Compares the leader's clock with those of a majority of the voters.
  mutating func computeSkew(voters: [NodeID], own: NodeID, at now: Instant) {
    offsets = offsets.filter { $0.value.at + Self.freshness > now }
    var ahead = voters.compactMap { $0 == own ? Duration.zero : offsets[$0]?.ahead }
    guard ahead.count > 1, ahead.count > voters.count / 2 else { return skew = nil }
    ahead.sort()
    let low = ahead[(ahead.count - 1) / 2]
    let high = ahead[ahead.count / 2]
    // Of two middle values, the one closer to this node's clock counts.
    let median = low.magnitude < high.magnitude ? low : high
    skew = .zero - median
  }

  /// Takes over how far this node's clock is ahead of the median, as the leader reports it.
  mutating func adopt(skew: Duration?) {
    guard let skew, skew.magnitude < .milliseconds(1 << 50) else { return self.skew = nil }
    self.skew = skew
  }
}
