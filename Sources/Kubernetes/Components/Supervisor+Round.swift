// One round for one component: look at its process, decide what should run, and start that.

import Basics
import Logging
import Membership
import Platform

extension Supervisor {
  func supervise(_ component: Component) async {
    guard let state = states[component] else { return }
    let rules = rules[component]
    if await rules.withhold(state, on: self) { return }
    await observe(state)
    await rules.didObserve(state, on: self)
    // A process goes on while the programs are unusable.
    guard let directory = programs[component], programs.problem == nil, !awaitsSettings else {
      return
    }
    guard runs(component) else { return await stop(state) }
    guard !directory.awaited.contains(component), rules.mayPlan(state, on: self) else { return }
    // Swift 6.2 sees a data race where the right side of `&&` or `||` has both `state` and `self`.
    let isBackingOff = now < state.policy.nextStart
    if isBackingOff, state.process == nil { return }
    let isCheckDue = now >= state.nextCheck
    let needsStart = state.process == nil || state.mustRestart
    do {
      if needsStart || isCheckDue { try await prepare(state, from: directory) }
      guard state.isOutdated, await rules.mayStart(state, on: self) else { return }
      try await start(state, from: directory)
    } catch {
      if !Task.isCancelled { await noteObstacle(error, of: state) }
    }
  }

  // MARK: Starting and stopping

  /// Starts what is planned, in place of the process that runs.
  private func start(_ state: ComponentState, from directory: ProgramDirectory) async throws {
    guard let plan = state.plan, let inputs = state.inputs, !Task.isCancelled else { return }
    let component = state.component
    await stop(state)
    // systemd starts it again at `systemctl restart`.
    if let process = try launcher.running().first(where: { $0.component == component }) {
      state.process = process
      return state.policy.started(at: now)
    }
    try requireFreePorts(plan)
    try rules[component].willStart(on: self)
    let release = Component.companions.contains(component) ? "" : " \(directory.release)"
    logger.info("starting \(component.rawValue)\(release)")
    state.policy.started(at: now)
    state.process = try await launcher.start(
      plan, program: "\(directory.path)/\(component.rawValue)", inputs: inputs)
    if state.process == nil { await fail(state, "it ended at once") }
  }

  func stop(_ state: ComponentState, isOrderly: Bool = true) async {
    if let process = state.process { await launcher.stop(process, isOrderly: isOrderly) }
    rules[state.component].didStop()
    state.process = nil
    state.verdict = .starting
    state.mustRestart = false
  }

  /// Refuses a start at a port that is taken, whose holder would answer in the component's place.
  private func requireFreePorts(_ plan: ComponentPlan) throws {
    for address in plan.listeners {
      guard let holder = probe.holder(of: address) else { continue }
      throw ComponentProblem(
        text: "port \(address.port) is in use by \(escapedForDisplay(holder))",
        fix: "stop that program; muster then starts \(plan.component.rawValue)")
    }
  }

  /// Notes why a component cannot be prepared or started.
  private func noteObstacle(_ error: any Error, of state: ComponentState) async {
    let component = state.component
    let problem =
      error as? ComponentProblem ?? ComponentProblem(text: escapedForDisplay("\(error)"))
    if problem != state.lastLogged { logger.error("\(component.rawValue): \(problem.text)") }
    state.obstacle = problem
    state.lastLogged = problem
    state.mustRestart = false
    // The operator's flags are its cause only if they name another port or runtime.
    let proven = plan(of: component, with: records.provenFlags[component] ?? [:])
    guard error is ComponentProblem, let plan = state.plan,
      plan.listeners != proven.listeners || plan.runtime != proven.runtime
    else { return }
    if await rejectFlags(of: state, for: problem) { state.obstacle = nil }
  }

  // MARK: Observing

  private func observe(_ state: ComponentState) async {
    guard let process = state.process else { return }
    if let ending = launcher.ending(of: process) {
      // The end of an outdated process says nothing about the program and flags that should run.
      return await state.isOutdated ? stop(state) : fail(state, "it \(ending)")
    }
    launcher.rotateLog(state.component)
    // The plan says where it answers.
    guard let plan = state.plan, process.inputs == state.inputs else { return }
    let isTrusted = state.verdict == .stable && state.failure == nil
    if isTrusted, !isChanging, now < state.nextQuestion {
      // Its last answer counts until the next one, so that it gets the whole time to recover.
      return await judge(.ready, of: state, running: plan)
    }
    state.nextQuestion = now + rules[state.component].readinessInterval
    let answer = await readiness(of: plan)
    guard !Task.isCancelled else { return }
    await rules[state.component].didAnswer(answer, state, on: self)
    guard state.process != nil else { return }
    await judge(answer, of: state, running: plan)
  }

  private func readiness(of plan: ComponentPlan) async -> RestartPolicy.Answer {
    guard let url = plan.readinessURL else {
      return rules[plan.component].isReadyWithoutPage(on: self) ? .ready : .unready
    }
    return await probe.ask(url, with: rules[plan.component].readinessCredentials)
  }

  private func judge(
    _ answer: RestartPolicy.Answer, of state: ComponentState, running plan: ComponentPlan
  ) async {
    let component = state.component
    let before = state.verdict
    state.verdict = state.policy.observe(answer, at: now)
    switch state.verdict {
    case .starting, .ready: break
    case .stable:
      if before != .stable { logger.info("\(component.rawValue) is ready") }
      state.failure = nil
      state.lastLogged = nil
      records.provenFlags[component] = plan.overrides
    case .late:
      let isReported = before == .late && state.failure != nil
      if isReported { return }
      let text = answer == .silence ? "it does not answer" : "it says that it is not ready"
      let problem = await logProblem(of: component, text)
      if await !rejectFlags(of: state, for: problem) { state.failure = problem }
    case .hung: await fail(state, "it did not answer for a minute")
    }
  }

  /// Logs a problem, and returns it with the end of the component's output.
  private func logProblem(of component: Component, _ text: String) async -> ComponentProblem {
    let fix = launcher.outputCommand(component)
    logger.warning("\(component.rawValue): \(text); see: \(fix)")
    let lines = await launcher.lastLines(component).map {
      rules[component].explained($0.replacing("\t", with: " "), on: self)
    }
    return ComponentProblem(text: text, fix: fix, lastLines: lines)
  }

  private func fail(_ state: ComponentState, _ text: String) async {
    let problem = await logProblem(of: state.component, text)
    await stop(state)
    state.restarts += 1
    if await rejectFlags(of: state, for: problem) { return }
    state.failure = problem
    state.policy.failed(at: now)
  }
}
