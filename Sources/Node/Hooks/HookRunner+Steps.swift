// The main loop of the hooks: finds the next trigger, runs its programs and records the results.

import Basics
import FoundationEssentials
import Logging
import Membership
import Platform
import Synchronization

extension HookRunner {
  /// The time without a leader after which the quorum counts as lost.
  private static let quorumLossDelay = Duration.seconds(5)
  private static let pollInterval = Duration.seconds(1)
  private static let idleDelay = Duration.milliseconds(50)
  /// The number of output lines per hook in the agent's log.
  private static let loggedLines = 10

  func follow(_ source: Source, _ context: HookContext) async {
    await waitForReadableLedger(source, context)
    if let child = state.withLock({ $0.ledger?.child }) {
      logger.info("a hook still ran when the agent was killed; it is ended, and runs again")
      await child.terminate()
      _ = update { $0.child = nil }
    }
    var reader = HookReader()
    while !mustEnd {
      await updateLedger(source, context)
      _ = update {
        $0.since = HookDirectory.existsForIncidents(directory) ? $0.since ?? $0.handled : nil
      }
      await observeQuorum(source, context)
      await runWaitingIncident()
      if await runStoredTrigger() { continue }
      if await step(source, context, &reader) { continue }
      await waitForWork(source)
    }
  }

  /// Reads the ledger again until that succeeds, or the operator has given the file up.
  private func waitForReadableLedger(_ source: Source, _ context: HookContext) async {
    while !mustEnd, state.withLock({ $0.unreadable != nil }) {
      // Only the end of the runner cancels the pause, and the loop checks for that.
      try? await Task.sleep(for: Self.pollInterval)
      state.withLock { loadLedger(into: &$0, source, context) }
    }
  }

  /// Creates or removes the ledger if hooks.d was created or removed.
  private func updateLedger(_ source: Source, _ context: HookContext) async {
    let exists = HookDirectory.exists(directory)
    let hasLedger = state.withLock { $0.ledger != nil }
    guard exists != hasLedger else { return }
    guard exists else {
      state.withLock { $0.ledger = nil }
      // If the file remains, `loadLedger` tries again at the next start.
      try? directory.remove(directory.hookLedger)
      return
    }
    var ledger = HookLedger(cluster: context.cluster)
    switch source {
    case .controlPlane: ledger.handled = state.withLock { $0.lastAppliedIndex }
    case .worker(let worker): ledger.list = worker.endpoints
    case .ledgerOnly: break
    }
    state.withLock { $0.ledger = HookLedger(cluster: "") }
    if !update({ $0 = ledger }) { state.withLock { $0.ledger = nil } }
  }

  // MARK: Triggers

  /// Runs the hooks of the first trigger in `beside`.
  /// - Returns: whether anything was done.
  private func runStoredTrigger() async -> Bool {
    guard let ledger = state.withLock({ $0.ledger }), let first = ledger.beside.first else {
      return false
    }
    let failure = ledger.failures.first { $0.key == first.key }
    if let failure, ledger.isObsolete(first) {
      logAbandonment(of: failure)
    } else {
      guard isDue(first, ledger) else { return false }
      guard await run(first) else { return true }
    }
    return update { ledger in
      ledger.beside.removeAll { $0.key == first.key }
      ledger.removeProgress(first)
    }
  }

  private func isDue(_ trigger: HookTrigger, _ ledger: HookLedger) -> Bool {
    ledger.failures.first { $0.key == trigger.key }.map { $0.nextAttempt <= .now } ?? true
  }

  private func step(
    _ source: Source, _ context: HookContext, _ reader: inout HookReader
  ) async -> Bool {
    // Triggers in `beside` about this node run before those in the log.
    let ledger = state.withLock { $0.ledger }
    if let ledger, ledger.beside.contains(where: { !$0.isAboutQuorum }) { return false }
    switch source {
    case .ledgerOnly: return false
    case .worker(let worker):
      guard let ledger, let known = ledger.list else { return false }
      return await step(known, worker.endpoints, context, ledger)
    case .controlPlane(let node):
      let applied = node.appliedIndex
      guard let ledger, let handled = ledger.handled else {
        advance(to: applied)
        return false
      }
      let failures = ledger.failures.filter { $0.index != nil && !$0.hook.isObserved }
      let members = failures.isEmpty ? [] : node.members
      let abandoned = failures.filter { $0.isObsolete(members: members) }
      if let failure = failures.first(where: { !abandoned.contains($0) }),
        failure.nextAttempt > .now
      {
        return false
      }
      do {
        let (index, triggers) = try reader.next(
          after: handled, through: applied, of: node.log, context)
        guard index > handled else { return false }
        return await run(triggers, through: index, without: abandoned)
      } catch {
        state.withLock { state in _ = logErrors(&state) { throw error } }
        return false
      }
    }
  }

  /// Runs the hooks of an event.
  /// - Parameter abandoned: failures that are not retried.
  private func run(
    _ triggers: [HookTrigger], through index: UInt64, without abandoned: [HookFailure]
  ) async -> Bool {
    guard !triggers.isEmpty else {
      advance(to: index)
      return true
    }
    for trigger in triggers {
      if let failure = abandoned.first(where: { $0.key == trigger.key }) {
        logAbandonment(of: failure)
        continue
      }
      guard await run(trigger) else { return true }
    }
    return update { ledger in
      ledger.handled = index
      for trigger in triggers { ledger.removeProgress(trigger) }
    }
  }

  private func logAbandonment(of failure: HookFailure) {
    logger.notice(
      "hook \(failure.hook.rawValue) \(failure.program) is not retried: that membership ended")
  }

  /// Runs the hooks for a worker's new list of API servers.
  private func step(
    _ known: EndpointsAnswer, _ latest: EndpointsAnswer, _ context: HookContext,
    _ ledger: HookLedger
  ) async -> Bool {
    guard latest.index > known.index, latest.cluster == ledger.cluster else { return false }
    guard let trigger = context.endpointsChanged(known, latest) else {
      return update { $0.list = latest }
    }
    guard isDue(trigger, ledger), await run(trigger) else { return false }
    return update { ledger in
      ledger.list = latest
      ledger.done = []
      ledger.failures.removeAll { $0.hook == .endpointsChanged }
    }
  }

  /// Adds a trigger if the quorum was lost or restored.
  private func observeQuorum(_ source: Source, _ context: HookContext) async {
    guard case .controlPlane(let node) = source, let ledger = state.withLock({ $0.ledger }) else {
      return
    }
    let isLost = node.timeWithoutLeader >= Self.quorumLossDelay
    guard isLost != ledger.isQuorumLost, isLost || node.hasLeader else { return }
    let (cluster, observedHealth) = await node.observedState()
    let trigger = context.trigger(
      isLost ? .quorumLost : .quorumBack, index: cluster.lastIndex, about: [], before: nil,
      after: context.view(cluster, observedHealth: observedHealth))
    _ = update { ledger in
      ledger.isQuorumLost = isLost
      ledger.add(trigger)
    }
  }

  private func waitForWork(_ source: Source) async {
    let waits =
      state.withLock { $0.ledger.map { !$0.failures.isEmpty || !$0.beside.isEmpty } } ?? false
    // After a failure, new events do not wake the loop, since their hooks have to wait.
    guard !waits, case .controlPlane(let node) = source else {
      try? await Task.sleep(for: Self.pollInterval)
      return
    }
    let (hasHooks, passed) = state.withLock {
      ($0.ledger != nil, $0.ledger?.handled ?? $0.lastAppliedIndex)
    }
    // Without hooks, not every event needs a wake-up.
    if !hasHooks { try? await Task.sleep(for: Self.idleDelay) }
    await node.waitForEvent(after: passed, timeout: Self.pollInterval)
  }

  // MARK: Programs

  /// Runs the remaining programs of a trigger in order, until one fails.
  /// - Returns: whether all have succeeded.
  private func run(_ trigger: HookTrigger) async -> Bool {
    let hookDirectory = HookDirectory(directory)
    if let refusal = hookDirectory.refusal {
      recordFailure(trigger, "", refusal)
      return false
    }
    for program in hookDirectory.programs {
      let entry = "\(trigger.key) \(program.name)"
      if state.withLock({ $0.ledger?.done.contains(entry) == true }) { continue }
      guard !mustEnd, await run(program, trigger) else { return false }
      let isSaved = update { ledger in
        ledger.done.append(entry)
        ledger.failures.removeAll { $0.key == trigger.key }
      }
      // If it cannot be saved now, the next save includes it.
      if !isSaved { state.withLock { $0.ledger?.done.append(entry) } }
    }
    return true
  }

  private func run(_ program: HookDirectory.Program, _ trigger: HookTrigger) async -> Bool {
    let outcome = await execute(program, trigger)
    if case .failed(let reason) = outcome { recordFailure(trigger, program.name, reason) }
    return outcome == .succeeded
  }

  enum ProgramOutcome: Equatable {
    case succeeded
    case failed(String)
    /// The agent stops.
    case stopped
  }

  /// Runs one program, and logs its output.
  func execute(_ program: HookDirectory.Program, _ trigger: HookTrigger) async -> ProgramOutcome {
    if let refusal = program.refusal { return .failed(refusal) }
    guard let context = state.withLock({ $0.context }) else { return .stopped }
    let title = "hook \(trigger.hook.rawValue) \(program.name)"
    reportProgress(trigger.hook, "\(title): running")
    logger.info("\(title): running", metadata: trigger.index.map { ["index": "\($0)"] } ?? [:])
    let process = HookProcess(
      program: program.path,
      environment: context.environment(trigger, inherited: ProcessInfo.processInfo.environment),
      input: Array(trigger.input.utf8), limit: timeout)
    // Only `mustKill` ends a hook that has begun.
    let outcome = await uncancelled {
      await process.run { pid in
        _ = self.update { $0.child = HookChild(pid) }
      } mustStop: {
        self.mustKill
      }
    }
    state.withLock { $0.ledger?.child = nil }
    for line in Self.lastLines(of: outcome.output) { logger.info("\(title): \(line)") }
    if outcome.end == .stopped { return .stopped }
    let problem = outcome.end.problem(limit: timeout)
    let result = problem == nil ? "succeeded" : "failed"
    state.withLock { $0.runs["\(trigger.hook.rawValue) \(result)", default: 0] += 1 }
    let tenths = (outcome.time.wholeMilliseconds + 50) / 100
    let seconds = "\(tenths / 10).\(tenths % 10) s"
    guard let problem else {
      logger.info("\(title): done in \(seconds)")
      reportProgress(trigger.hook, "\(title): done in \(seconds)")
      return .succeeded
    }
    reportProgress(trigger.hook, "\(title): failed: \(problem)")
    return .failed(problem)
  }

  private func recordFailure(_ trigger: HookTrigger, _ program: String, _ reason: String) {
    let now = Timestamp.now
    let attempts =
      1 + (failures.first { $0.key == trigger.key && $0.program == program }?.attempts ?? 0)
    let failure = HookFailure(
      key: trigger.key, hook: trigger.hook, index: trigger.isAboutQuorum ? nil : trigger.index,
      about: trigger.about, program: program, reason: reason, attempts: attempts,
      next: (now + HookFailure.retryDelay(after: attempts)).milliseconds)
    logger.warning("\(failure.sentence(now: now))")
    // If the failure cannot be saved, keep it in memory, which still delays the next attempt.
    if !update({ $0.record(failure) }) { state.withLock { $0.ledger?.record(failure) } }
  }

  /// Returns the last lines of a hook's output without control characters.
  static func lastLines(of output: [UInt8]) -> [String] {
    output.split(separator: UInt8(ascii: "\n")).suffix(loggedLines).map { line in
      String(
        String(decoding: line.prefix(400), as: UTF8.self).unicodeScalars.map { scalar in
          scalar.value < 32 || (0x7f...0x9f).contains(scalar.value) ? " " : Character(scalar)
        })
    }
  }
}

extension HookLedger {
  fileprivate mutating func record(_ failure: HookFailure) {
    failures.removeAll { $0.key == failure.key }
    failures.append(failure)
  }

  /// Removes the progress of a trigger whose hooks have all run.
  fileprivate mutating func removeProgress(_ trigger: HookTrigger) {
    done.removeAll { $0.hasPrefix(trigger.key + " ") }
    failures.removeAll { $0.key == trigger.key }
  }
}
