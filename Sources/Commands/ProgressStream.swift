// Follows a change that the agent makes to this node: its progress, its output, and how it ended.

import Basics
import Membership
import NodeKit
import Platform

enum ProgressStream {
  /// Requests the change and prints its progress until it ends.
  /// - Parameters:
  ///   - timeout: how long the agent may take.
  ///   - lost: the message if the agent ends before it reports how the change ended.
  ///   - interrupted: the message if this command is ended (Ctrl-C, SIGTERM, a closed terminal)
  ///     while the agent goes on; the exit code is 7 too.
  ///   - unchanged: gets the requested state, if the agent says that it held before.
  /// - Throws: `APIError` as the agent reports it; `Failure` with exit code 7 if the agent ends
  ///   first.
  static func follow(
    _ route: Route<some Any, ProgressLine>, of client: LocalClient, timeout: Duration,
    lost: String, interrupted: String, progress: (String) -> Void = Terminal.note,
    output: (String) -> Void = Terminal.out, unchanged: (String) -> Void = Terminal.noteUnchanged
  ) async throws {
    let interruption = await InterruptSignals()
    let interruptionTask = Task {
      guard await interruption.waitForSignal() else { return }
      Terminal.exit(with: Failure("interrupted: \(interrupted)", .timedOut), warns: false)
    }
    let waitingNotice = client.startDelayReport()
    defer {
      interruptionTask.cancel()
      waitingNotice.cancel()
    }
    var hasStarted = false
    var end: ProgressLine?
    var held: String?
    do {
      try await client.stream(route, timeout: timeout + .seconds(30)) { bytes in
        let line = try JSON.decode(ProgressLine.self, bytes)
        hasStarted = true
        if let text = line.progress { progress(text) }
        if let text = line.output { output(text.hasSuffix("\n") ? text : text + "\n") }
        held = line.unchanged ?? held
        if line.done == true || line.failed != nil { end = line }
      }
    } catch let error as NotRunning {
      guard hasStarted else { throw error }
    }
    if let failed = end?.failed { throw failed }
    guard end?.done == true else { throw Failure("timed out: \(lost)", .timedOut) }
    if let held { unchanged(held) }
  }
}
