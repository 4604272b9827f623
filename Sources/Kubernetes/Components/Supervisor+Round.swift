// One round for one component: look at its process, decide what should run, and start that.

import Logging
import Membership
import NodeFiles
import Platform
import Proxy

extension Supervisor {
  /// The time after which certificates and configuration are looked at again.
  private static let checkInterval = Duration.seconds(60)

  func supervise(_ component: Component) async {
    guard let state = states[component] else { return }
    if component == .apiserver, await holdAPIServer(state) { return }
    await observe(component, state)
    if component == .kubelet { checkRegistration(state) }
    if component == .kubelet, state.process != nil { notePods() }
    if component == .proxy { await checkContact(state) }
    // What runs goes on while the programs are unusable.
    guard let programs = programs(of: component), folderProblem == nil, !awaitsSettings else {
      return
    }
    guard runs(component) else { return await stop(state) }
    if component == .dns, awaitsPodAddress { return }
    if component == .kubelet, state.process != nil { comeback = .allowed }
    if component == .kubelet, awaitsComeback { return }
    // The kubelet would end at once.
    if component == .kubelet, runs(.containerd), state.process == nil,
      !node.directory.exists(OwnRuntime.socket)
    {
      return
    }
    guard state.process != nil || now >= state.policy.nextStart else { return }
    do {
      if state.process == nil || state.mustRestart || now >= state.nextCheck {
        try await prepare(component, state, programs)
      }
      guard state.isOutdated, await isDue(component, state), let plan = state.plan,
        let inputs = state.inputs, !Task.isCancelled
      else { return }
      await stop(state)
      try requireFreePorts(plan)
      if component == .containerd { try OwnRuntime.claim(for: node.directory) }
      let release = Component.companions.contains(component) ? "" : " \(programs.release)"
      logger.info("starting \(component.rawValue)\(release)")
      state.policy.started(at: now)
      state.process = try await launcher.start(
        plan, program: "\(programs.path)/\(component.rawValue)", inputs: inputs)
      if state.process == nil { await fail(component, state, "it ended at once") }
    } catch {
      guard !Task.isCancelled else { return }
      let problem =
        error as? ComponentProblem ?? ComponentProblem(text: escapedForDisplay("\(error)"))
      if problem != state.lastLogged { logger.error("\(component.rawValue): \(problem.text)") }
      (state.obstacle, state.lastLogged, state.mustRestart) = (problem, problem, false)
      // The operator's flags are its cause only if they name another port or runtime.
      let proven = plan(of: component, with: records.provenFlags[component] ?? [:])
      guard error is ComponentProblem, let plan = state.plan,
        plan.listeners != proven.listeners || plan.runtime != proven.runtime
      else { return }
      if await reject(component, state, problem) { state.obstacle = nil }
    }
  }

  /// Returns whether the others let a component start. One that runs is replaced only once the
  /// API server has proven itself, so a bad release stops nothing else.
  private func isDue(_ component: Component, _ state: ComponentState) async -> Bool {
    if component == .containerd { return true }
    if component == .dns, await !mayStartDNS(state) { return false }
    // kube-proxy needs the Node that the kubelet registers.
    if component == .proxy, state.process == nil, states[.kubelet]?.process == nil { return false }
    guard component != .apiserver, node.role == .controlPlane, let server = states[.apiserver]
    else { return true }
    if state.process != nil, !state.mustRestart { return server.isSettled }
    // If it fails, the proxy leads to other API servers.
    return server.isReady || server.isHeld || server.failure != nil || server.obstacle != nil
  }

  func stop(_ state: ComponentState, isOrderly: Bool = true) async {
    await state.process?.stop(isOrderly: isOrderly)
    (state.isOrphan, state.mayBeRegistered) = (false, false)
    (state.process, state.verdict, state.mustRestart) = (nil, .starting, false)
  }

  // MARK: The process

  private func observe(_ component: Component, _ state: ComponentState) async {
    guard let process = state.process else { return }
    if let ending = process.ending() {
      // The end of an outdated process says nothing about the program and flags that should run.
      return await state.isOutdated ? stop(state) : fail(component, state, "it \(ending)")
    }
    launcher.rotateLog(component)
    // The plan says where it answers.
    guard let plan = state.plan, process.inputs == state.inputs else { return }
    let answer = await ask(plan.readinessURL, with: state.credentials)
    guard !Task.isCancelled else { return }
    if component == .apiserver { await restartIfOrphaned(state, answer) }
    guard state.process != nil else { return }
    let before = state.verdict
    state.verdict = state.policy.observe(answer, at: now)
    switch state.verdict {
    case .starting, .ready: break
    case .stable:
      if before != .stable { logger.info("\(component.rawValue) is ready") }
      (state.failure, state.lastLogged) = (nil, nil)
      records.provenFlags[component] = plan.overrides
    case .late:
      guard before != .late || state.failure == nil else { return }
      let text = answer == .silence ? "it does not answer" : "it says that it is not ready"
      let problem = await problem(component, text)
      if await !reject(component, state, problem) { state.failure = problem }
    case .hung: await fail(component, state, "it did not answer for a minute")
    }
  }

  private func problem(_ component: Component, _ text: String) async -> ComponentProblem {
    let fix = launcher.outputCommand(component)
    logger.warning("\(component.rawValue): \(text); see: \(fix)")
    return ComponentProblem(text: text, fix: fix, lastLines: await launcher.lastLines(component))
  }

  private func fail(_ component: Component, _ state: ComponentState, _ text: String) async {
    let problem = await problem(component, text)
    await stop(state)
    state.restarts += 1
    guard await !reject(component, state, problem) else { return }
    state.failure = problem
    state.policy.failed(at: now)
  }

  // MARK: What should run

  private func plan(of component: Component, with overrides: ComponentFlags) -> ComponentPlan {
    ComponentPlan(
      component, on: node, settings: records.settings?[component] ?? [:], overrides: overrides,
      minor: programs(of: component)?.release.minor ?? .max, machine: machine)
  }

  private func prepare(
    _ component: Component, _ state: ComponentState, _ programs: ProgramFolder
  ) async throws {
    state.nextCheck = now + Self.checkInterval
    if let problem = node.addressProblem { throw Failure(problem) }
    await surveyMachine(for: component)
    if state.overrides == nil || state.process == nil {
      state.overrides = try operatorFlags(component, state)
    }
    let plan = plan(of: component, with: state.overrides ?? [:])
    let files = ComponentFiles(
      plan: plan, server: try await server(programs.release), now: .now,
      fetch: { [host] in try await host.certificate($0, addresses: plan.nodeAddresses) })
    let digest = try await files.update()
    let inputs = "\(programs.release),\(percentEncoded(programs.path)),\(digest)"
    if component == .apiserver, inputs != state.inputs {
      state.credentials = node.directory.readinessCredentials()
    }
    // The next process is judged afresh: the change may be the cure.
    if inputs != state.inputs { state.failure = nil }
    (state.plan, state.inputs) = (plan, inputs)
    // The settings may have changed meanwhile.
    if plan.settings != records.settings?[component] ?? [:] { state.nextCheck = .zero }
    if let runtime = plan.runtime, state.isOutdated, !node.directory.exists(runtime) {
      (state.inputs, state.nextCheck) = (nil, .zero)
      throw ComponentProblem(
        text: "there is no container runtime at \(escapedForDisplay(runtime))",
        fix: "apt-get install containerd")
    }
    state.obstacle = nil
  }

  /// Returns the API server that components call.
  private func server(_ release: KubernetesRelease) async throws -> String {
    if node.role == .worker {
      guard let proxy = node.proxy else {
        throw Failure("a worker reaches the API servers through its proxy; remove --no-proxy")
      }
      return "\(proxy)"
    }
    // A component must not be newer than an API server that it calls.
    guard let proxy = node.proxy, await !host.hasAPIServer(before: release) else {
      return node.apiserver?.description ?? ""
    }
    return "\(proxy)"
  }

  /// Refuses a start at a port that is taken, whose holder would answer in the component's place.
  private func requireFreePorts(_ plan: ComponentPlan) throws {
    for address in plan.listeners {
      guard let holder = PortHolder.find(host: "\(address.host)", port: Int(address.port)) else {
        continue
      }
      throw ComponentProblem(
        text: "port \(address.port) is in use by \(escapedForDisplay(holder))",
        fix: "stop that program; muster then starts \(plan.component.rawValue)")
    }
  }

  // MARK: The operator's flags

  /// Reads the operator's flags. Returns the last proven ones if they are known not to work.
  private func operatorFlags(
    _ component: Component, _ state: ComponentState
  ) throws -> ComponentFlags {
    let path = "\(node.directory.path)/args/\(component.rawValue)"
    var problem = ComponentProblem(
      text: "", fix: "correct the file, then: muster kubernetes restart \(component.rawValue)")
    do throws(Failure) {
      let flags = try node.directory.ownFlags(of: component)
      if let why = plan(of: component, with: flags).refusal { throw Failure("\(path): \(why)") }
      guard let rejection = records.rejections[component], rejection.flags == flags else {
        (records.rejections[component], state.flagsProblem) = (nil, nil)
        return flags
      }
      problem.text = "with those in \(path), \(rejection.reason)"
      problem.lastLines = rejection.lastLines
    } catch {
      problem.text = error.message
    }
    // Without the operator's flags, an API server might store secrets unencrypted.
    guard let proven = records.provenFlags[component] else { throw problem }
    problem.text = "it keeps its earlier flags; " + problem.text
    state.flagsProblem = problem
    return proven
  }

  /// Blames new flags for a problem, if there are proven ones to go back to.
  /// - Returns: whether it did.
  private func reject(
    _ component: Component, _ state: ComponentState, _ problem: ComponentProblem
  ) async -> Bool {
    // Without a majority, components fail whatever their flags are.
    guard let flags = state.overrides, let proven = records.provenFlags[component], flags != proven,
      await host.isAvailable()
    else { return false }
    logger.warning("\(component.rawValue) goes back to its earlier flags")
    records.rejections[component] = .init(
      flags: flags, reason: problem.text, lastLines: problem.lastLines)
    (state.overrides, state.inputs, state.nextCheck) = (nil, nil, .zero)
    return true
  }
}
