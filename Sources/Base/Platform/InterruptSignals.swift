import UnixSignals

/// Ctrl-C, SIGTERM and a closed terminal while a command waits for its agent. They end the
/// command, which can first say what continues, but not the agent's work.
package struct InterruptSignals: Sendable {
  private let signals: UnixSignalsSequence

  /// Starts to intercept the signals, which then do not end the process by themselves.
  package init() async {
    signals = await UnixSignalsSequence(trapping: .sigint, .sigterm, .sighup)
  }

  /// Waits for the first signal.
  /// - Returns: false if the task was cancelled instead.
  package func waitForSignal() async -> Bool {
    for await _ in signals { return true }
    return false
  }
}
