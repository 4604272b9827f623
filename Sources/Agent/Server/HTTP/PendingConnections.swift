// Limits connections from unknown clients.
//
// Anybody who reaches a port can open connections and send nothing. Their number and duration are
// limited, so that members and the commands of this machine always find a free file descriptor.

import Basics
import Logging
import Membership
import NIOCore
import NIOHTTPTypes
import NIOSSL
import Platform
import Synchronization

/// The agent's connections that belong to no member and have no active request.
final class PendingConnections: Sendable {
  /// How long a client may take to send its first request.
  static let requestTimeout = TimeAmount.seconds(10)

  private struct PendingConnection {
    var number: UInt64
    var close: @Sendable () -> Void
  }
  private struct State {
    var waiting: [ObjectIdentifier: PendingConnection] = [:]
    var next: UInt64 = 0
    /// When a refused connection was last logged.
    var lastWarning: NIODeadline?
  }
  private let state = Mutex(State())
  /// The maximum number of pending connections.
  private let limit: Int
  /// Descriptors from this number on are reserved for local commands.
  private let ceiling: Int
  private let isMember: @Sendable (Digest) -> Bool
  private let logger: Logger

  init(
    limit: Int = OpenFiles.maxPendingConnections, ceiling: Int = OpenFiles.ceiling, logger: Logger,
    isMember: @escaping @Sendable (Digest) -> Bool
  ) {
    self.limit = limit
    self.ceiling = ceiling
    self.logger = logger
    self.isMember = isMember
  }

  func isMember(_ key: Digest) -> Bool { isMember(key) }

  /// Returns whether a connection with this descriptor leaves enough free ones.
  func hasRoom(for descriptor: Int) -> Bool {
    guard descriptor >= ceiling else { return true }
    let now = NIODeadline.now()
    let shouldLog = state.withLock { state in
      if let lastWarning = state.lastWarning, now < lastWarning + .minutes(1) { return false }
      state.lastWarning = now
      return true
    }
    if shouldLog {
      logger.warning(
        """
        turned connections away: \(ceiling) files are open, and the rest of the limit \
        (ulimit -n) is kept for the commands of this machine
        """)
    }
    return false
  }

  /// Adds a connection that waits for its client. Closes the oldest one if there are too many.
  func add(_ id: ObjectIdentifier, close: @escaping @Sendable () -> Void) {
    let oldest = state.withLock { state -> PendingConnection? in
      state.next += 1
      state.waiting[id] = PendingConnection(number: state.next, close: close)
      guard state.waiting.count > limit,
        let oldest = state.waiting.min(by: { $0.value.number < $1.value.number })
      else { return nil }
      return state.waiting.removeValue(forKey: oldest.key)
    }
    oldest?.close()
  }

  func remove(_ id: ObjectIdentifier) {
    state.withLock { _ = $0.waiting.removeValue(forKey: id) }
  }
}

/// Tracks one connection, between the HTTP codec and the server.
final class PendingConnectionHandler: ChannelDuplexHandler, RemovableChannelHandler {
  typealias InboundIn = HTTPRequestPart
  typealias OutboundIn = HTTPResponsePart

  private let pendingConnections: PendingConnections
  private var isMember = false
  private var isWaiting = false
  /// The number of complete requests without a response.
  private var requests = 0
  private var deadline: Scheduled<Void>?

  init(_ pendingConnections: PendingConnections) {
    self.pendingConnections = pendingConnections
  }

  func handlerAdded(context: ChannelHandlerContext) {
    let channel = context.channel
    let descriptor = try? context.pipeline.syncOperations.withUnsafeTransportIfAvailable(
      of: NIOBSDSocket.Handle.self
    ) { Int($0) }
    guard pendingConnections.hasRoom(for: descriptor ?? 0) else {
      return channel.eventLoop.execute { Self.close(channel) }
    }
    deadline = channel.eventLoop.scheduleTask(in: PendingConnections.requestTimeout) {
      Self.close(channel)
    }
    wait(context)
  }

  func handlerRemoved(context: ChannelHandlerContext) {
    deadline?.cancel()
    pendingConnections.remove(ObjectIdentifier(self))
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    if case .end = unwrapInboundIn(data) {
      deadline.take()?.cancel()
      requests += 1
      if isWaiting, requests > 0 {
        isWaiting = false
        pendingConnections.remove(ObjectIdentifier(self))
      }
    }
    context.fireChannelRead(data)
  }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    if case .end = unwrapOutboundIn(data) {
      requests -= 1
      if !isMember { checkMember(context) }
      if requests <= 0 { wait(context) }
    }
    context.write(data, promise: promise)
  }

  private func wait(_ context: ChannelHandlerContext) {
    guard !isMember, !isWaiting else { return }
    isWaiting = true
    let channel = context.channel
    pendingConnections.add(ObjectIdentifier(self)) {
      channel.eventLoop.execute { Self.close(channel) }
    }
  }

  /// Checks whether the completed handshake proved a member's key.
  private func checkMember(_ context: ChannelHandlerContext) {
    isMember = context.pipeline.syncOperations.clientKey.map(pendingConnections.isMember) ?? false
  }

  /// Closes immediately. A normal TLS shutdown would wait for a client that may never answer.
  private static func close(_ channel: any Channel) {
    let tls = try? channel.pipeline.syncOperations.context(handlerType: NIOSSLServerHandler.self)
    if let tls { tls.close(promise: nil) } else { channel.close(promise: nil) }
  }
}
