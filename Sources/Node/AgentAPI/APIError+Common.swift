import Membership
package import Platform

extension APIError {
  /// The caller's key does not allow the request.
  package static let forbidden = APIError(
    "not allowed: this needs the key of a member of the cluster", code: .notAllowed, .refused)

  /// The node cannot answer yet.
  package static let noLog = APIError(
    "this node has not received the cluster's log yet; wait a moment", code: .noLog, .timedOut)

  /// Another command has ended this one.
  package static let cancelled = APIError("cancelled with --cancel", code: .cancelled, .timedOut)

  /// The node cannot take part in a recovery now.
  package static let busyRecovering = APIError(
    "it is starting, or recovers the cluster itself. Look at muster status in a moment",
    code: .starting, .timedOut)

  /// Returns the error of a command whose time is over.
  package static func timedOut(_ reason: String) -> APIError {
    APIError("timed out: \(reason)", code: .timedOut, .timedOut)
  }
}

extension Failure {
  /// A client has sent no id, or a malformed one.
  package static let missingCommandID = Failure("a command needs an id of 32 hex digits", .usage)
}
