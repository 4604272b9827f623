import Basics
package import Logging
import Membership
import NodeKit
package import Platform
import Projections

/// Runs one keeper: wakes it, repeats a pass that throws, and posts its condition on the board.
package struct KeeperLoop: NodeService {
  /// When the next pass begins.
  package struct Wakeup: Sendable {
    /// Each with its version before the last pass.
    package let signals: [(VersionSignal, UInt64)]
    /// Counted from the end of that pass. Without a latest time, only a signal wakes the keeper.
    package let earliest: Duration
    package let latest: Duration?
  }

  private static let shortestPause = Duration.milliseconds(250)

  package private(set) var keeper: any Keeper
  /// A join can give the node another name.
  private let name: @Sendable () -> String
  private let board: ConditionBoard
  private let logger: Logger
  /// The passes in a row that have thrown.
  private var retries = Retries()
  /// What the last pass has found, and what follows from its error.
  private var findings: [Condition] = []
  private var failure: Condition?
  private var logged: Set<String> = []
  private var nextWarning = Instant.zero

  package init(
    _ keeper: any Keeper, on name: @autoclosure @escaping @Sendable () -> String,
    board: ConditionBoard, logger: Logger
  ) {
    self.keeper = keeper
    self.name = name
    self.board = board
    self.logger = logger
  }

  private var node: String { name() }
  private var clock: any ServiceClock { board.clock }

  package func run() async {
    var loop = self
    while !Task.isCancelled {
      let wakeup = await loop.makePass()
      if wakeup.earliest > .zero { await clock.sleep(wakeup.earliest) }
      let rest = wakeup.latest.map { $0 - wakeup.earliest }
      if wakeup.signals.isEmpty, rest == nil {
        await VersionSignal().wait(above: 0)
      } else if rest != .zero {
        await clock.tick(every: rest, orAt: wakeup.signals)
      }
    }
    await loop.keeper.stop()
    board.post([], from: keeper.condition)
  }

  /// Makes one pass, and posts its outcome.
  package mutating func makePass() async -> Wakeup {
    let signals = keeper.signals.map { ($0, $0.version) }
    var pass = KeeperPass(
      node: node, clock: clock, logger: logger, isRetry: retries.count > 0,
      hasLastingFailure: failure?.failure(at: clock.now) != nil)
    let limit = keeper.longestPass
    let late = keeper.alert(
      about: "an attempt has not ended within \(limit.wholeSeconds) s", on: node)
    board.awaitPost(
      from: keeper.condition, else: Condition(unknown: late, since: clock.now, gracePeriod: limit))
    do {
      try await keeper.pass(&pass)
      findings = pass.findings.map { $0.following(findings) }
      retries = Retries()
      failure = nil
    } catch {
      // A pass that ended early says nothing about the problems that it has not reached.
      if !pass.findings.isEmpty { findings = pass.findings.map { $0.following(findings) } }
      note(error)
    }
    if !Task.isCancelled { post(isSkipped: pass.isSkipped) }

    let hasThrown = retries.count > 0
    let backOff = retries.pause(.tenthOfOutage, from: Self.shortestPause, upTo: keeper.longestPause)
    let earliest = max(keeper.spacing, hasThrown ? Self.shortestPause : .zero)
    let pause = hasThrown ? backOff : pass.pause
    return Wakeup(signals: signals, earliest: earliest, latest: pause.map { max($0, earliest) })
  }

  private mutating func note(_ error: any Error) {
    let alert = keeper.alert(about: "\(error)", on: node)
    logger.debug("\(alert.text)")
    let now = clock.now
    retries.note(error.exitStatus.mayPass ? .inconclusive : .error, at: now)
    failure =
      retries.hasLastingError
      ? Condition(failing: alert) : Condition(unknown: alert, since: retries.since ?? now)
  }

  private mutating func post(isSkipped: Bool) {
    let problems = findings + [failure].compactMap(\.self)
    let holds = problems.isEmpty && !isSkipped
    board.post(holds ? [Condition(keeper.condition, of: node)] : problems, from: keeper.condition)

    let texts = Set(problems.compactMap { $0.failure(at: clock.now)?.text })
    // A text that changes with each attempt is logged once a minute.
    guard texts != logged, texts.count != logged.count || clock.now >= nextWarning else { return }
    nextWarning = clock.now + .seconds(60)
    for text in texts.subtracting(logged) { logger.warning("\(text)") }
    if texts.isEmpty {
      logger.info("the condition \(keeper.condition.name) has stopped failing")
    }
    logged = texts
  }
}
