import AgentAPI
import AsyncHTTPClient
import Certificates
package import Membership
package import NIOCore
import NIOHTTP1
import NIOSSL
package import NodeFiles
import Platform
package import Transport

/// Calls an API server.
package struct KubernetesClient: Sendable {
  /// Who calls.
  package enum User: Sendable {
    /// Only a control-plane node can be that.
    case administrator
    /// This node, which may read Nodes.
    case node
    /// The kubelet of the node with this name.
    case kubelet(String)
  }

  /// The API server answered, and did not do what was asked.
  struct RefusedRequest: Error, CustomStringConvertible {
    var status: UInt
    /// The server's own words.
    var description: String
  }

  /// What muster reads of every object.
  struct Metadata: Decodable, Equatable, Sendable {
    struct Owner: Decodable, Equatable, Sendable {
      var kind: String
    }
    var name: String?
    var namespace: String?
    var uid: String?
    var resourceVersion: String?
    var creationTimestamp: String?
    var deletionTimestamp: String?
    var deletionGracePeriodSeconds: Int?
    var `continue`: String?
    var labels: [String: String]?
    var annotations: [String: String]?
    var ownerReferences: [Owner]?
  }
  /// An object of which nothing else is read.
  struct Head: WatchedObject {
    var metadata: Metadata
  }
  struct ObjectList<Item: Decodable>: Decodable {
    var metadata: Metadata?
    var items: [Item]?
  }
  struct StatusObject: Decodable {
    var code: UInt?
    var message: String?
  }

  let http: HTTPClient
  private let port: UInt16
  private let user: User

  /// Runs `body` with a client of the API server at an address, which may be that of a proxy.
  /// - Parameter patience: how long the server may be silent.
  package static func with<Value>(
    _ server: Address, as user: User = .administrator, _ directory: DataDirectory,
    group: any EventLoopGroup, patience: TimeAmount = .seconds(5),
    _ body: (KubernetesClient) async throws -> Value
  ) async throws -> Value {
    guard let authority = try KubernetesFiles(directory).authorityPEM()?.certificate else {
      throw Failure("\(directory.kubernetes)/ca.crt is missing")
    }
    var tls = TLSConfiguration.makeClientConfiguration()
    tls.trustRoots = .certificates(try NIOSSLCertificate.fromPEMBytes(Array(authority.utf8)))
    if case .administrator = user {
      try directory.issueCredentials(groups: ["system:masters"]).apply(to: &tls)
    } else {
      try directory.nodeCredentials().apply(to: &tls)
    }
    var configuration = ClusterClient.configuration
    (configuration.tlsConfiguration, configuration.httpVersion) = (tls, .http1Only)
    configuration.timeout.read = patience
    // Every API server has this name in its certificate.
    configuration.dnsOverride = ["kubernetes": server.host.description]
    let http = HTTPClient(eventLoopGroupProvider: .shared(group), configuration: configuration)
    do {
      let value = try await body(KubernetesClient(http: http, port: server.port, user: user))
      try? await http.shutdown()
      return value
    } catch {
      try? await http.shutdown()
      throw error
    }
  }

  func request(_ path: String) -> HTTPClientRequest {
    var request = HTTPClientRequest(url: "https://kubernetes:\(port)\(path)")
    request.headers = ["accept": "application/json", "user-agent": "muster"]
    if case .kubelet(let name) = user {
      request.headers.add(name: "impersonate-user", value: "system:node:\(name)")
      request.headers.add(name: "impersonate-group", value: "system:nodes")
    }
    return request
  }

  /// Sends a request, and returns the body of the answer; nil if its status is among `tolerated`.
  /// - Parameter json: for PATCH, an object is merged, and a list is a JSON patch.
  @discardableResult
  func send(
    _ method: HTTPMethod, _ path: String, _ object: (any Encodable)? = nil,
    accepting type: String? = nil,
    tolerating tolerated: [UInt] = []
  ) async throws -> [UInt8]? {
    var request = request(path)
    request.method = method
    if let type { request.headers.replaceOrAdd(name: "accept", value: type) }
    if let yaml = object as? YAMLBody {
      let type = method == .PATCH ? "apply-patch+yaml" : "yaml"
      request.headers.add(name: "content-type", value: "application/" + type)
      request.body = .bytes(ByteBuffer(string: yaml.text))
    } else if let object {
      let merge = object is StatusPatch ? "strategic-merge-patch+json" : "merge-patch+json"
      let patch = object is [PatchStep] ? "json-patch+json" : merge
      request.headers.add(
        name: "content-type", value: "application/" + (method == .PATCH ? patch : "json"))
      request.body = .bytes(ByteBuffer(bytes: try JSON.encode(object)))
    }
    let response = try await http.execute(request, timeout: .seconds(5))
    let body = Array(buffer: try await response.body.collect(upTo: 64 << 20))
    if tolerated.contains(response.status.code) { return nil }
    guard response.status.code / 100 == 2 else {
      throw RefusedRequest(try? JSON.decode(StatusObject.self, body), status: response.status.code)
    }
    return body
  }

  /// Returns an object; nil if there is none.
  func get<Object: Decodable>(_ path: String) async throws -> Object? {
    try await send(.GET, path, tolerating: [404]).map { try JSON.decode(Object.self, $0) }
  }

  func list<Item: Decodable>(_ path: String) async throws -> [Item] {
    try JSON.decode(ObjectList<Item>.self, try await send(.GET, path) ?? []).items ?? []
  }

  /// Describes an error of this client, and says whether a later attempt may succeed.
  package static func problem(_ error: any Error) -> (text: String, mayPass: Bool) {
    switch error {
    case let refusal as RefusedRequest:
      ("the API server says: \(refusal)", refusal.status == 429 || refusal.status >= 500)
    case is Failure: ("\(error)", false)
    default: ("no API server answers", true)
    }
  }

  /// Returns whether the server says that it is ready.
  package func isReady() async -> Bool { (try? await send(.GET, "/readyz")) != nil }
}

extension KubernetesClient.RefusedRequest {
  init(_ object: KubernetesClient.StatusObject?, status: UInt) {
    let words = object?.message.map { escapedForDisplay(String($0.prefix(500))) }
    self.init(status: status, description: words ?? "the API server answered with \(status)")
  }
}

extension DataDirectory {
  fileprivate func issueCredentials(groups: [String]) throws -> ClientCredentials {
    let issued = try KubernetesAuthority.load(from: kubernetes)
      .issueClient(commonName: "muster", organizations: groups)
    return try ClientCredentials(
      pem: Array("\(issued.certificatePEM)\n\(issued.privateKeyPEM)".utf8))
  }

  fileprivate func nodeCredentials() throws -> ClientCredentials {
    guard let pem = try read(nodeCertificate) else {
      throw Failure("this node has no certificate for Kubernetes yet")
    }
    return try ClientCredentials(pem: pem)
  }

  /// Returns credentials with which this node may ask API servers whether they are ready; nil if
  /// it has none.
  package func readinessCredentials() -> ClientCredentials? {
    (try? issueCredentials(groups: [])) ?? (try? nodeCredentials())
  }
}
