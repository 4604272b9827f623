package import NIOHTTP1
import Platform
package import Projections

/// Who may call a route. Whoever can open the admin socket, root and the agent's owner, may call
/// all routes there that need no key.
package enum Access: Sendable {
  case anyone
  /// Nobody else: the cluster port does not have the route.
  case local
  /// The owner of any key. The answer depends on whose key it is.
  case anyKey
  /// Like `anyKey`, for a node that wants to join.
  case newcomer
  case member
  case controlPlane
  /// A control-plane node, also in the eyes of a worker.
  case peer
  /// A control-plane node, or a browser with a session.
  case reader
}

/// Where a route is served.
package enum Ports: Sendable { case socket, cluster, both }

/// The body or the answer of a route that has none.
package struct Nothing: Codable, Sendable {
  package init() {}
}

/// A route of an agent, and a request for it. `String` and `[UInt8]` travel as they are, other
/// types as JSON. An answer of `ProgressLine` is a stream of them.
package struct Route<Body: Codable & Sendable, Answer: Codable & Sendable>: Sendable {
  package let method: HTTPMethod
  package private(set) var path: String
  package let access: Access
  package let ports: Ports
  private var parameters: [String] = []
  private var body: Body?

  package init(_ method: HTTPMethod, _ path: String, _ access: Access, on ports: Ports = .both) {
    self.method = method
    self.path = path
    self.access = access
    self.ports = access == .local ? .socket : ports
  }

  /// Returns the request with a body.
  package func callAsFunction(_ body: Body) -> Self {
    var request = self
    request.body = body
    return request
  }

  /// Returns the request with a parameter in its query, unless the value is nil.
  package func with<Value>(_ parameter: Parameter<Value>, _ value: Value?) -> Self {
    guard let value else { return self }
    var request = self
    request.parameters.append("\(parameter.name)=\(percentEncoded(parameter.write(value)))")
    return request
  }

  /// Returns the request with a flag in its query, if the condition holds.
  package func with(_ flag: Parameter<Bool>, if condition: Bool = true) -> Self {
    with(flag, condition ? true : nil)
  }

  /// Returns a request for the text of `status` or `nodes`, which is all that 0.7.0 answers with.
  package func asText(_ format: String, on screen: Screen) -> Self {
    let request = with(.format, format)
    guard let width = screen.width else { return request }
    return request.with(.columns, UInt64(clamping: width)).with(.colour, if: screen.isColoured)
      .with(.outage)
  }

  /// Returns the request with a value for the variable in its path.
  package func of(_ value: String) -> Self {
    var request = self
    request.path = path.split(separator: "/").map {
      "/" + ($0.first == ":" ? percentEncoded(value) : String($0))
    }.joined()
    return request
  }

  /// The path with the query.
  package var target: String {
    parameters.isEmpty ? path : path + "?" + parameters.joined(separator: "&")
  }

  package func encodedBody() throws -> [UInt8] {
    try body.map { try $0 as? [UInt8] ?? JSON.encode($0) } ?? []
  }

  /// Decodes the bytes of an answer.
  package func decode<Value: Decodable>(_ bytes: [UInt8], as type: Value.Type) throws -> Value {
    let plain: Any? =
      if type == String.self { String(decoding: bytes, as: UTF8.self) } else if type == [UInt8].self
      { bytes } else if type == Nothing.self { Nothing() } else { nil }
    return try plain.flatMap { $0 as? Value } ?? JSON.decode(type, bytes)
  }
}
