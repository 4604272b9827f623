// HTTPS requests to other nodes, which are verified by their keys.
//
// AsyncHTTPClient has no hook to verify a certificate. Therefore a separate handshake fetches the
// certificate first. If its key is the expected one, it becomes the only trust root of the
// connection.

package import AsyncHTTPClient
package import Basics
import FoundationEssentials
package import Membership
package import NIOCore
import NIOFoundationEssentialsCompat
import NIOHTTP1
package import Platform
import Synchronization
package import Transport

/// Another node's cluster port, and the key that it must prove there.
package struct NodeAddress: Sendable {
  package var name: String
  package var address: Address
  package var key: Digest

  package init(_ name: String, at address: Address, key: Digest) {
    self.name = name
    self.address = address
    self.key = key
  }

  package init(_ member: Member) {
    self.init(member.name, at: member.record.endpoints.cluster, key: member.record.key)
  }
  package init(_ entry: MemberDirectory.Entry) {
    self.init(entry.name, at: entry.cluster, key: entry.key)
  }

  package init?(_ server: EndpointsAnswer.ListedServer) {
    guard let address = Address(server.cluster), let key = Digest(server.key) else { return nil }
    self.init(server.name, at: address, key: key)
  }

  /// Returns it with the host that `--peer` gives for its name, if any.
  package func preferring(_ hosts: [String: Host]) -> NodeAddress {
    NodeAddress(
      name, at: hosts[name].flatMap { Address(host: $0, port: address.port) } ?? address, key: key)
  }
}

/// Sends requests to other nodes.
package protocol NodeCaller: Sendable {
  /// Returns the bytes of the answer.
  /// - Throws: `APIError` if the node refuses; `Failure` if its key differs (`identity`), the
  ///   connection fails (`unreachable`), or after `timeout` (`timedOut`).
  func send(_ route: Route<some Any, some Any>, to node: NodeAddress, timeout: Duration)
    async throws -> [UInt8]
}

extension NodeCaller {
  /// Sends a request and decodes the answer.
  @discardableResult
  package func call<Answer>(
    _ route: Route<some Any, Answer>, at node: NodeAddress, timeout: Duration
  ) async throws -> Answer {
    try route.decode(try await send(route, to: node, timeout: timeout), as: Answer.self)
  }
}

/// The `NodeCaller` of a real node.
package final class ClusterClient: NodeCaller {
  private let identity: NodeIdentity
  private let group: any EventLoopGroup
  private let http: HTTPClient
  /// Verified certificates by their key.
  private let verified = Mutex<[Digest: [UInt8]]>([:])

  package init(identity: NodeIdentity, group: any EventLoopGroup) {
    self.identity = identity
    self.group = group
    http = HTTPClient(eventLoopGroupProvider: .shared(group), configuration: Self.configuration)
  }

  /// The configuration for requests to other machines.
  package static var configuration: HTTPClient.Configuration {
    var configuration = HTTPClient.Configuration()
    configuration.timeout.connect = .seconds(2)
    // Do not retry a refused connection: callers try another node instead.
    configuration.connectionPool.retryConnectionEstablishment = false
    configuration.redirectConfiguration = .disallow
    configuration.connectionPool.idleTimeout = .seconds(90)
    return configuration
  }

  /// Closes all connections. An error is ignored, since no request follows.
  package func shutdown() async { try? await http.shutdown() }

  package func send(_ route: Route<some Any, some Any>, to node: NodeAddress, timeout: Duration)
    async throws -> [UInt8]
  {
    let certificate = try await certificate(of: node.address, key: node.key)
    do {
      return try await send(route, to: node.address, certificate: certificate, timeout: timeout)
    } catch let failure as Failure where failure.exitCode == .identity {
      verified.withLock { $0[node.key] = nil }
      throw failure
    }
  }

  /// Sends a request to the server with exactly this certificate.
  package func send<Answer>(
    _ route: Route<some Any, Answer>, to address: Address, certificate: [UInt8], timeout: Duration
  ) async throws -> [UInt8] {
    let request = try request(for: route, to: address, certificate: certificate)
    let response: HTTPClientResponse
    let data: ByteBuffer
    do {
      response = try await http.execute(
        request, timeout: .nanoseconds(Int64(clamping: timeout.nanoseconds)))
      // That limit ends with the head. A file may take long over a slow link.
      let limit = Answer.self == [UInt8].self ? max(timeout, .seconds(3600)) : timeout
      data = try await TimeLimit.require(limit, of: "\(address)") { [body = response.body] in
        try await body.collect(upTo: 64 << 20)
      }
    } catch let failure as Failure where failure.exitCode == .timedOut {
      throw failure
    } catch let error as HTTPClientError where error == .deadlineExceeded {
      throw Failure("\(address) did not answer in time", .timedOut)
    } catch {
      throw Self.failure(of: error, address)
    }
    guard (200..<300).contains(response.status.code) else {
      throw Self.refusal(response, body: data, from: address)
    }
    return Array(buffer: data)
  }

  /// Passes a large answer on as it arrives. It comes over a connection and a thread of its own, so
  /// that it holds up no other request.
  /// - Parameter silence: how long the node may send nothing.
  package func stream(
    _ route: Route<some Any, [UInt8]>, from node: NodeAddress, silence: Duration,
    to consume: (ByteBuffer) async throws -> Void
  ) async throws {
    let certificate = try await certificate(of: node.address, key: node.key)
    let request = try request(for: route, to: node.address, certificate: certificate)
    var configuration = Self.configuration
    configuration.timeout.read = .nanoseconds(Int64(clamping: silence.nanoseconds))
    let own = HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
    defer { own.shutdown { _ in } }
    do {
      let response = try await own.execute(request, deadline: .distantFuture)
      guard response.status == .ok else {
        let body = try await response.body.collect(upTo: 1 << 20)
        throw Self.refusal(response, body: body, from: node.address)
      }
      for try await part in response.body { try await consume(part) }
    } catch  where !(error is APIError || error is Failure || error is CancellationError) {
      throw Failure("the connection to \(node.name) broke off: \(error)", .unreachable)
    }
  }

  private func request(
    for route: Route<some Any, some Any>, to address: Address, certificate: [UInt8]
  ) throws -> HTTPClientRequest {
    var request = HTTPClientRequest(url: "https://\(address)\(route.target)")
    request.method = route.method
    request.tlsConfiguration = try TLSSettings.pinnedClient(
      identity: identity, serverCertificateDER: certificate)
    if case let body = try route.encodedBody(), !body.isEmpty {
      request.headers.add(name: "content-type", value: "application/json")
      request.body = .bytes(ByteBuffer(bytes: body))
    }
    return request
  }

  private static func refusal(
    _ response: HTTPClientResponse, body: ByteBuffer, from address: Address
  ) -> any Error {
    if var error = try? JSONDecoder().decode(APIError.self, from: Data(buffer: body)) {
      error.error = escapedForDisplay(error.error, upTo: 20_000, keeping: "\n")
      return error
    }
    return Failure("\(address) answered \(response.status)")
  }

  /// Checks that the node with this key answers at the address, without sending a request.
  /// - Throws: the errors of `call`.
  package func probe(_ key: Digest, at address: Address) async throws {
    _ = try await fetchCertificate(of: address, key: key)
  }

  /// Returns whether the node with this key runs at the address. Callers expect it to be gone, and
  /// act on that, so a probe that gets no answer is made three times.
  package func isRunning(_ key: Digest, at address: Address) async -> Bool {
    for _ in 1...3 {
      do {
        let certificate = try await PinnedProbe.fetchCertificate(
          HostPort(address.host.description, Int(address.port)), expectedFingerprint: nil,
          timeout: .seconds(2), group: group)
        return try NodeIdentity.keyDigest(ofCertificate: certificate) == key.bytes
      } catch {
        guard (error as? TransportError)?.kind == .timedOut else { return false }
      }
    }
    return false
  }

  private func certificate(of address: Address, key: Digest) async throws -> [UInt8] {
    if let known = verified.withLock({ $0[key] }) { return known }
    let der = try await fetchCertificate(of: address, key: key)
    verified.withLock { $0[key] = der }
    return der
  }

  private func fetchCertificate(of address: Address, key: Digest) async throws -> [UInt8] {
    let der: [UInt8]
    do {
      der = try await PinnedProbe.fetchCertificate(
        HostPort(address.host.description, Int(address.port)), expectedFingerprint: nil,
        timeout: .seconds(2), group: group)
    } catch {
      throw Self.failure(of: error, address)
    }
    guard (try? NodeIdentity.keyDigest(ofCertificate: der)) == key.bytes else {
      throw Failure("the node at \(address) has another key than expected", .identity)
    }
    return der
  }

  package static func failure(of error: any Error, _ address: Address) -> Failure {
    let transport = TransportError(error, subject: address.description)
    switch transport.kind {
    case .unexpectedKey: return Failure("\(transport)", .identity)
    case .timedOut: return Failure("cannot connect to \(address): it does not answer", .unreachable)
    default: return Failure("\(transport)", .unreachable)
    }
  }
}
