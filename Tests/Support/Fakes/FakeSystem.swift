package import Platform

/// The programs and disks that a test plugs into a `FakeMachine`.
package protocol FakeSystem: Sendable {
  func run(_ words: [String], _ options: ProgramOptions, on machine: FakeMachine) async
    -> ProgramOutput
  /// Returns whether a run changes nothing.
  func onlyReads(_ words: [String], _ options: ProgramOptions, on machine: FakeMachine) -> Bool
  /// Takes the place of `run` if the test lets a program fail or hang.
  func abort(_ words: [String], on machine: FakeMachine)
  func isInstalled(_ program: String, on machine: FakeMachine) -> Bool
  /// Returns whether calls on a path may block. They get a thread of their own, and the path as
  /// it is.
  func blocks(at path: String) -> Bool
  func space(at path: String, on machine: FakeMachine) throws -> DiskSpace
}

extension FakeMachine {
  /// Creates a machine with the real files and disks, whose programs a test answers.
  /// - Parameter missing: the programs that are not installed.
  package convenience init(
    missing: Set<String> = [], devices: [String] = [],
    answer: @escaping @Sendable ([String], ProgramOptions) async -> ProgramOutput
  ) {
    self.init(ScriptedSystem(missing: missing, answer: answer), hasOwnFiles: false)
    for name in devices { facts.withLock { $0["device \(name)"] = "" } }
  }
}

private struct ScriptedSystem: FakeSystem {
  let missing: Set<String>
  let answer: @Sendable ([String], ProgramOptions) async -> ProgramOutput

  func run(_ words: [String], _ options: ProgramOptions, on machine: FakeMachine) async
    -> ProgramOutput
  {
    await answer(words, options)
  }

  func onlyReads(_ words: [String], _ options: ProgramOptions, on machine: FakeMachine) -> Bool {
    false
  }
  func abort(_ words: [String], on machine: FakeMachine) {}
  func isInstalled(_ program: String, on machine: FakeMachine) -> Bool {
    !missing.contains(program)
  }
  func blocks(at path: String) -> Bool { true }
  func space(at path: String, on machine: FakeMachine) throws -> DiskSpace {
    try SystemAccess().space(at: path)
  }
}
