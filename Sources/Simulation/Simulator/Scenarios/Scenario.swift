// Scripted scenarios: bugs of other Raft implementations, replayed here.
//
// Random seeds find new bugs; scenarios make sure that known ones stay out. Each has a fixed
// schedule of delayed messages, slow disks and power failures. Its summary says what happens and
// what is expected, and it fails with the invariant that is broken. The numbers are those of the
// project's list of known consensus bugs. The ten with numbers from 3.8.1 on are bugs that no
// recorded test data of other implementations catches.

/// One scripted scenario.
package struct Scenario: Sendable {
  /// The number and a short name, for example `01-figure-8`.
  package let name: String
  /// What happens and what is expected.
  package let summary: String
  private let body: @Sendable (@escaping (String) -> Void) throws -> Void

  /// - Parameter body: Runs the scenario, passes each line of the trace to its argument, and throws
  ///   the violation.
  init(
    _ name: String, _ summary: String,
    run body: @escaping @Sendable (@escaping (String) -> Void) throws -> Void
  ) {
    self.name = name
    self.summary = summary
    self.body = body
  }

  /// Creates a scenario for bare Raft cores, scripted message by message.
  static func withCores(
    _ name: String, _ summary: String, _ body: @escaping @Sendable (CoreCluster) throws -> Void
  ) -> Scenario {
    Scenario(name, summary) { trace in try body(CoreCluster(trace)) }
  }

  /// Creates a scenario for a world with `size` control-plane nodes and no random faults. The world
  /// must settle afterwards.
  static func withReplicas(
    _ name: String, _ summary: String, size: Int = 3, seed: UInt64 = 1,
    _ body: @escaping @Sendable (ScriptedWorld, World) throws -> Void
  ) -> Scenario {
    Scenario(name, summary) { trace in
      let script = try ScriptedWorld(seed: seed, size: size, trace: trace)
      try body(script, script.world)
      try script.healAndSettle()
    }
  }

  /// Runs the scenario.
  /// - Parameter trace: Receives each line of the trace.
  /// - Returns: The violation; nil if there was none.
  package func run(trace: @escaping (String) -> Void = { _ in }) -> Violation? {
    do {
      try body(trace)
      return nil
    } catch {
      return error as? Violation ?? Violation(.expectation, "\(error)")
    }
  }

  /// All scenarios, by topic.
  package static let all: [Scenario] =
    ElectionScenarios.all + CommitScenarios.all + MembershipScenarios.all + StorageScenarios.all
    + DiskScenarios.all + RestoredScenarios.all + ClientScenarios.all + UnrecordedScenarios.all
}
