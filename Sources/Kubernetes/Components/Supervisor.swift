// Keeps a node's components running. One task does that in rounds: it checks the programs, and then
// compares each component with what should run. Commands only change what should run, between two
// rounds, and wait.
//
// A round treats all components alike. `Kinds/` has what is special about each.

import Basics
package import Logging
import Membership
package import NIOCore
import NodeKit
package import Platform

/// Runs the components of one node in one cluster.
package actor Supervisor {
  /// The pause between two rounds. It is short while a component starts or a command runs.
  private static let longPause = Duration.seconds(2)
  private static let shortPause = Duration.milliseconds(200)
  /// An agent that has run for this long is not in a crash loop.
  private static let steadyAfter = Duration.seconds(60)

  /// The node on which the components run.
  package nonisolated let node: ComponentNode
  /// Grows when the records have changed.
  package nonisolated let changes = VersionSignal()
  /// Grows when a round has found something ready for the probes, or no longer so.
  package nonisolated let readiness = VersionSignal()
  /// What keepers have found out for the components.
  package nonisolated let prerequisites: Prerequisites
  let host: any ComponentHost
  let launcher: any ComponentLauncher
  let probe: any ComponentProbe
  let clock: any ServiceClock
  let logger: Logger

  let rules = ComponentRuleSet()
  var states: [Component: ComponentState] = [:]
  var programs = ProgramChoice()
  var machine = MachineFacts()
  var records: ComponentRecords
  /// What the file has, or why it is not read yet. Until it is, no component starts or stops.
  private var savedRecords: Result<ComponentRecords, Failure>
  /// Why the running processes are not known. Until they are, no component starts or stops.
  private var takeoverFailure: Failure?
  /// The version of the settings in the records, and why none are known yet.
  var settingsVersion: [UInt64] = []
  var settingsProblem: String?
  /// Whether the stop in the records ends with this boot, and so is not saved.
  var isStoppedForShutdown = false

  /// The number of finished rounds.
  private(set) var rounds = 0
  private(set) var isInRound = false
  /// Whether a command runs.
  var isChanging = false
  /// The components that go on while `muster stop` waits for the pods. Unless it is empty, the pods
  /// keep their network and its rules, too.
  var lingering: Set<Component> = [] {
    didSet { changes.raise() }
  }
  private var readyTargets: [Bool] = []
  private var began = Instant.zero
  private var task: Task<Void, Never>?

  var now: Instant { clock.now }
  /// The time since the rounds began.
  var uptime: Duration { now - began }
  /// Whether the rounds have begun, and have not been ended.
  var isRunning: Bool { task?.isCancelled == false }

  /// Creates a supervisor of real processes. It does nothing before `begin`.
  /// - Parameter directory: the directory of programs that the agent's option names.
  package init(
    _ node: ComponentNode, directory: String, prerequisites: Prerequisites, host: any ComponentHost,
    group: any EventLoopGroup, logger: Logger
  ) {
    self.init(
      node, directory: directory, prerequisites: prerequisites, host: host,
      launcher: SystemLauncher(node.directory), probe: SystemProbe(node.directory, group: group),
      clock: SystemClock(), logger: logger)
  }

  init(
    _ node: ComponentNode, directory: String, prerequisites: Prerequisites, host: any ComponentHost,
    launcher: any ComponentLauncher, probe: any ComponentProbe, clock: any ServiceClock,
    logger: Logger
  ) {
    self.node = node
    self.prerequisites = prerequisites
    self.host = host
    self.launcher = launcher
    self.probe = probe
    self.clock = clock
    self.logger = logger
    var stored = ComponentRecords()
    do {
      stored = try ComponentRecords.load(node.directory)
      savedRecords = .success(stored)
    } catch {
      savedRecords = .failure(error)
    }
    stored.enter(scope: node.scope)
    stored.follow(option: directory)
    records = stored
  }

  /// Takes over the components that run, and begins the rounds.
  package func begin() {
    resetStates()
    takeOverProcesses()
    began = now
    saveRecordsIfPossible()
    task = Task { await runRounds() }
  }

  private func takeOverProcesses() {
    do {
      for process in try launcher.running() {
        states[process.component]?.process = process
        states[process.component]?.policy.started(at: now)
      }
    } catch {
      let failure = Failure("it is not known which components run: \(error)")
      takeoverFailure = failure
      return suspend(because: failure)
    }
    takeoverFailure = nil
    programs.problem = nil
    noteStart()
  }

  /// Throws why the processes are not taken over yet.
  func requireProcesses() throws { if let takeoverFailure { throw takeoverFailure } }

  /// Reports why the rounds start and stop nothing.
  private func suspend(because failure: Failure) {
    let text = escapedForDisplay("\(failure)")
    if text != programs.problem?.text { logger.error("Kubernetes is not supervised: \(text)") }
    programs.problem = (text, now)
  }

  private func noteStart() {
    for state in states.values { rules[state.component].roundsWillBegin(state, on: self) }
    records.unsteadyStarts = (records.unsteadyStarts ?? 0) + 1
  }

  /// Ends the rounds. The components go on.
  package func end() async {
    task?.cancel()
    await task?.value
    do { try await probe.close() } catch {
      logger.debug("the connections to the components are not closed: \(error)")
    }
    records.unsteadyStarts = nil
    for component in Component.allCases { rules[component].roundsDidEnd(on: self) }
    saveRecordsIfPossible()
  }

  /// Ends the pause between two rounds. Has no effect during a round.
  func wake() { prerequisites.wakeups.raise() }

  private func runRounds() async {
    while !Task.isCancelled {
      isInRound = true
      await round()
      let targets = await probeTargets?.readyTargets ?? []
      if exchange(&readyTargets, with: targets) != targets { readiness.raise() }
      isInRound = false
      rounds += 1
      let awaitsPrograms = programs.main?.awaited.isEmpty == false
      let isCalm = !isChanging && !awaitsPrograms && !states.values.contains(where: \.isStarting)
      let pause = isCalm ? Self.longPause : Self.shortPause
      await clock.tick(every: pause, orAt: [(prerequisites.wakeups, prerequisites.wakeups.version)])
    }
  }

  private func round() async {
    if takeoverFailure != nil { takeOverProcesses() }
    guard takeoverFailure == nil, readMissingRecords() else { return }
    defer { saveRecordsIfPossible() }
    if uptime >= Self.steadyAfter { records.unsteadyStarts = nil }
    guard !records.isStopped else {
      let processes = states.values.compactMap(\.process)
      let spared = processes.filter { lingering.contains($0.component) }
      await launcher.stopAll(
        processes.filter { !lingering.contains($0.component) }, hasDatastore: true)
      resetStates()
      for process in spared { states[process.component]?.process = process }
      return
    }
    await checkPrograms()
    for component in Component.allCases where !Task.isCancelled { await supervise(component) }
    await acceptProvenRelease()
  }

  private func resetStates() {
    for component in Component.allCases {
      states[component] = ComponentState(component)
      rules[component].reset()
    }
  }

  // MARK: Records

  /// Throws why the records are not read yet.
  func requireRecords() throws { _ = try savedRecords.get() }

  /// Reads the records if that has failed so far.
  /// - Returns: whether they are known.
  private func readMissingRecords() -> Bool {
    guard case .failure = savedRecords else { return true }
    let option = records.option ?? ""
    do {
      try Self.forgetEarlierScope(in: node.directory, keeping: node, logger: logger)
      records = try ComponentRecords.load(node.directory)
    } catch {
      suspend(because: error)
      savedRecords = .failure(error)
      return false
    }
    savedRecords = .success(records)
    programs.problem = nil
    records.enter(scope: node.scope)
    records.follow(option: option)
    noteStart()
    return true
  }

  func saveRecords() throws {
    guard try records != savedRecords.get() else { return }
    var lasting = records
    if isStoppedForShutdown { lasting.isStopped = false }
    try lasting.save(node.directory)
    savedRecords = .success(records)
    changes.raise()
    // The link follows an upgrade. The records come first, so that no crash undoes that.
    if node.hasManagedPrograms, let directory = records.folder, directory != records.option,
      FileSystem.parent(of: directory) == records.option.map(FileSystem.parent)
    {
      try node.directory.usePrograms(directory)
      records.option = directory
      try saveRecords()
    }
  }

  /// On a full disk the components go on, and a later round saves the records.
  private func saveRecordsIfPossible() {
    do { try saveRecords() } catch {
      logger.debug("the records of the components are not saved: \(error)")
    }
  }
}
