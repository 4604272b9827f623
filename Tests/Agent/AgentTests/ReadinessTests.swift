import Basics
import Testing

@testable import Agent

@Suite("Recording an API server's readiness in the log")
struct ReadinessTests {

  /// Checks every two seconds a server that is ready when `isReady` returns true.
  /// - Returns: the seconds at which the log recorded a change.
  private func changes(
    over seconds: UInt64, recorded: Bool = false, isReady: (UInt64) -> Bool
  ) -> [UInt64] {
    var readiness = ReadinessDebouncer()
    var logged = recorded
    var changes = [UInt64]()
    for second in stride(from: UInt64(0), to: seconds, by: 2) {
      let now = Instant(seconds: second + 1000)
      let observed = isReady(second)
      if readiness.observe(observed, recorded: logged, at: now) {
        logged = observed
        readiness.didReport(at: now)
        changes.append(second)
      }
    }
    return changes
  }

  @Test("A lasting change is recorded once, after ten seconds")
  func lasting() {
    #expect(changes(over: 600) { _ in true } == [10])
    #expect(changes(over: 600, recorded: true) { _ in true } == [])
    #expect(changes(over: 600, recorded: true) { $0 < 100 } == [110])
  }

  @Test("A gap of less than ten seconds is not recorded, and restarts the delay")
  func gaps() {
    #expect(changes(over: 600, recorded: true) { !(100..<109).contains($0) } == [])
    #expect(changes(over: 600) { $0 != 8 } == [20])
  }

  @Test("The changes of a flapping server are recorded never, or at increasing intervals")
  func flapping() {
    #expect(changes(over: 86_400) { $0 / 2 % 2 == 0 } == [])
    for period in [11, 12, 20, 30, 60, 300, 700] as [UInt64] {
      let changes = changes(over: 86_400) { $0 / period % 2 == 0 }
      for start in stride(from: UInt64(0), to: 86_400, by: 600) {
        let count = changes.count { (start..<start + 3600).contains($0) }
        #expect(count <= 13, "\(count) in the hour after \(start), period \(period)")
      }
    }
  }

  @Test("The number of events is limited even in the worst case")
  func worst() {
    // The worst case always observes the opposite of what the log says.
    var readiness = ReadinessDebouncer()
    var logged = false
    var changes = [UInt64]()
    for second in stride(from: UInt64(0), to: 86_400, by: 2) {
      if readiness.observe(!logged, recorded: logged, at: Instant(seconds: second)) {
        logged.toggle()
        readiness.didReport(at: Instant(seconds: second))
        changes.append(second)
      }
    }
    for start in changes { #expect(changes.count { (start..<start + 3600).contains($0) } <= 13) }
    #expect(changes.count > 24, "changes are still recorded")
  }

  @Test("However often muster restarts its own server, that is ready again after ten seconds")
  func restarts() {
    var readiness = ReadinessDebouncer(isSupervised: true)
    var logged = false
    var changes = [UInt64]()
    for second in stride(from: UInt64(0), to: 3600, by: 2) {
      guard readiness.observe(!logged, recorded: logged, at: Instant(seconds: second)) else {
        continue
      }
      logged.toggle()
      readiness.didReport(at: Instant(seconds: second))
      if logged, let last = changes.last { #expect(second - last <= 12) }
      changes.append(second)
    }
    #expect((10...20).contains(changes.count))
  }

  @Test("After an hour without changes the delay is as short as at first")
  func forgets() {
    var readiness = ReadinessDebouncer()
    for n in 0..<10 { readiness.didReport(at: Instant(seconds: n)) }
    #expect(readiness.requiredDuration(at: Instant(seconds: 20)) == .seconds(640))
    #expect(readiness.requiredDuration(at: Instant(seconds: 3700)) == ReadinessDebouncer.hold)
  }

  @Test("A change that could not be recorded is tried again at the next check")
  func untold() {
    var readiness = ReadinessDebouncer()
    let end = Instant.zero + ReadinessDebouncer.hold
    let answers = [.zero, end, end + .nanoseconds(1)].map {
      readiness.observe(true, recorded: false, at: $0)
    }
    #expect(answers == [false, true, true])
  }
}
