import NodeFiles
import Platform

/// The time that a command has left, on its node's clock.
struct Countdown: Sendable {
  private let clock: any ServiceClock
  private let end: Duration

  fileprivate init(_ duration: Duration, on clock: any ServiceClock) {
    self.clock = clock
    end = clock.time + duration
  }

  var hasEnded: Bool { clock.time >= end }
  var remaining: Duration { max(end - clock.time, .zero) }
  /// The form in which an intent stores it.
  var stored: CommandDeadline { CommandDeadline(Deadline(after: remaining)) }
}

extension ActingNode {
  func countdown(_ duration: Duration) -> Countdown { Countdown(duration, on: clock) }

  func countdown(seconds: Double) -> Countdown { countdown(.milliseconds(Int64(seconds * 1000))) }
}
