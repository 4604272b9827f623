package import Basics
import Membership
import Platform
package import Rules

/// Carries requests to an API server. Tests replace it with `FakeAPIServer`.
package protocol APITransport: Sendable {
  /// Returns the body of the answer.
  /// - Throws: `RefusedRequest` unless the answer reports success.
  func send(_ request: ObjectRequest) async throws -> [UInt8]

  /// Passes on each line of the answer, until the server ends it.
  func stream(_ request: ObjectRequest, to handle: ([UInt8]) throws -> Void) async throws
}

/// One request to an API server.
package struct ObjectRequest: Sendable {
  /// The body of a PATCH is always a JSON merge patch.
  package enum Method: String, Sendable {
    case get = "GET"
    case post = "POST"
    case patch = "PATCH"
    case delete = "DELETE"
  }

  package var method: Method = .get
  package var kind: ObjectKind
  package var namespace: String = ""
  /// Empty for a list, a watch or a new object.
  package var name: String = ""
  package var subresource: String = ""
  package var parameters: [String: String] = [:]
  package var body: JSONValue?
  /// Whether the items of a list are to have only their metadata.
  var wantsOnlyMetadata = false
  /// Whether an answer with warnings counts as a refusal, with the status `RefusedRequest.warned`.
  var failsOnWarning = false

  /// The media type of the answer.
  var acceptedType: String {
    guard wantsOnlyMetadata || kind.hasOnlyMetadata && method == .get && name.isEmpty else {
      return "application/json"
    }
    let form = parameters["watch"] == nil ? "PartialObjectMetadataList" : "PartialObjectMetadata"
    return "application/json;as=\(form);g=meta.k8s.io;v=v1"
  }

  /// Like `/api/v1/nodes/n1/status`.
  package var path: String {
    let root = kind.apiVersion.contains("/") ? "/apis/" : "/api/"
    let scope = namespace.isEmpty ? [] : ["namespaces", namespace]
    let below = subresource.split(separator: "/").map(String.init)
    let parts = (scope + [kind.resource, name] + below).filter { !$0.isEmpty }
    return root + kind.apiVersion + parts.map { "/" + percentEncoded($0) }.joined()
  }

  /// The path with the parameters.
  var target: String {
    let pairs = parameters.filter { !$0.value.isEmpty }.map { "\($0)=\(percentEncoded($1))" }
    return pairs.isEmpty ? path : path + "?" + pairs.sorted().joined(separator: "&")
  }
}

extension ObjectRequest {
  /// Creates a request for the objects that match a query.
  package init(listing query: AnyObjectQuery) {
    func selector(_ values: [String: String]) -> String {
      values.map { "\($0)=\($1)" }.sorted().joined(separator: ",")
    }
    self.init(kind: query.type.kind, namespace: query.namespace)
    parameters["labelSelector"] = selector(query.labels)
    parameters["fieldSelector"] = selector(query.fields)
  }
}

/// An answer has begun, and takes too much room or time.
package struct AnswerTooLarge: Error {
  package init() {}
}

/// The API server answered, and did not do what was asked.
package struct RefusedRequest: Error, CustomStringConvertible {
  /// The body of such an answer.
  struct Status: Decodable {
    var code: UInt?
    var message: String?
  }

  /// HTTP's code for a warning.
  static let warned: UInt = 299
  static let unauthorized: UInt = 401
  static let notFound: UInt = 404
  static let conflict: UInt = 409
  static let gone: UInt = 410
  static let tooManyRequests: UInt = 429
  static let serverError: UInt = 500

  package let status: UInt
  /// The server's own words, safe to print.
  package let description: String

  package init(status: UInt, words: String?) {
    let words = words ?? "the API server answered with \(status)"
    self.status = status
    description = escapedForDisplay(words, upTo: 500)
  }

  /// - Parameter warnings: headers like `299 - "text"`.
  init(warnings: [String]) {
    let texts = warnings.map { String($0.trimmingPrefix("\(Self.warned) - ")) }
    let words = texts.joined(separator: "; ").replacing("\\", with: "").replacing("\"", with: "")
    self.init(status: Self.warned, words: words)
  }

  /// Whether the same request may succeed later without anybody's help.
  package var mayPass: Bool { status == Self.tooManyRequests || status >= Self.serverError }
}
