// Failures outside the program, with a message and an exit code.

package import Basics
import Glibc

/// A failure of the environment. The message says what failed, why and what to do next.
package struct Failure: Error, Sendable, CustomStringConvertible {
  package var message: String
  package var exitCode: ExitStatus

  package init(_ message: String, _ exitCode: ExitStatus = .failed) {
    self.message = message
    self.exitCode = exitCode
  }

  package var description: String { message }

  /// Returns a failure as it is, and any other error with what could not be done.
  package static func cannot(_ what: String, _ error: any Error) -> Failure {
    error as? Failure ?? Failure("cannot \(what): \(error)")
  }

  /// Creates a failure from `errno`.
  package static func system(_ operation: String, _ subject: String) -> Failure {
    let code = errno
    return Failure("cannot \(operation) \(subject): \(String(cString: strerror(code)))")
  }
}
