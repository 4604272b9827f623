// The errors of the Kubernetes API. Clients act on the code, reason and details of the Status
// object.

package import Basics
import Membership
import Replay

/// An error in the form of kube-apiserver (k8s.io/apimachinery, api/errors).
package struct KubernetesError: Error {
  package var code: Int
  var reason: String
  var message: String
  var details: [(String, JSONValue)] = []
  /// The number of seconds after which the client should retry; nil if it should not.
  package var retryAfter: Int?

  init(
    _ code: Int, _ reason: String, _ message: String, details: [(String, JSONValue)] = [],
    retryAfter: Int? = nil
  ) {
    self.code = code
    self.reason = reason
    self.message = message
    self.details = details
    self.retryAfter = retryAfter
  }

  /// The Status object.
  package var document: JSONValue {
    let details =
      self.details + (retryAfter.map { [("retryAfterSeconds", .number($0))] } ?? [])
    return .object(
      [
        ("kind", .string("Status")), ("apiVersion", .string("v1")), ("metadata", .object([])),
        ("status", .string("Failure")), ("message", .string(message)), ("reason", .string(reason)),
      ] + (details.isEmpty ? [] : [("details", .object(details))]) + [("code", .number(code))])
  }

  package static var unauthorized: KubernetesError {
    KubernetesError(401, "Unauthorized", "Unauthorized")
  }

  /// The path does not exist.
  package static var unknownPath: KubernetesError {
    KubernetesError(404, "NotFound", "the server could not find the requested resource")
  }

  package static func notFound(_ kind: KubernetesKind, _ name: String) -> KubernetesError {
    KubernetesError(
      404, "NotFound", "\(kind.qualified) \"\(name)\" not found",
      details: [
        ("name", .string(name)), ("group", .string(kind.group)), ("kind", .string(kind.rawValue)),
      ])
  }

  static func badRequest(_ message: String) -> KubernetesError {
    KubernetesError(400, "BadRequest", message)
  }

  /// The options contradict each other.
  static func invalid(_ field: String, _ message: String, _ reason: String) -> KubernetesError {
    let cause = JSONValue.object([
      ("reason", .string(reason)), ("message", .string(message)), ("field", .string(field)),
    ])
    return KubernetesError(
      422, "Invalid", "ListOptions.meta.k8s.io \"\" is invalid: \(field): \(message)",
      details: [
        ("group", .string("meta.k8s.io")), ("kind", .string("ListOptions")),
        ("causes", .array([cause])),
      ])
  }

  package static func notAllowed(_ method: String) -> KubernetesError {
    KubernetesError(
      405, "MethodNotAllowed",
      "this API is for reading, \(method) is not allowed: \(membershipCommands)")
  }

  /// The answer to requests for OpenAPI schemas.
  package static let schemasUnavailable =
    "muster's own API is for reading and describes no objects: \(membershipCommands)"

  private static let membershipCommands =
    "nodes come by `muster add-node` and `muster join`, and go by `muster leave` and "
    + "`muster remove-node`"

  /// The client asked for the pods of a node, for example to drain it.
  package static var podsUnavailable: KubernetesError {
    KubernetesError(
      403, "Forbidden",
      "muster's own API knows no pods: cordon and drain nodes at a Kubernetes API server, or say "
        + "that one may be away with `muster maintenance enter`")
  }

  package static var notAcceptable: KubernetesError {
    KubernetesError(
      406, "NotAcceptable",
      "only the following media types are accepted: application/json")
  }

  /// The log has no history for that version.
  package static func expired(_ index: UInt64) -> KubernetesError {
    KubernetesError(
      410, "Expired", "too old resource version: \(index): history here does not go back so far")
  }

  /// The client has a version from another server that this node has not reached yet.
  package static func tooLarge(_ version: UInt64, current: UInt64) -> KubernetesError {
    let text = "Too large resource version"
    let cause = JSONValue.object([
      ("reason", .string("ResourceVersionTooLarge")), ("message", .string(text)),
    ])
    return KubernetesError(
      504, "Timeout", "Timeout: \(text): \(version), current: \(current)",
      details: [("causes", .array([cause]))], retryAfter: 1)
  }

  package static func unavailable(_ message: String) -> KubernetesError {
    KubernetesError(503, "ServiceUnavailable", message, retryAfter: 1)
  }

  package static func failed(_ error: any Error) -> KubernetesError {
    KubernetesError(500, "InternalError", "Internal error occurred: \(error)")
  }
}
