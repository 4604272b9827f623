import AsyncHTTPClient
package import Basics
import Membership
package import NIOCore
import NIOHTTP1
import Platform
import Synchronization

/// The one HTTP/2 connection that carries all requests and watches of a user. It is opened at the
/// first request, and replaced only if its server fails or the credentials change.
package final class APIConnection: Sendable {
  /// The connection to one server with one certificate.
  final class Session: Sendable {
    private static let checkLimit = TimeAmount.seconds(2)

    let server: Address
    let identity: UInt64
    let http: HTTPClient

    init(to server: Address, _ credentials: APICredentials.Identity, group: any EventLoopGroup) {
      var configuration = HTTPClient.Configuration()
      configuration.tlsConfiguration = credentials.tls
      configuration.redirectConfiguration = .disallow
      configuration.timeout.connect = Self.checkLimit
      configuration.timeout.read = .seconds(KubernetesClient.watchTimeout.wholeSeconds + 30)
      configuration.connectionPool.retryConnectionEstablishment = false
      // If a server speaks only HTTP/1.1, each watch occupies a connection.
      configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 128
      // Every API server has this name in its certificate.
      configuration.dnsOverride = ["kubernetes": server.host.description]
      self.server = server
      identity = credentials.id
      http = HTTPClient(eventLoopGroupProvider: .shared(group), configuration: configuration)
    }

    deinit { close() }

    /// Ends its requests. The only possible error is that it is closed already.
    func close() { http.shutdown { _ in } }

    func request(_ target: String) -> HTTPClientRequest {
      var request = HTTPClientRequest(url: "https://kubernetes:\(server.port)\(target)")
      request.headers = ["user-agent": "muster"]
      return request
    }

    /// Returns the status of `/readyz`; nil if the server does not answer.
    func readiness() async -> HTTPResponseStatus? {
      try? await http.execute(request("/readyz"), timeout: Self.checkLimit).status
    }
  }

  private struct State {
    var session: Session?
    var isBeingChecked = false
    /// The last server that was given up. The one after it is tried next.
    var abandoned: Address?
  }

  let credentials: APICredentials
  private let group: any EventLoopGroup
  private let state = Mutex(State())

  package init(_ credentials: APICredentials, group: any EventLoopGroup) {
    self.credentials = credentials
    self.group = group
  }

  /// Returns a further connection with the same credentials. It is closed with its last use.
  package func another() -> APIConnection { APIConnection(credentials, group: group) }

  /// Returns whether a particular server says that it is ready. That takes a connection of its own.
  package func isReady(_ server: Address) async throws -> Bool {
    try await Session(to: server, credentials.current(), group: group).readiness() == .ok
  }

  /// Returns some lines of a particular server's metrics. That takes a connection of its own.
  package func metrics(of server: Address, startingWith prefix: String) async throws -> [String] {
    let session = try Session(to: server, credentials.current(), group: group)
    defer { session.close() }
    let request = try HTTPClient.Request(url: session.request("/metrics").url)
    // Unlike that of `execute(_:timeout:)`, this deadline covers the body.
    let response = try await session.http.execute(request: request, deadline: .now() + .seconds(30))
      .get()
    guard response.status == .ok, let body = response.body else {
      throw RefusedRequest(status: response.status.code, words: nil)
    }
    return Array(buffer: body).split(separator: UInt8(ascii: "\n"))
      .filter { $0.starts(with: prefix.utf8) }.map { String(decoding: $0, as: UTF8.self) }
  }

  /// Returns the open session if it leads to one of these servers, and else a new one.
  func session(toOneOf servers: [Address]) throws -> Session {
    guard let first = servers.first else { throw Failure("the cluster has no API server") }
    let identity = try credentials.current()
    return state.withLock { state in
      if let open = state.session, open.identity == identity.id, servers.contains(open.server) {
        return open
      }
      let next = servers.drop { [abandoned = state.abandoned] in $0 != abandoned }.dropFirst().first
      let session = Session(to: next ?? first, identity, group: group)
      state.session?.close()
      state.session = session
      return session
    }
  }

  /// Gives a session up after a request has failed there, unless its server is ready. A webhook
  /// that hangs must not end all watches.
  func check(_ session: Session) async {
    let isDue = state.withLock {
      $0.session === session && !exchange(&$0.isBeingChecked, with: true)
    }
    guard isDue else { return }
    let isReady = await session.readiness() == .ok
    state.withLock { state in
      state.isBeingChecked = false
      guard !isReady, !Task.isCancelled, state.session === session else { return }
      state.session = nil
      state.abandoned = session.server
      session.close()
    }
  }
}
