import Basics
import Membership
import NodeKit
import Platform
import Projections

/// A clock that moves only when a test moves it, or somebody sleeps.
final class BenchClock: ServiceClock {
  private let elapsed = Shared(Duration.zero)
  /// The seconds by which the wall clock is wrong.
  let error = Shared<Int64>(0)
  static let start = Timestamp.now

  var now: UInt64 { elapsed.value.nanoseconds }
  var wall: Timestamp { Self.start.adding(seconds: elapsed.value.components.seconds + error.value) }

  func advance(by duration: Duration) { elapsed.withLock { $0 += max(duration, .zero) } }

  func sleep(_ duration: Duration) -> Bool {
    advance(by: duration)
    return true
  }
}

/// Makes the passes of keepers on n1 when their loops would, one after another.
final class KeeperBench {
  private struct Place {
    var loop: KeeperLoop
    var last: (end: Duration, wakeup: KeeperLoop.Wakeup)?

    var due: Duration? {
      guard let (end, wakeup) = last else { return .zero }
      let isSignalled = wakeup.signals.contains { $0.version > $1 }
      return (isSignalled ? wakeup.earliest : wakeup.latest).map { end + $0 }
    }
  }

  let clock: BenchClock
  let board: ConditionBoard
  private var places: [Place]

  init(_ keepers: [any Keeper], clock: BenchClock = BenchClock()) {
    let board = ConditionBoard(clock: clock)
    self.clock = clock
    self.board = board
    places = keepers.map {
      Place(loop: KeeperLoop($0, on: "n1", board: board, logger: quietLogger))
    }
  }

  /// The texts of the conditions that fail.
  var alerts: [String] { board.alerts.map(\.text) }
  /// Whether a pass will come without another signal.
  var hasTimer: Bool { places.contains { $0.due != nil } }

  /// Lets time pass, with all passes that become due.
  func pass(seconds: Int) async {
    let end = clock.time + .seconds(seconds)
    while let due = places.compactMap(\.due).min(), due <= end {
      await leap(by: due - clock.time)
    }
    clock.advance(by: end - clock.time)
  }

  /// Moves the clock at once, and gives one pass to each keeper that is due then.
  func leap(by duration: Duration) async {
    // The fakes never wait, and other tests need this thread, too.
    await Task.yield()
    clock.advance(by: duration)
    for index in places.indices {
      guard let due = places[index].due, due <= clock.time else { continue }
      let wakeup = await places[index].loop.makePass()
      places[index].last = (clock.time, wakeup)
    }
  }

  func stop() async { for place in places { await place.loop.keeper.stop() } }
}
