import Glibc

/// The real machine.
package struct SystemAccess: MachineAccess {
  /// How long a caller still waits for a thread that should have ended.
  private static let lastWait = Duration.seconds(2)
  /// The calls whose threads have not returned.
  private static let running = Shared<[UInt64: (path: String, deadline: Deadline)]>([:])

  package init() {}

  package func run(_ words: [String], _ options: ProgramOptions) async -> ProgramOutput {
    let isAbandoned = Shared(false)
    let run = ProgramRun(words: words, options: options, isAbandoned: isAbandoned)
    guard let thread = OwnThread({ run.finish() }) else { return ProgramOutput(.unstarted(EAGAIN)) }
    if let output = await thread.result(within: options.limit) { return output }
    let isCancelled = Task.isCancelled
    isAbandoned.replace(by: isCancelled)
    // A child that waits for a disk dies only once the disk answers. Its thread reaps it then.
    let late = await uncancelled { await thread.result(within: options.grace + Self.lastWait) }
    return late ?? ProgramOutput(isCancelled ? .stopped : .timedOut)
  }

  package func perform<Value: Sendable>(
    _ call: PathCall, _ body: @escaping @Sendable (String) throws -> Value
  ) async throws -> Value {
    // A path that hangs must not collect a thread for each retry.
    let hangs = Self.running.value.values.contains { $0.path == call.path && $0.deadline.hasPassed }
    if hangs { throw call.timeout }
    let deadline = Deadline(after: call.limit)
    let thread = OwnThread { () -> Result<Value, any Error> in
      let id = Random.number()
      Self.running.withLock { $0[id] = (call.path, deadline) }
      defer { Self.running.withLock { $0[id] = nil } }
      return Result { try body(call.path) }
    }
    guard let thread else { throw Failure("cannot start a thread for \(call.path)") }
    if let result = await thread.result(within: call.limit) { return try result.get() }
    guard Task.isCancelled else { throw call.timeout }
    let late = await uncancelled { await thread.result(within: Self.lastWait) }
    guard let late else { throw CancellationError() }
    return try late.get()
  }

  package func find(_ program: String) -> String? {
    let directories = ChildProcess.searchPath.trimmingPrefix("PATH=").split(separator: ":")
    return directories.map { "\($0)/\(program)" }.first { access($0, X_OK) == 0 }
  }

  package func space(at path: String) throws -> DiskSpace {
    guard let space = DiskSpace(at: path) else { throw Failure.system("measure", path) }
    return space
  }

  package func device(_ name: String) throws -> UInt32? {
    let index = if_nametoindex(name)
    guard index != 0 || errno == ENODEV else { throw Failure.system("look for the device", name) }
    return index == 0 ? nil : index
  }
}
