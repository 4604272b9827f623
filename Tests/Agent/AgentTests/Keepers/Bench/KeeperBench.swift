import Basics
import Fakes
import FeatureKit
import Membership
import Platform
import Projections

extension FakeClock {
  /// The wall time at which the clocks of keepers start.
  static let keepersStart = Timestamp.now

  /// Returns a clock that moves when a test moves it, or a keeper sleeps.
  static func forKeepers() -> FakeClock {
    FakeClock(wall: keepersStart, sleep: .leaps(atLeast: .zero))
  }
}

/// Makes the passes of keepers on n1 when their loops would, one after another.
final class KeeperBench {
  private struct Slot {
    var loop: KeeperLoop
    var last: (end: Instant, wakeup: KeeperLoop.Wakeup)?

    var due: Instant? {
      guard let (end, wakeup) = last else { return .zero }
      let isSignalled = wakeup.signals.contains { $0.version > $1 }
      return (isSignalled ? wakeup.earliest : wakeup.latest).map { end + $0 }
    }
  }

  let clock: FakeClock
  let board: ConditionBoard
  private var slots: [Slot]

  init(_ keepers: [any Keeper], clock: FakeClock = .forKeepers()) {
    let board = ConditionBoard(clock: clock)
    self.clock = clock
    self.board = board
    slots = keepers.map {
      Slot(loop: KeeperLoop($0, on: "n1", board: board, logger: quietLogger))
    }
  }

  /// The texts of the conditions that fail.
  var alerts: [String] { board.alerts.map(\.text) }
  /// Whether a pass will come without another signal.
  var hasTimer: Bool { slots.contains { $0.due != nil } }

  /// Lets time pass, with all passes that become due.
  func pass(_ duration: Duration) async {
    let end = clock.now + duration
    while let due = slots.compactMap(\.due).min(), due <= end {
      await leap(by: due - clock.now)
    }
    clock.advance(by: end - clock.now)
  }

  /// Moves the clock at once, and gives one pass to each keeper that is due then.
  func leap(by duration: Duration) async {
    // The fakes never wait, and other tests need this thread, too.
    await Task.yield()
    clock.advance(by: duration)
    for index in slots.indices {
      guard let due = slots[index].due, due <= clock.now else { continue }
      let wakeup = await slots[index].loop.makePass()
      slots[index].last = (clock.now, wakeup)
    }
  }

  func stop() async { for place in slots { await place.loop.keeper.stop() } }
}
