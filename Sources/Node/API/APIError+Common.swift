import Basics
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

  /// Returns the error of a node that is no member any more.
  package static func departed(_ departure: NodeFile.DepartureRecord) -> APIError {
    APIError(
      departure.isByRecovery
        ? "the cluster was recovered without this node, which is turned away: \(departure.summary)."
          + " To bring it back, run `muster rejoin` here. Changes that only this node has then"
          + " stay in archive/; `muster recover` names them"
        : "this node is no member of its cluster any more: \(departure.summary). To make it a "
          + "cluster of its own, run `muster leave` here", code: .departed, .failed)
  }

  /// Returns the error of a command whose time is over.
  package static func timedOut(_ reason: String) -> APIError {
    APIError("timed out: \(reason)", code: .timedOut, .timedOut)
  }
}

extension Failure {
  /// A client has sent no id, or a malformed one.
  package static let missingCommandID = Failure("a command needs an id of 32 hex digits", .usage)
}
