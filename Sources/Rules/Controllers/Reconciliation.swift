package import Basics
package import Projections

/// A controller at work, as a value: which changes it wants, which may start, and which fail. The
/// agent's `ControllerLoop` and the simulator drive it in the same way:
///
/// 1. Read the objects and the log, and call `pass`.
/// 2. If it `needsConfirmation`, have a majority confirm the log, and call `pass` again with the
///    same objects and the confirmed log.
/// 3. Carry out what the passes return, side by side, and report each outcome to `finish`.
///
/// The objects are older than the confirmation, and a write fails if its object has changed. So a
/// write that arrives late undoes nothing that a newer leader has done to that object.
package struct Reconciliation: Sendable {
  /// How many changes run at a time. Those that have failed before get only half of the places: a
  /// webhook that is down takes seconds to refuse.
  private static let places = 32

  package private(set) var controller: any Controller
  /// What has to be watched.
  package private(set) var queries: Set<AnyObjectQuery> = []
  /// What has to be watched, too, but causes no pass.
  package private(set) var prefetchedQueries: Set<AnyObjectQuery> = []
  /// The problems that the controller sees.
  package private(set) var alerts: [Alert] = []
  /// What is left to do on this node.
  package private(set) var wanted: [PlannedChange] = []
  /// Whether the last pass knew all objects that it asked for.
  package private(set) var isComplete: Bool = false
  /// How many attempts have failed.
  package private(set) var failureCount: UInt64 = 0

  private var attempts: [String: Attempts] = [:]
  private var replies: [ErrandKey: ErrandReply<any Sendable>] = [:]
  private var requestedWakeTime: Instant?
  /// The time of the last pass.
  private var now = Instant.zero

  package init(_ controller: any Controller) { self.controller = controller }

  /// Makes a pass, and returns the changes to carry out now.
  /// - Parameter isConfirmed: whether a majority has confirmed the log of the situation.
  package mutating func pass(in situation: Situation, isConfirmed: Bool) -> [PlannedChange] {
    plan(in: situation)
    let changes = due.filter { isConfirmed || $0.isReadOnly }
    for change in changes { attempts[change.id, default: Attempts(at: change)].isRunning = true }
    return changes
  }

  private mutating func plan(in situation: Situation) {
    var pass = ControllerPass(situation, replies: replies, attempts: attempts)
    controller.plan(&pass)
    let mayAct = situation.isLeading || !controller.needsLeadership
    wanted = pass.changes.filter { mayAct || $0.isReadOnly }
    now = situation.now
    requestedWakeTime = pass.wakeTime
    prefetchedQueries = pass.prefetchedQueries
    isComplete = pass.isComplete
    if isComplete || !mayAct { forgetUnwantedChanges() }
    // A pass that ended early says nothing about what it has not reached.
    guard isComplete else { return queries.formUnion(pass.queries) }
    queries = pass.queries
    alerts = pass.alerts
    replies = replies.filter { pass.errands.contains($0.key) }
  }

  private mutating func forgetUnwantedChanges() {
    for id in Set(attempts.keys).subtracting(wanted.map(\.id)) {
      attempts[id]?.reset()
      if attempts[id]?.shouldKeepPause(at: now) == false { attempts[id] = nil }
    }
  }

  /// The changes that can start now: new ones in the controller's order, and then the retries that
  /// have waited longest. Namespaces take turns, so that one with many changes delays no other.
  private var due: [PlannedChange] {
    let waiting = wanted.map { (change: $0, earlier: attempts[$0.id] ?? Attempts(at: $0)) }
      .filter { !$0.earlier.isRunning && $0.earlier.notBefore <= now }
      .sorted { $0.earlier.notBefore < $1.earlier.notBefore }
    let running = attempts.values.count { $0.isRunning && !$0.isJob }
    var chosen: [PlannedChange] = []
    var turns: [String: Int] = [:]
    for change in wanted where attempts[change.id]?.isRunning == true {
      turns[change.namespace, default: 0] += 1
    }
    let queue = waiting.map { change, earlier in
      turns[change.namespace, default: 0] += 1
      return (change: change, earlier: earlier, turn: turns[change.namespace, default: 0])
    }
    for (change, earlier, _) in queue.sorted(by: { $0.turn < $1.turn }) {
      let places = earlier.failure == nil ? Self.places : Self.places / 2
      guard running + chosen.count < places else { continue }
      if !chosen.contains(where: { $0.id == change.id }) { chosen.append(change) }
    }
    return chosen
  }

  /// Whether a change is due that may start only with a confirmed log.
  package var needsConfirmation: Bool { due.contains { !$0.isReadOnly } }

  /// Takes the outcome of a change that a pass has returned. A new pass is due afterwards.
  package mutating func finish(
    _ change: PlannedChange, with outcome: ChangeOutcome, at time: Instant
  ) {
    attempts[change.id]?.end(with: outcome, at: time)
    let failure = attempts[change.id]?.failure
    if failure != nil { failureCount += 1 }
    guard let errand = change.errand else { return }
    let key = ErrandKey(errand)
    var reply = ErrandReply<any Sendable>(
      result: replies[key]?.result, failure: failure, time: time)
    if case .answered(let result) = outcome { reply.result = result }
    replies[key] = reply
  }

  /// When the next pass is due if nothing happens; nil if never.
  package var wakeTime: Instant? {
    let retries = wanted.compactMap { attempts[$0.id]?.notBefore }.filter { $0 > now }
    return (retries + [requestedWakeTime].compactMap(\.self)).min()
  }

  /// Whether a change is being carried out.
  package var isBusy: Bool { attempts.values.contains(where: \.isRunning) }

  /// Why the last attempt at one of the wanted changes failed; nil if none has.
  package var latestFailure: ChangeFailure? { wanted.compactMap { attempts[$0.id]?.failure }.first }

  /// The changes that fail again and again, sorted by their actions.
  package var lastingFailures: [PersistentFailure] {
    let all = attempts.values.compactMap { attempts -> PersistentFailure? in
      guard attempts.hasLastingError, let cause = attempts.failure else { return nil }
      return PersistentFailure(
        action: attempts.action, cause: cause, isReadOnly: attempts.isReadOnly)
    }
    return all.sorted { $0.action < $1.action }
  }
}

/// Something that a controller has failed to do for a while.
package struct PersistentFailure: Sendable {
  package let action: String
  package let cause: ChangeFailure
  /// Whether a machine only fails to answer. Reports say anyway that it is out of contact, and it
  /// may be in maintenance, so that causes no alert.
  package let isReadOnly: Bool

  package init(action: String, cause: ChangeFailure, isReadOnly: Bool = false) {
    self.action = action
    self.cause = cause
    self.isReadOnly = isReadOnly
  }

  package var alert: Alert { cause.alert(about: action) }
}
