// One check of a server. That a server accepts a connection proves little: the kernel accepts for a
// stopped process too. So a check completes a TLS handshake and then requests /readyz, where a
// server can say that it wants no clients.
//
// The check presents this node's credentials, if any, because an API server may answer nobody else.
// A server that rejects them (401) is asked with renewed ones, or else anonymously.

import Basics
import NIOCore
import NIOPosix
import NIOSSL
import Synchronization

/// Asks servers whether they are healthy.
final class HealthProbe: Sendable {
  /// Why a check failed.
  struct CheckFailure: Error {
    /// Worded to follow "it".
    var words: String
    var kind: BackendOutage.Kind
  }

  private struct State {
    var authenticated: NIOSSLContext?
    var token: String?
    /// Servers that reject the credentials.
    var anonymousOnly: Set<BackendTable.ID> = []
    var nextRenewal = Instant.zero
    /// The connections of the last checks, which may have been closed since.
    var kept: [BackendTable.ID: any Channel] = [:]
  }

  private let shared: ProxyShared
  private let group: any EventLoopGroup
  private let state: Mutex<State>
  private let anonymous: NIOSSLContext?
  private let renew: (@Sendable () -> ClientCredentials?)?

  init(
    _ shared: ProxyShared, group: any EventLoopGroup, credentials: ClientCredentials?,
    renew: (@Sendable () -> ClientCredentials?)?
  ) {
    self.shared = shared
    self.group = group
    self.renew = renew
    anonymous = Self.context(ClientCredentials())
    state = Mutex(
      State(authenticated: credentials.flatMap(Self.context), token: credentials?.token))
  }

  private static func context(_ credentials: ClientCredentials) -> NIOSSLContext? {
    var configuration = TLSConfiguration.makeClientConfiguration()
    // Clients verify the server's certificate themselves; a check only needs an answer.
    configuration.certificateVerification = .none
    configuration.trustRoots = .certificates([])
    configuration.applicationProtocols = ["http/1.1"]
    configuration.shutdownTimeout = .milliseconds(100)
    credentials.apply(to: &configuration)
    return try? NIOSSLContext(configuration: configuration)
  }

  func forget(_ id: BackendTable.ID) {
    state.withLock { state in
      state.anonymousOnly.remove(id)
      state.kept.removeValue(forKey: id)?.close(promise: nil)
    }
  }

  /// Closes all connections.
  func stop() async {
    // A server may have closed its connection already.
    for channel in state.withLock({ exchange(&$0.kept, [:]) }).values { try? await channel.close() }
  }

  func check(_ backend: BackendTable.Backend) async throws(CheckFailure) {
    var answer: HealthCheckResponse
    do {
      answer = try await ask(backend)
      for _ in 0..<2 {
        guard case .status(401) = answer else { break }
        // A renewal reads files and signs, which must not hold up the event loop.
        let hasOthers = await withTaskExecutorPreference(globalConcurrentExecutor) {
          changeCredentials(for: backend.id)
        }
        guard hasOthers else { break }
        answer = try await ask(backend)
      }
    } catch {
      let problem = TransportError(error, subject: backend.name.description)
      switch problem.kind {
      case .tooManyFiles, .addressNotLocal, .notPermitted: return
      case .refused: throw CheckFailure(words: "refused a connection", kind: .closed)
      case .timedOut: throw CheckFailure(words: "does not answer a check in time", kind: .silent)
      case .notTLS: throw CheckFailure(words: "does not speak TLS", kind: .closed)
      case .closed: throw CheckFailure(words: "closed the connection of a check", kind: .closed)
      case .certificateRefused, .tlsVersion, .noCertificate: return
      default: throw CheckFailure(words: "failed a check: \(problem)", kind: .silent)
      }
    }
    if case .handshake = answer, backend.outage?.kind == .shuttingDown { answer = .shuttingDown }
    if case .shuttingDown = answer { throw CheckFailure(words: "shuts down", kind: .shuttingDown) }
    guard case .status(let status) = answer,
      status >= 500 || status == 403 && shared.options.isForbiddenUnready
    else { return }
    throw CheckFailure(words: "says that it is not ready (\(status))", kind: .unready)
  }

  /// Chooses what to present to a server that rejected the last attempt.
  /// - Returns: false if nothing is left to try.
  private func changeCredentials(for id: BackendTable.ID) -> Bool {
    let now = shared.now
    let isDue = state.withLock { state in
      guard now >= state.nextRenewal else { return false }
      state.nextRenewal = now + .seconds(5)
      return true
    }
    guard isDue, let credentials = renew?() else {
      return state.withLock { $0.anonymousOnly.insert(id).inserted }
    }
    let context = Self.context(credentials)
    state.withLock {
      $0.authenticated = context
      $0.token = credentials.token
      $0.anonymousOnly = []
    }
    return true
  }

  private func ask(_ backend: BackendTable.Backend) async throws -> HealthCheckResponse {
    guard let channel = state.withLock({ $0.kept.removeValue(forKey: backend.id) }) else {
      return try await askOnNewConnection(backend)
    }
    // After a client's failure, only a new connection shows that the next client gets one.
    guard channel.isActive, backend.failure == nil else {
      channel.close(promise: nil)
      return try await askOnNewConnection(backend)
    }
    let promise = channel.eventLoop.makePromise(of: HealthCheckResponse.self)
    channel.eventLoop.execute { [self] in
      guard
        let handler = try? channel.pipeline.syncOperations.handler(type: HealthCheckHandler.self)
      else { return promise.fail(ChannelError.eof) }
      handler.repeatCheck(promise, on: channel)
      limit(promise, on: channel, to: backend)
    }
    do {
      return try await Self.result(of: promise)
    } catch  where !(error is TransportError || error is CancellationError) {
      // The server has closed the idle connection.
      return try await askOnNewConnection(backend)
    }
  }

  /// Limits the time of a check, and keeps or closes its connection afterwards.
  private func limit(
    _ promise: EventLoopPromise<HealthCheckResponse>, on channel: any Channel,
    to backend: BackendTable.Backend
  ) {
    let deadline = channel.eventLoop.scheduleTask(in: shared.options.checkTimeout) {
      promise.fail(TransportError(.timedOut, subject: backend.name.description))
    }
    promise.futureResult.whenComplete { [self] result in
      deadline.cancel()
      guard case .success(.status(200)) = result else {
        return channel.close(promise: nil)
      }
      state.withLock { $0.kept.updateValue(channel, forKey: backend.id) }?.close(promise: nil)
    }
  }

  private static func result(of promise: EventLoopPromise<HealthCheckResponse>) async throws
    -> HealthCheckResponse
  {
    let response = try await withTaskCancellationHandler {
      try await promise.futureResult.get()
    } onCancel: {
      promise.fail(CancellationError())
    }
    // The loop may wake this task before it keeps the connection, which the next check needs.
    try await promise.futureResult.eventLoop.submit {}.get()
    return response
  }

  private func askOnNewConnection(_ backend: BackendTable.Backend) async throws
    -> HealthCheckResponse
  {
    let kind = shared.options.check
    let loop = group.next()
    let promise = loop.makePromise(of: HealthCheckResponse.self)
    let timeout = shared.options.checkTimeout
    let host = backend.name.description
    let (context, token) = state.withLock { state in
      state.anonymousOnly.contains(backend.id)
        ? (anonymous, nil) : (state.authenticated ?? anonymous, state.token)
    }
    let request = kind == .readyz ? request(to: host, token: token) : nil
    let bootstrap = ClientBootstrap(group: loop)
      .connectTimeout(min(timeout, shared.options.connectTimeout))
      .channelInitializer { channel in
        promise.futureResult.whenFailure { _ in channel.close(promise: nil) }
        return channel.eventLoop.makeCompletedFuture {
          guard kind != .connect, let context else { return }
          try channel.pipeline.syncOperations.addHandlers([
            try NIOSSLClientHandler(context: context, serverHostname: nil),
            HealthCheckHandler(promise, request: request),
          ])
        }
      }
    bootstrap.connect(to: backend.name).whenComplete { [self] result in
      switch result {
      case .failure(let error): promise.fail(error)
      case .success(let channel):
        if backend.name.literal == nil, let address = channel.remoteAddress {
          shared.table.withLock { $0.resolve(backend.id, to: address) }
        }
        if kind == .connect { promise.succeed(.connected) }
        limit(promise, on: channel, to: backend)
      }
    }
    return try await Self.result(of: promise)
  }

  private func request(to host: String, token: String?) -> String {
    "GET \(shared.options.readinessPage) HTTP/1.1\r\n"
      + "Host: \(host)\r\nUser-Agent: muster-proxy\r\nAccept: */*\r\n"
      + (token.map { "Authorization: Bearer \($0)\r\n" } ?? "") + "\r\n"
  }
}
