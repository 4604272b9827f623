package import Logging
package import NodeKit
import Platform
import Synchronization

/// Carries out changes, and is the only writer of node.json.
package final class ChangeRunner: Sendable {
  private let current: Mutex<NodeFile>
  let logger: Logger

  /// - Parameter file: node.json; for a node that has none yet, the one that it gets.
  package init(_ file: NodeFile, logger: Logger = Logger(label: "muster")) {
    current = Mutex(file)
    self.logger = logger
  }

  package var file: NodeFile { current.withLock { $0 } }

  /// Takes the steps of a change. `ChangePlan` says what follows from a failure.
  /// - Parameters:
  ///   - host: nil if no agent runs.
  ///   - afterStep: lets a test end the run as a crash would, by returning false.
  /// - Returns: the directory in `archive/` with the old log; nil if there was nothing to keep.
  @discardableResult
  package func run(
    _ change: NodeChange, _ settings: AgentSettings, on host: (any RoleHost)? = nil,
    report: @escaping ProgressHandler = { _ in }, afterStep: () -> Bool = { true }
  ) async throws -> String? {
    let plan = change.plan(for: file, settings)
    var run = ChangeRun(
      change: change, runner: self, settings: settings, host: host, report: report)
    var refusal: (any Error)?
    do {
      for step in plan.preparation {
        try await run.take(step)
        guard afterStep() else { return nil }
      }
    } catch {
      refusal = error
    }
    do {
      for step in refusal == nil ? plan.steps : plan.undo {
        try await run.take(step)
        guard afterStep() else { return nil }
      }
    } catch {
      if !plan.hasIntent { host?.end(.cannot(plan.purpose, error)) }
      throw refusal ?? error
    }
    if let refusal { throw refusal }
    return run.archivedLog
  }

  /// Edits node.json and writes it to a directory, with no other edit between the two.
  /// - Parameter isOptional: keeps the edit in memory even if it cannot be written.
  func commit(
    into path: String, _ directory: DataDirectory, isOptional: Bool,
    _ edit: (NodeFile) throws -> NodeFile
  ) throws {
    try current.withLock { file in
      let new = try edit(file)
      if isOptional {
        guard exchange(&file, with: new) != new else { return }
      }
      try directory.write(try JSON.encode(new), to: path + "/node.json")
      file = new
    }
  }
}
