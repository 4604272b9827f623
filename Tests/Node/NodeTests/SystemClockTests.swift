import Basics
import Testing

@testable import Platform

@Suite struct SystemClockTests {
  @Test("Services with one interval wake together, and none sleeps longer than its interval")
  func ticks() {
    let interval = Duration.milliseconds(250)
    for start: UInt64 in [1_000_000_000, 1_000_000_001, 1_100_000_000, 1_249_999_999] {
      let pause = SystemClock.time(toTickOf: interval, after: Instant(nanoseconds: start))
      #expect(start + pause.nanoseconds == 1_250_000_000)
    }
  }

  @Test("A tick comes within its interval, and less than a second early", arguments: 0..<40)
  func limits(number: UInt64) {
    let start = number * 123_456_789
    for milliseconds in [1, 249, 250, 999, 1000, 1001, 2000, 60_000] {
      let interval = Duration.milliseconds(milliseconds)
      let pause = SystemClock.time(toTickOf: interval, after: Instant(nanoseconds: start))
      #expect(pause > max(.zero, interval - .seconds(1)) && pause <= interval)
      if interval > .seconds(1) { #expect((start + pause.nanoseconds) % 1_000_000_000 == 0) }
    }
  }
}
