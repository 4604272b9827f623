// Checks this node's real API server, and has the log record when it becomes ready or unready.
//
// Every two seconds it sends `GET /readyz` over TLS. A server that muster runs is asked with
// credentials, and must answer 200. Of another server, any answer below 500 counts as ready, also
// 401 or 403 from one that refuses anonymous requests. A certificate that this cluster's Kubernetes
// CA did not issue does not count as unready there, but is logged once: workers that trust that CA
// would refuse the server.

import AgentAPI
import AsyncHTTPClient
import Logging
import Membership
import NIOCore
import NIOHTTP1
import NIOSSL
import Platform
import Replication
import Transport

final class APIServerWatch: Sendable {
  /// The time between checks.
  private static let pause = Duration.seconds(2)
  private static let timeout = TimeAmount.seconds(2)

  private let http: HTTPClient
  private let task: Task<Void, Never>

  /// Starts checking `endpoint`, until `stop()`.
  /// - Parameters:
  ///   - credentials: what to present, if muster runs the server.
  ///   - recorded: returns what the log says; nil if this node is no active member.
  ///   - tell: reports the new state to the log; returns whether the log accepted it.
  init(
    _ endpoint: Address, group: any EventLoopGroup, authority: String?,
    credentials: ClientCredentials?, logger: Logger,
    recorded: @escaping @Sendable () async -> Bool?,
    tell: @escaping @Sendable (_ isReady: Bool) async -> Bool
  ) {
    var configuration = ClusterClient.configuration
    // No retries: the next check is soon.
    configuration.connectionPool.retryConnectionEstablishment = false
    let http = HTTPClient(eventLoopGroupProvider: .shared(group), configuration: configuration)
    self.http = http
    task = Task {
      var probe = Probe(
        http: http, endpoint: endpoint, authority: authority, credentials: credentials,
        logger: logger)
      var readiness = ReadinessDebouncer(trustsFirstReady: credentials != nil)
      while !Task.isCancelled {
        let isReady = await probe.look()
        if Task.isCancelled { return }
        if let recordedState = await recorded(),
          readiness.observe(isReady, recorded: recordedState, at: MonotonicClock.now())
        {
          logger.notice("the API server at \(endpoint) is \(isReady ? "ready" : "not ready")")
          if await tell(isReady) { readiness.didReport(at: MonotonicClock.now()) }
        }
        try? await Task.sleep(for: Self.pause)
      }
    }
  }

  func stop() async {
    task.cancel()
    await task.value
    try? await http.shutdown()
  }

  private struct Probe {
    let http: HTTPClient
    let endpoint: Address
    let authority: String?
    let credentials: ClientCredentials?
    let logger: Logger
    var isSupervised: Bool { credentials != nil }
    /// Whether another CA than the cluster's Kubernetes CA issued the server's certificate.
    var hasForeignCertificate = false

    mutating func look() async -> Bool {
      if !hasForeignCertificate, let authority = Self.roots(authority) {
        do {
          return try await ask(roots: authority)
        } catch let error as HTTPClientError where error == .deadlineExceeded {
          return false
        } catch {
          let kind = TransportError(error, subject: "\(endpoint)").kind
          guard kind == .unexpectedKey, !isSupervised else { return false }
        }
      }
      guard let isReady = try? await ask(roots: nil) else { return false }
      if !hasForeignCertificate {
        hasForeignCertificate = true
        logger.notice(
          "the certificate of the API server at \(endpoint) is not of this cluster's Kubernetes CA")
      }
      return isReady
    }

    private static func roots(_ authority: String?) -> NIOSSLTrustRoots? {
      guard let authority,
        let certificates = try? NIOSSLCertificate.fromPEMBytes(Array(authority.utf8))
      else { return nil }
      return .certificates(certificates)
    }

    private func ask(roots: NIOSSLTrustRoots?) async throws -> Bool {
      var configuration = TLSConfiguration.makeClientConfiguration()
      configuration.certificateVerification = roots == nil ? .none : .noHostnameVerification
      if let roots { configuration.trustRoots = roots }
      credentials?.apply(to: &configuration)
      var request = HTTPClientRequest(url: "https://\(endpoint)/readyz")
      request.tlsConfiguration = configuration
      let response = try await http.execute(request, timeout: APIServerWatch.timeout)
      // Reading the whole body lets the connection be reused.
      _ = try? await response.body.collect(upTo: 64 << 10)
      return isSupervised ? response.status == .ok : response.status.code < 500
    }
  }
}
