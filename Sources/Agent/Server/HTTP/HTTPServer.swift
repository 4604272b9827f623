// An HTTP server on one address. Each starts and stops independently: a node with a new identity
// replaces the certificate of its cluster port while the admin socket stays open.

import Basics
import Hummingbird
import HummingbirdCore
import HummingbirdTLS
import Logging
import Membership
import NIOCore
import Platform
import ServiceLifecycle
import Transport

final class HTTPServer: NodeService {
  private let group: ServiceGroup
  private let task: Task<Void, any Error>

  private init(group: ServiceGroup, task: Task<Void, any Error>) {
    self.group = group
    self.task = task
  }

  /// Starts a server and returns once it listens.
  /// - Parameter pendingConnections: limits idle connections on a port that anybody can reach.
  /// - Throws: `Failure` with the address if listening fails.
  static func start<Responder: HTTPResponder>(
    _ responder: Responder, on address: BindAddress, named name: String,
    tls: TLSChannelConfiguration?, pendingConnections: PendingConnections? = nil,
    loops: any EventLoopGroup, logger: Logger
  ) async throws -> HTTPServer
  where Responder.Context: InitializableFromSource<ApplicationRequestContextSource> {
    @Sendable func handlers() -> [any RemovableChannelHandler] {
      var handlers: [any RemovableChannelHandler] = [ConnectionRules.Installer(), ClientKey()]
      if let pendingConnections { handlers.append(PendingConnectionHandler(pendingConnections)) }
      return handlers
    }
    let configuration = HTTP1Channel.Configuration(
      additionalChannelHandlers: handlers(), idleTimeout: .seconds(120),
      httpDecoderConfiguration: .init(
        maxHeaderFieldSize: 8 << 10, maxHeaderListSize: 8 << 10, maxHeaderFieldCount: 100))
    let http = HTTPServerBuilder {
      DroppableConnections(base: HTTP1Channel(responder: $0, configuration: configuration))
    }
    let builder =
      if let tls {
        try HTTPServerBuilder.tls(http, configuration: tls)
      } else {
        http
      }
    var quietLogger = logger
    quietLogger.logLevel = max(logger.logLevel, .warning)
    let (outcome, report) = AsyncStream<(any Error)?>.makeStream()
    let application = Application(
      responder: responder, server: builder,
      configuration: .init(address: address, backlog: 1024),
      onServerRunning: { _ in report.yield(nil) }, eventLoopGroupProvider: .shared(loops),
      logger: quietLogger)
    let group = ServiceGroup(
      configuration: .init(
        services: [application], gracefulShutdownSignals: [], logger: quietLogger))
    let executor = LoopExecutor(loops.next())
    // Detached, because a request to another server may start this one, which must outlive it.
    let task = Task.detached(executorPreference: executor) {  // see above
      do {
        try await group.run()
      } catch {
        report.yield(error)
        throw error
      }
    }
    var started = outcome.makeAsyncIterator()
    if let error = await started.next() ?? nil {
      throw Failure("\(TransportError(error, subject: name))", .failed)
    }
    return HTTPServer(group: group, task: task)
  }

  /// Stops accepting connections and gives open requests two seconds to finish.
  func stop() async {
    await group.triggerGracefulShutdown()
    let task = task
    await withTaskGroup(of: Void.self) { race in
      race.addTask { _ = await task.result }
      race.addTask {
        try? await Task.sleep(for: .seconds(2))
        task.cancel()
      }
      await race.next()
      race.cancelAll()
    }
  }
}
