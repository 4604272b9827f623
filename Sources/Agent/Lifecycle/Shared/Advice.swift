import Basics
import Membership
import NodeKit

/// Returns a message with the advice to repeat the command, unless it has a next step of its own.
func advisingRepetition(_ message: String) -> String {
  guard !message.contains("\nnext: ") else { return message }
  return message + "\nnext: remove that cause or wait, and repeat the command"
}

/// Runs an act. Its own messages say what to type next. A failure of the machine or of a connection
/// does not, and gets that advice here.
func addingAdvice<Value>(to act: () async throws -> Value) async throws -> Value {
  do {
    return try await act()
  } catch  where !(error is APIError || error is Refusal || error is CancellationError) {
    var described = APIError(describing: error)
    guard described.exitCode == .failed || described.exitCode.mayPass else { throw error }
    described.error = advisingRepetition(described.error)
    throw described
  }
}

extension APIError {
  /// Creates an error that has no code of its own.
  init(_ message: String, _ exitCode: ExitStatus = .failed) {
    self.init(message, code: .failed, exitCode)
  }

  static let agentIsStarting = APIError("the agent is starting; try again", .timedOut)
}

extension ProgressLine {
  static func warning(_ text: String) -> ProgressLine { ProgressLine(progress: "warning: \(text)") }
}
