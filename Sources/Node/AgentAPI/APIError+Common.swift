import Membership

extension APIError {
  /// The caller's key does not allow the request.
  package static let forbidden = APIError(
    "not allowed: this needs the key of a member of the cluster", code: "not-allowed", .refused)

  /// The node cannot answer yet.
  package static let noLog = APIError(
    "this node has not received the cluster's log yet; wait a moment", code: "no-log", .timedOut)

}
