import Basics
import NodeKit
import Platform

/// The time that a command has left, on its node's clock.
struct Countdown: Sendable {
  private let clock: any ServiceClock
  private let end: Instant

  fileprivate init(_ duration: Duration, on clock: any ServiceClock) {
    self.clock = clock
    end = clock.now + duration
  }

  var hasEnded: Bool { clock.now >= end }
  var remaining: Duration { max(end - clock.now, .zero) }
  /// The form in which an intent stores it.
  var stored: CommandDeadline { CommandDeadline(Deadline(after: remaining)) }
}

extension ActingNode {
  func countdown(_ duration: Duration) -> Countdown { Countdown(duration, on: clock) }

}

extension Duration {
  /// Creates a duration from the seconds in a request. Fractions of a millisecond are dropped.
  init(requested seconds: Double) { self = .milliseconds(Int64(seconds * 1000)) }
}
