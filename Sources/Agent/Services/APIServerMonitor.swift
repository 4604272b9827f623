import AsyncHTTPClient
import Basics
import Logging
import Membership
import NIOCore
import NIOHTTP1
import NIOSSL
import NodeKit
import Platform
import Replication
import Transport

/// Checks this node's real API server every two seconds, and has the log record when it becomes
/// ready or unready.
struct APIServerMonitor: NodeService {
  let endpoint: Address
  /// Whether muster runs the server.
  let isSupervised: Bool
  let probe: any ReadinessProbe
  /// Returns what the log says; nil if this node is no active member.
  let recorded: @Sendable () async -> Bool?
  /// Submits the new state; returns nil if the log has it already.
  let report: @Sendable (_ isReady: Bool) async -> RequestOutcome?
  let clock: any ServiceClock
  let logger: Logger

  func run() async {
    var readiness = ReadinessDebouncer(isSupervised: isSupervised)
    repeat {
      let isReady = await probe.isReady()
      guard !Task.isCancelled, let recorded = await recorded(),
        readiness.observe(isReady, recorded: recorded, at: clock.now)
      else { continue }
      logger.notice("the API server at \(endpoint) is \(isReady ? "ready" : "not ready")")
      switch await report(isReady) {
      case nil, .committed: readiness.didReport(at: clock.now)
      default: break
      }
    } while await clock.tick(every: .seconds(2))
  }

  func stop() async { await probe.close() }
}

/// Asks a server whether it is ready.
protocol ReadinessProbe: Sendable {
  func isReady() async -> Bool
  func close() async
}

/// Sends `GET /readyz` over TLS. A server that muster runs is asked with credentials, and must
/// answer 200. Of another server, any answer below 500 counts as ready, also 401 or 403 from one
/// that refuses anonymous requests. A certificate that this cluster's Kubernetes CA did not issue
/// does not count as unready there, but is logged once: workers that trust that CA would refuse the
/// server.
actor APIServerProbe: ReadinessProbe {
  private let http: HTTPClient
  let endpoint: Address
  private let ca: NIOSSLTrustRoots?
  let credentials: ClientCredentials?
  let logger: Logger
  var isSupervised: Bool { credentials != nil }
  /// Whether another CA than the cluster's Kubernetes CA issued the server's certificate.
  private var hasForeignCertificate = false

  /// - Parameter credentials: what to present, if muster runs the server.
  init(
    _ endpoint: Address, ca: String?, credentials: ClientCredentials?, _ context: NodeContext
  ) {
    http = HTTPClient(
      eventLoopGroupProvider: .shared(context.group), configuration: ClusterClient.configuration)
    self.endpoint = endpoint
    self.ca = Self.roots(ca)
    self.credentials = credentials
    logger = context.logger
  }

  // The shutdown fails only if the client is closed already.
  func close() async { try? await http.shutdown() }

  func isReady() async -> Bool {
    if !hasForeignCertificate, let ca {
      do {
        return try await ask(roots: ca)
      } catch let error as HTTPClientError where error == .deadlineExceeded {
        return false
      } catch {
        let kind = TransportError(error, subject: "\(endpoint)").kind
        guard kind == .unexpectedKey, !isSupervised else { return false }
      }
    }
    // A server that does not answer is not ready.
    guard let isReady = try? await ask(roots: nil) else { return false }
    if !hasForeignCertificate {
      hasForeignCertificate = true
      logger.notice(
        "the certificate of the API server at \(endpoint) is not of this cluster's Kubernetes CA")
    }
    return isReady
  }

  private static func roots(_ ca: String?) -> NIOSSLTrustRoots? {
    guard let ca,
      let certificates = try? NIOSSLCertificate.fromPEMBytes(Array(ca.utf8))
    else { return nil }
    return .certificates(certificates)
  }

  private func ask(roots: NIOSSLTrustRoots?) async throws -> Bool {
    var configuration = TLSConfiguration.makeClientConfiguration()
    configuration.certificateVerification = roots == nil ? .none : .noHostnameVerification
    if let roots { configuration.trustRoots = roots }
    credentials?.apply(to: &configuration)
    let page = isSupervised ? ProxyOptions.ownReadinessPage : "/readyz"
    var request = HTTPClientRequest(url: "https://\(endpoint)\(page)")
    request.tlsConfiguration = configuration
    let response = try await http.execute(request, timeout: .seconds(2))
    // Reading the whole body lets the connection be reused.
    _ = try? await response.body.collect(upTo: 64 << 10)
    return isSupervised ? response.status == .ok : response.status.code < 500
  }
}

/// Decides when a change of an API server's readiness is recorded in the log: it must last for a
/// while, and longer if there were many changes lately. A value; its caller passes the time.
struct ReadinessDebouncer: Equatable, Sendable {
  /// The shortest time that a change must last.
  static let hold = Duration.seconds(10)
  /// The number of changes within an hour after which each further one doubles the time.
  static let backoffThreshold = 3
  private static let hour = Duration.seconds(3600)

  private var differsSince: Instant?
  /// The times of the reports within the last hour.
  private var reportTimes: [Instant] = []
  /// Whether muster runs the server. Its first readiness is then reported at once, also after a
  /// start that was reported as slow. A later one waits only the shortest time: on a slow machine,
  /// each restart of a rollout is two changes, and its next step waits for the second.
  private let isSupervised: Bool

  init(isSupervised: Bool = false) { self.isSupervised = isSupervised }

  /// Takes an observation.
  /// - Parameters:
  ///   - isReady: the observed readiness.
  ///   - recorded: the readiness in the log.
  ///   - now: the time of the observation.
  /// - Returns: whether to report the change to the log now.
  mutating func observe(_ isReady: Bool, recorded: Bool, at now: Instant) -> Bool {
    guard isReady != recorded else {
      differsSince = nil
      return false
    }
    if isSupervised, isReady, reportTimes.count < 2 { return true }
    let since = differsSince ?? now
    differsSince = since
    let required = isSupervised && isReady ? Self.hold : requiredDuration(at: now)
    return now.elapsed(since: since) >= required
  }

  /// Records that the log accepted a report.
  mutating func didReport(at now: Instant) {
    differsSince = nil
    reportTimes = reportTimes.filter { now.elapsed(since: $0) < Self.hour } + [now]
  }

  /// Returns how long a change must last now: from 10 s to about 11 minutes.
  func requiredDuration(at now: Instant) -> Duration {
    let recent = reportTimes.count { now.elapsed(since: $0) < Self.hour }
    return Self.hold * (1 << min(max(0, recent - Self.backoffThreshold + 1), 6))
  }
}
