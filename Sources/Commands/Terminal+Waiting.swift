// What a command says on a terminal while it has nothing else to say.

import Dispatch
import Glibc
import Synchronization

/// A command that waits for the user or for events, so that its silence means nothing.
protocol WaitsSilently: Sendable {
  /// Whether it does so with the options that it was given.
  var waitsSilently: Bool { get }
}

extension Terminal {
  private static let hasWritten = Atomic(false)

  /// Notes that the command has printed something, or leaves the terminal to another program.
  static func noteOutput() { hasWritten.store(true, ordering: .relaxed) }

  /// Says that the command is at work if it has printed nothing after nearly two seconds.
  static func breakLongSilence() {
    guard isatty(STDERR_FILENO) == 1 else { return }
    // Not a task, since a search of the log may occupy all their threads.
    DispatchQueue.global().asyncAfter(deadline: .now() + .milliseconds(1900)) {
      if !hasWritten.load(ordering: .relaxed) { note("still working") }
    }
  }

  /// Runs a step that prints nothing. On a terminal, says what the command waits for if the step
  /// takes long.
  static func waiting<Result>(for subject: String, _ step: () async throws -> Result) async rethrows
    -> Result
  {
    let notice = Task {
      try await Task.sleep(for: .milliseconds(1500))
      if isatty(STDERR_FILENO) == 1 { note("waiting for \(subject)") }
    }
    defer { notice.cancel() }
    return try await step()
  }
}
