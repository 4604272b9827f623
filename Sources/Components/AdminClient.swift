import AsyncHTTPClient
import FoundationEssentials
package import LocalNode
package import NIOCore
import NIOHTTP1
import NIOSSL
import Transport

/// Calls an API server as the cluster's administrator.
package struct AdminClient: Sendable {
  /// What muster reads of an object.
  struct Metadata: Decodable, Sendable {
    struct Owner: Decodable, Sendable {
      var kind: String
    }
    var name: String
    var namespace: String?
    var labels: [String: String]?
    var annotations: [String: String]?
    var ownerReferences: [Owner]?
  }
  private struct ObjectList: Decodable {
    struct Item: Decodable {
      var metadata: Metadata
    }
    var items: [Item]?
  }

  private let http: HTTPClient
  private let server: String

  /// Runs `body` with a client of the API server at `HOST:PORT`.
  package static func with<Value>(
    _ server: String, _ directory: DataDirectory, group: any EventLoopGroup,
    _ body: (AdminClient) async throws -> Value
  ) async throws -> Value {
    let authority = try KubernetesAuthority.load(from: directory.kubernetes)
    let issued = try authority.issueClient(commonName: "muster", organizations: ["system:masters"])
    var tls = TLSConfiguration.makeClientConfiguration()
    tls.trustRoots = .certificates(
      try NIOSSLCertificate.fromPEMBytes(Array(authority.certificatePEM.utf8)))
    tls.certificateChain = try NIOSSLCertificate.fromPEMBytes(Array(issued.certificatePEM.utf8))
      .map { .certificate($0) }
    tls.privateKey = .privateKey(
      try NIOSSLPrivateKey(bytes: Array(issued.privateKeyPEM.utf8), format: .pem))
    var configuration = ClusterClient.configuration
    (configuration.tlsConfiguration, configuration.httpVersion) = (tls, .http1Only)
    configuration.timeout.read = .seconds(5)
    let http = HTTPClient(eventLoopGroupProvider: .shared(group), configuration: configuration)
    do {
      let value = try await body(AdminClient(http: http, server: server))
      try? await http.shutdown()
      return value
    } catch {
      try? await http.shutdown()
      throw error
    }
  }

  /// Sends a request, and returns the body of the answer; nil if its status is among `tolerated`.
  @discardableResult
  func send(
    _ method: HTTPMethod, _ path: String, _ json: String? = nil, tolerating tolerated: [UInt] = [],
    accept: String = "application/json"
  ) async throws -> [UInt8]? {
    var request = HTTPClientRequest(url: "https://\(server)\(path)")
    request.method = method
    request.headers = ["accept": accept, "user-agent": "muster"]
    if let json {
      let type = method == .PATCH ? "application/merge-patch+json" : "application/json"
      request.headers.add(name: "content-type", value: type)
      request.body = .bytes(ByteBuffer(string: json))
    }
    let response = try await http.execute(request, timeout: .seconds(5))
    let body = try await response.body.collect(upTo: 64 << 20)
    if tolerated.contains(response.status.code) { return nil }
    guard response.status.code / 100 == 2 else {
      throw Failure("the API server at \(server) answered \(response.status) to \(method) \(path)")
    }
    return Array(buffer: body)
  }

  /// Returns the metadata of the objects in a list.
  func list(_ path: String) async throws -> [Metadata] {
    let type = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
    let body = try await send(.GET, path, accept: type) ?? []
    return try JSON.decode(ObjectList.self, body).items?.map(\.metadata) ?? []
  }

  /// Returns whether the cluster has a DNS service.
  package func hasDNS() async throws -> Bool {
    let path = "/api/v1/namespaces/kube-system/services?labelSelector=k8s-app%3Dkube-dns"
    return try await !list(path).isEmpty
  }
}
