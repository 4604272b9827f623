// The agent's only source of time.

package import Basics
import Glibc
import NIOCore

extension Timestamp {
  /// The wall clock. It avoids `timespec`: the compiler would then take the system's `stat` for
  /// CoreFoundation's in every file of the same batch.
  package static var now: Timestamp {
    var time = timeval()
    gettimeofday(&time, nil)
    return Timestamp(milliseconds: Int64(time.tv_sec) * 1000 + Int64(time.tv_usec) / 1000)
  }
}

/// The clock of the event loops' timers.
package enum MonotonicClock {
  /// Returns the present instant. The origin is some moment before the start of the machine.
  package static func now() -> Instant { Instant(nanoseconds: NIODeadline.now().uptimeNanoseconds) }
}

/// The moment at which a command stops waiting.
package struct Deadline: Sendable {
  /// A time of `MonotonicClock`.
  package let end: Instant

  package init(after duration: Duration) { end = MonotonicClock.now() + max(duration, .zero) }

  package var hasPassed: Bool { MonotonicClock.now() >= end }
  package var remaining: Duration { end.elapsed(since: MonotonicClock.now()) }
}

/// The time as services get it, so that a test can move it.
package protocol ServiceClock: Sendable {
  /// The monotonic time.
  var now: Instant { get }
  var wall: Timestamp { get }
  /// Returns false at once if the task is cancelled.
  @discardableResult func sleep(_ duration: Duration) async -> Bool
  /// Sleeps between two rounds of a service, for at most that interval.
  @discardableResult func tick(every interval: Duration) async -> Bool
}

extension ServiceClock {
  @discardableResult package func tick(every interval: Duration) async -> Bool {
    await sleep(interval)
  }

  /// Waits until a signal is above `version`, but no longer than `limit`.
  package func wait(for signal: VersionSignal, above version: UInt64, atMost limit: Duration) async
  {
    await withTaskGroup { race in
      race.addTask { _ = await signal.wait(above: version) }
      race.addTask { _ = await sleep(limit) }
      await race.next()
      race.cancelAll()
    }
  }

  /// Waits between two rounds, until the next tick or until a signal is above its version.
  /// - Parameter interval: nil to wait only for the signals.
  package func tick(every interval: Duration?, orAt signals: [(VersionSignal, UInt64)]) async {
    if signals.isEmpty, let interval {
      await tick(every: interval)
      return
    }
    await withTaskGroup { race in
      for (signal, version) in signals { race.addTask { _ = await signal.wait(above: version) } }
      if let interval { race.addTask { _ = await tick(every: interval) } }
      await race.next()
      race.cancelAll()
    }
  }
}

/// The machine's clocks.
package struct SystemClock: ServiceClock {
  package init() {}
  package var now: Instant { MonotonicClock.now() }
  package var wall: Timestamp { .now }
  package func sleep(_ duration: Duration) async -> Bool {
    (try? await Task.sleep(for: duration)) != nil
  }

  /// Sleeps until the last quarter of a second that begins within the interval, or the last whole
  /// second if the interval is longer than one. Waking costs more than most rounds do, and so the
  /// services wake together.
  package func tick(every interval: Duration) async -> Bool {
    await sleep(Self.time(toTickOf: interval, after: now))
  }

  static func time(toTickOf interval: Duration, after now: Instant) -> Duration {
    guard interval >= .milliseconds(250) else { return interval }
    let step: UInt64 = interval > .seconds(1) ? 1_000_000_000 : 250_000_000
    return interval - .nanoseconds((now + interval).nanoseconds % step)
  }
}
