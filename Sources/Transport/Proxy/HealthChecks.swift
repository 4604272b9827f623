// Checks the servers between clients. That a server accepts a connection proves little: the kernel
// accepts for a stopped process too. So a check completes a TLS handshake and then requests
// /readyz, where a server can say that it wants no clients. A server that has just answered a
// client is not checked.
//
// The check presents this node's credentials, if any, because an API server may answer nobody else.
// A server that rejects them (401) is then asked anonymously, which may reveal more.

import NIOCore
import NIOPosix
import NIOSSL
import NIOTLS
import Synchronization

/// The health checks of one proxy's servers.
final class HealthChecks: Sendable {
  private struct State {
    var planned: [BackendTable.ID: Scheduled<Void>] = [:]
    /// Running checks, by their number.
    var running: [Int: Task<Void, Never>] = [:]
    var startedCount = 0
    var jitter: UInt64
    var isStopped = false
    /// Servers that reject the credentials.
    var anonymousOnly: Set<BackendTable.ID> = []
  }

  private let shared: ProxyShared
  private let group: any EventLoopGroup
  private let state: Mutex<State>
  private let anonymous: NIOSSLContext?
  private let authenticated: NIOSSLContext?
  private let token: String?
  /// Closes the connections to a server that have received nothing since the given time.
  let closeConnections = Mutex<(@Sendable (BackendTable.ID, _ heardBefore: UInt64) -> Void)?>(nil)

  init(
    _ shared: ProxyShared, group: any EventLoopGroup, seed: UInt64, credentials: ClientCredentials?
  ) {
    self.shared = shared
    self.group = group
    state = Mutex(State(jitter: seed))
    var configuration = TLSConfiguration.makeClientConfiguration()
    // Clients verify the server's certificate themselves; a check only needs an answer.
    configuration.certificateVerification = .none
    configuration.applicationProtocols = ["http/1.1"]
    configuration.shutdownTimeout = .milliseconds(100)
    anonymous = try? NIOSSLContext(configuration: configuration)
    credentials?.apply(to: &configuration)
    authenticated = credentials.flatMap { _ in try? NIOSSLContext(configuration: configuration) }
    token = credentials?.token
  }

  /// Starts checking a server, for the first time at once.
  func start(_ id: BackendTable.ID) { schedule(id, in: .zero) }

  /// Checks a server soon, because it failed a client or was removed.
  func checkSoon(_ id: BackendTable.ID) { schedule(id, in: .milliseconds(100)) }

  /// Stops all checks, including running ones. Afterwards none of them uses an event loop.
  func stop() async {
    let (planned, running) = state.withLock { state in
      state.isStopped = true
      return (state.planned.values, state.running.values)
    }
    for check in planned { check.cancel() }
    for check in running { check.cancel() }
    for check in running { await check.value }
  }

  private func schedule(_ id: BackendTable.ID, in time: TimeAmount) {
    guard shared.options.check != .none else { return }
    let delay = TimeAmount.nanoseconds(time.nanoseconds * (80 + draw(40)) / 100)
    state.withLock { state in
      guard !state.isStopped else { return }
      state.planned[id]?.cancel()
      state.planned[id] = shared.clock.scheduleTask(in: delay) { [self] in checkIfDue(id) }
    }
  }

  /// Returns a random number below `bound`.
  private func draw(_ bound: UInt64) -> Int64 {
    state.withLock { state in
      state.jitter = state.jitter &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
      return Int64((state.jitter >> 33) % bound)
    }
  }

  private func checkIfDue(_ id: BackendTable.ID) {
    guard let backend = shared.table.withLock({ $0[id] }) else {
      state.withLock { state in
        state.planned[id] = nil
        state.anonymousOnly.remove(id)
      }
      return
    }
    let interval = shared.options.checkInterval
    if backend.failure == nil,
      shared.now < backend.lastAnswer + UInt64(interval.nanoseconds)
    {
      return schedule(id, in: interval)
    }
    state.withLock { state in
      guard !state.isStopped else { return }
      state.startedCount += 1
      state.running[state.startedCount] = Task { [self, number = state.startedCount] in
        await runCheck(at: backend)
        self.state.withLock { $0.running[number] = nil }
      }
    }
  }

  private func runCheck(at backend: BackendTable.Backend) async {
    var failure: CheckFailure?
    do { try await probe(backend) } catch { failure = error }
    // A cancelled check says nothing about the server.
    if Task.isCancelled { return }
    if let failure {
      shared.failed(backend.id, why: failure.words, silent: failure.isSilent, byCheck: true)
    } else {
      shared.answered(backend.id, byCheck: true)
    }
    scheduleNext(backend.id)
  }

  /// Schedules the next check, and closes the connections of a server that is gone.
  private func scheduleNext(_ id: BackendTable.ID) {
    guard let backend = shared.table.withLock({ $0[id] }) else { return }
    guard let failure = backend.failure else {
      return schedule(id, in: shared.options.checkInterval)
    }
    let limit =
      backend.isListed ? UInt64(shared.options.silenceLimit.nanoseconds) : 0
    if failure.isSilent || !backend.isListed, failure.failedChecks > 1,
      shared.now >= failure.since + limit
    {
      closeConnections.withLock { $0 }?(id, backend.isListed ? failure.since : .max)
    }
    // Soon at first: most servers come back either at once or much later.
    let pause = min(Int64(250) << min(failure.failedChecks, 5), 2000)
    schedule(id, in: min(.milliseconds(pause), shared.options.checkInterval))
  }

  // MARK: One check

  /// Why a check failed, worded to follow "it".
  private struct CheckFailure: Error {
    var words: String
    /// Whether the server did not answer at all, rather than answered badly.
    var isSilent = true
  }

  private func probe(_ backend: BackendTable.Backend) async throws(CheckFailure) {
    let name = backend.name
    let answer: HealthCheckResponse
    do {
      answer = try await ask(backend)
    } catch {
      let problem = TransportError(error, subject: name.description)
      switch problem.kind {
      case .tooManyFiles, .addressNotLocal, .notPermitted: return
      case .refused: throw CheckFailure(words: "refused a connection", isSilent: false)
      case .timedOut: throw CheckFailure(words: "does not answer a check in time")
      case .notTLS: throw CheckFailure(words: "does not speak TLS", isSilent: false)
      case .closed:
        throw CheckFailure(words: "closed the connection of a check", isSilent: false)
      case .certificateRefused, .tlsVersion, .noCertificate: return
      default: throw CheckFailure(words: "failed a check: \(problem)")
      }
    }
    if case .status(401) = answer {
      state.withLock { _ = $0.anonymousOnly.insert(backend.id) }
    }
    guard case .status(let status) = answer,
      status >= 500 || status == 403 && shared.options.isForbiddenUnready
    else { return }
    throw CheckFailure(words: "says that it is not ready (\(status))", isSilent: false)
  }

  private func ask(_ backend: BackendTable.Backend) async throws -> HealthCheckResponse {
    let kind = shared.options.check
    let loop = group.next()
    let promise = loop.makePromise(of: HealthCheckResponse.self)
    let timeout = shared.options.checkTimeout
    let host = backend.name.description
    let isAnonymous = state.withLock { $0.anonymousOnly.contains(backend.id) }
    let context = isAnonymous ? anonymous : authenticated ?? anonymous
    let request = kind == .readyz ? request(to: host, anonymously: isAnonymous) : nil
    let bootstrap = ClientBootstrap(group: loop)
      .connectTimeout(min(timeout, shared.options.connectTimeout))
      .channelInitializer { channel in
        promise.futureResult.whenComplete { _ in channel.close(promise: nil) }
        return channel.eventLoop.makeCompletedFuture {
          guard kind != .connect, let context else { return }
          try channel.pipeline.syncOperations.addHandlers([
            try NIOSSLClientHandler(context: context, serverHostname: nil),
            HealthCheckHandler(promise, request: request),
          ])
        }
      }
    bootstrap.connect(to: backend.name).whenComplete { [shared] result in
      switch result {
      case .failure(let error): promise.fail(error)
      case .success(let channel):
        if backend.name.literal == nil, let address = channel.remoteAddress {
          shared.table.withLock { $0.resolve(backend.id, to: address) }
        }
        if kind == .connect { promise.succeed(.connected) }
        let deadline = loop.scheduleTask(in: timeout) {
          promise.fail(TransportError(.timedOut, subject: host))
        }
        promise.futureResult.whenComplete { _ in deadline.cancel() }
      }
    }
    return try await withTaskCancellationHandler {
      try await promise.futureResult.get()
    } onCancel: {
      promise.fail(CancellationError())
    }
  }

  private func request(to host: String, anonymously isAnonymous: Bool) -> String {
    "GET /readyz HTTP/1.1\r\nHost: \(host)\r\nUser-Agent: muster-proxy\r\nAccept: */*\r\n"
      + (isAnonymous ? "" : token.map { "Authorization: Bearer \($0)\r\n" } ?? "")
      + "Connection: close\r\n\r\n"
  }
}

/// How far a check got.
enum HealthCheckResponse: Sendable {
  case connected
  case handshake
  case status(Int)
}

/// Completes a promise with the server's answer.
private final class HealthCheckHandler: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private let promise: EventLoopPromise<HealthCheckResponse>
  /// The request to send; nil if the handshake is enough.
  private let request: String?
  private var head: [UInt8] = []
  private var isSecure = false

  init(_ promise: EventLoopPromise<HealthCheckResponse>, request: String?) {
    self.promise = promise
    self.request = request
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if case TLSUserEvent.handshakeCompleted = event {
      isSecure = true
      if let request {
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: request)), promise: nil)
      } else {
        promise.succeed(.handshake)
      }
    }
    context.fireUserInboundEventTriggered(event)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    head += unwrapInboundIn(data).readableBytesView.prefix(64)
    guard head.count >= 12 || head.contains(10) else { return }
    let words = String(decoding: head.prefix(64), as: UTF8.self).split(separator: " ")
    // A server that answers anything over TLS is healthy.
    let isHTTP = words.first?.hasPrefix("HTTP/1.") == true && words.count > 1
    promise.succeed(isHTTP ? Int(words[1].prefix(3)).map { .status($0) } ?? .handshake : .handshake)
    context.close(promise: nil)
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    ended(with: error)
    context.close(promise: nil)
  }

  func channelInactive(context: ChannelHandlerContext) {
    ended(with: ChannelError.eof)
    context.fireChannelInactive()
  }

  /// An error after the handshake is an answer too: a server that requires a client certificate
  /// says so only then.
  private func ended(with error: any Error) {
    if isSecure { promise.succeed(.handshake) } else { promise.fail(error) }
  }
}
