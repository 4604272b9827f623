import Platform

/// A machine with real files, whose programs a test answers.
struct ScriptedMachine: MachineAccess {
  /// The programs that are not installed.
  var missing: Set<String> = []
  var devices: Set<String> = []
  let answer: @Sendable ([String], ProgramOptions) async -> ProgramOutput

  /// Runs a test on this machine.
  func use<Value>(_ body: () async throws -> Value) async rethrows -> Value {
    try await LocalMachine.$access.withValue(self, operation: body)
  }

  func run(_ words: [String], _ options: ProgramOptions) async -> ProgramOutput {
    await answer(words, options)
  }

  func perform<Value: Sendable>(
    _ call: PathCall, _ body: @escaping @Sendable (String) throws -> Value
  ) async throws -> Value {
    try await SystemAccess().perform(call, body)
  }

  func find(_ program: String) -> String? { missing.contains(program) ? nil : program }
  func device(_ name: String) -> UInt32? { devices.contains(name) ? 1 : nil }
  func space(at path: String) throws -> DiskSpace { try SystemAccess().space(at: path) }
}
