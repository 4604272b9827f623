import Basics
import Fakes
import Logging
import Membership
import Testing

@testable import Kubernetes
@testable import NodeKit
@testable import Platform

let quietLogger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

extension ComponentNode {
  /// Returns a control-plane node whose directory does not exist yet.
  static func temporary() -> ComponentNode {
    ComponentNode(
      directory: DataDirectory("/tmp/muster-components-\(Random.number())"), id: NodeID(7),
      name: "n1", role: .controlPlane, address: .ipv4(0x0a00_0001), listen: .ipv4(0x0a00_0001),
      scope: "c/7/control-plane")
  }
}

extension FakeClock {
  /// Returns a clock of a machine that has run for a while. Its wall time fits a new CA.
  static func forComponents() -> FakeClock {
    FakeClock(now: Instant.zero + .seconds(1000), wall: .now, isWallStopped: true)
  }
}

/// A supervisor with real files, and with a fake clock, machine and cluster.
final class SupervisorBench {
  let clock = FakeClock.forComponents()
  let cluster = FakeCluster()
  let prerequisites = Prerequisites()
  let machine: FakeLauncher
  var node = ComponentNode.temporary()
  private(set) var supervisor: Supervisor!

  private init() { machine = FakeLauncher(clock: clock) }

  /// Runs a test, and then ends its supervisor and deletes its files.
  static func run(_ test: (SupervisorBench) async throws -> Void) async throws {
    let bench = SupervisorBench()
    let directory = bench.node.directory
    _ = try KubernetesFiles(directory).ca()
    do { try await test(bench) } catch { Issue.record(error) }
    await bench.supervisor?.end()
    try directory.removeTree(directory.path)
  }

  /// Returns a directory with all programs of a release.
  func programDirectory(_ release: String) throws -> String {
    for component in Component.allCases {
      let path = "\(node.directory.path)/\(release)/\(component.rawValue)"
      if !node.directory.exists(path) { try node.directory.write(Array(release.utf8), to: path) }
    }
    return "\(node.directory.path)/\(release)"
  }

  func writeFlags(_ text: String, of component: Component) throws {
    let path = "\(node.directory.path)/args/\(component.rawValue)"
    try node.directory.write(Array(text.utf8), to: path)
  }

  /// Starts a supervisor, as a new agent does, and waits for a round.
  /// - Parameter settings: those of every component; nil if they do not arrive.
  func begin(_ settings: [String: String]? = [:], release: String = "1.34.0") async throws {
    try await begin(settings, directory: programDirectory(release))
  }

  /// Starts the supervisor with the programs of a directory as they are.
  func begin(_ settings: [String: String]? = [:], directory: String) async throws {
    supervisor = Supervisor(
      node, directory: directory, prerequisites: prerequisites, host: cluster,
      launcher: machine,
      probe: machine, clock: clock, logger: quietLogger)
    // The supervisor's rounds are one more task. It keeps its timer for a moment after a wakeup,
    // so the timers are counted twice.
    clock.isIdle.replace(by: { [wakeups = prerequisites.wakeups] in
      $0.allSleep(and: 1) && wakeups.hasWaiters && $0.allSleep(and: 1)
    })
    if let settings { try await adopt(settings) }
    await supervisor.begin()
    try await clock.pass(seconds: 0)
  }

  /// Starts a supervisor, waits until all components run stably, and forgets the events so far.
  func beginSettled(_ settings: [String: String] = [:]) async throws {
    try await begin(settings)
    try await change(.start)
    _ = machine.takeEvents()
  }

  func adopt(_ values: [String: String]) async throws {
    var settings = NodeSettings()
    settings.isRecorded = true
    for component in Component.allCases { settings.components[component] = values }
    try await supervisor.adopt(settings)
  }

  /// Lets time pass until a command has ended.
  func perform<Value: Sendable>(_ command: @escaping @Sendable (Supervisor) async throws -> Value)
    async throws -> Value
  {
    let supervisor: Supervisor = supervisor
    let task = clock.start { try await command(supervisor) }
    try await clock.pass { clock.hasNoTasks }
    return try await task.value
  }

  func change(_ change: ComponentsChange) async throws {
    try await perform { try await $0.change(change) { _ in } }
  }

  func take(
    _ task: RolloutPlan.Purpose, of component: Component, directory: String = "",
    isDrained: Bool = false
  ) async throws -> StepOutcome {
    let turn = NodeSettings.RolloutStep(
      rollout: 1, index: 1, task: task, component: component, folder: directory)
    return try await perform { try await $0.take(turn, isDrained: isDrained) }
  }

  func row(_ component: Component) async -> ComponentsAnswer.Row? {
    await supervisor.answer.components.first { $0.name == component.rawValue }
  }
}

/// Returns the words with which a command fails.
func failure(of command: () async throws -> Void) async -> String {
  do { try await command() } catch { return "\(error)" }
  return "it did not fail"
}
