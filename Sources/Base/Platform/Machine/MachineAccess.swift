import Basics

/// What carries out the calls of `LocalMachine`: the operating system, or a fake.
package protocol MachineAccess: Sendable {
  /// Runs a program until it ends, its time is up, or the task is cancelled.
  func run(_ words: [String], _ options: ProgramOptions) async -> ProgramOutput
  /// Runs `body` with the call's path, and throws if it is late.
  func perform<Value: Sendable>(
    _ call: PathCall, _ body: @escaping @Sendable (String) throws -> Value
  ) async throws -> Value
  /// Returns the path of a standard program; nil if it is not installed.
  func find(_ program: String) -> String?
  /// Returns the index of a network device; nil if there is none.
  func device(_ name: String) throws -> UInt32?
  /// Returns the space of the disk with a path.
  func space(at path: String) throws -> DiskSpace
}

/// Some system calls on one path.
package struct PathCall: Sendable {
  package let path: String
  /// Whether they write.
  package let isChange: Bool
  package let limit: Duration

  /// The error once the limit has passed.
  package var timeout: Failure {
    Failure(
      "\(escapedForDisplay(path)) gives no answer in time. Check its disk or server. "
        + "After a new mount, restart the agent",
      .unreachable)
  }
}
