import Testing

@testable import Platform

@Suite struct SystemClockTests {
  @Test("Services with one interval wake together, and none sleeps longer than its interval")
  func ticks() {
    let interval = Duration.milliseconds(250)
    for start: UInt64 in [1_000_000_000, 1_000_000_001, 1_100_000_000, 1_249_999_999] {
      let pause = SystemClock.time(toMultipleOf: interval, after: start)
      #expect(start + pause.nanoseconds == 1_250_000_000)
    }
  }
}
