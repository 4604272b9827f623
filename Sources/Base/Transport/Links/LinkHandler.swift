import NIOCore
import NIOSSL
import NIOTLS

/// A connection between two nodes, from the TLS handshake to its end.
///
/// After the handshake has proved the peer's key, the node that dialled sends its greeting. The
/// other node checks greeting and key, and answers with its own greeting or a refusal. Only then do
/// frames flow, from the node that dialled to the other. ``end(_:afterWriting:)`` takes effect
/// once; nothing is delivered afterwards.
final class LinkHandler: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private enum State {
    case handshake, greeting, open, ended
  }

  /// The version of the greeting format; a peer with another version is refused before its greeting
  /// is parsed.
  private static let version: UInt8 = 1

  /// The dialled peer; nil for an inbound connection.
  let dialled: DialledPeer?
  private let table: LinkTable
  /// The SHA-256 of the peer's public key, known after the handshake.
  private(set) var keyDigest: [UInt8] = []
  /// The peer's id, once the link is open.
  private(set) var peer: UInt64?
  private(set) var remote: String
  /// What both ends have chosen in the handshake (ALPN); nil if one of them offers nothing.
  private(set) var agreedProtocol: String?

  private var state = State.handshake
  private var decoder: FrameDecoder
  private var received: [LinkFrame] = []
  private var context: ChannelHandlerContext?
  private var deadline: Scheduled<Void>?
  private var pendingWrites = 0
  private var closesWhenWritten = false

  init(table: LinkTable, dialled: DialledPeer?) {
    self.table = table
    self.dialled = dialled
    remote = dialled?.target.address.description ?? ""
    decoder = FrameDecoder(limit: table.shared.limits.greetingBytes + 1)
  }

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    if dialled == nil { remote = LinkTable.name(of: context.remoteAddress) }
    table.handlerAdded(on: context.channel)
    if context.channel.isActive { connectionOpened(context) }
  }

  func handlerRemoved(context: ChannelHandlerContext) {
    table.handlerRemoved(context.channel)
    deadline?.cancel()
    self.context = nil
  }

  func channelActive(context: ChannelHandlerContext) {
    connectionOpened(context)
    context.fireChannelActive()
  }

  private func connectionOpened(_ context: ChannelHandlerContext) {
    guard deadline == nil, state == .handshake else { return }
    if dialled == nil { remote = LinkTable.name(of: context.remoteAddress) }
    let limit = TimeAmount(table.shared.limits.greetingTimeout)
    deadline = context.eventLoop.assumeIsolated().scheduleTask(in: limit) { [weak self] in
      self?.end(.noGreeting)
    }
    table.connected(self)
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if case TLSUserEvent.handshakeCompleted(let agreed) = event {
      agreedProtocol = agreed
      handshakeCompleted(context)
    }
    context.fireUserInboundEventTriggered(event)
  }

  private func handshakeCompleted(_ context: ChannelHandlerContext) {
    guard state == .handshake else { return }
    do {
      guard let certificate = try context.pipeline.syncOperations.nioSSL_peerCertificate() else {
        return end(.failed(TransportError(.noCertificate, subject: remote)))
      }
      keyDigest = try TLSSettings.keyDigest(of: certificate)
    } catch {
      return end(.failed(TransportError(error, subject: remote)))
    }
    state = .greeting
    if dialled != nil { sendGreeting() }
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard state != .ended else { return }
    decoder.append(unwrapInboundIn(data))
    do throws(FrameDecoder.FrameError) {
      while state != .ended, let frame = try decoder.next() { handleFrame(frame) }
    } catch {
      switch error {
      case .empty: end(.emptyFrame)
      case .tooLarge(let bytes): end(.frameTooLarge(bytes))
      }
    }
  }

  private func handleFrame(_ frame: LinkFrame) {
    switch (state, dialled) {
    case (.open, nil) where frame.group < FrameDecoder.greetingGroup:
      received.append(frame)
    case (.greeting, _) where frame.group == FrameDecoder.greetingGroup:
      handleGreeting(frame.payload)
    case (.greeting, let peer?) where frame.group == FrameDecoder.refusalGroup:
      let id = peer.target.id
      table.shared.onEvent(.refused(peer: id, reply: Array(frame.payload.dropFirst())))
      end(.refusedByPeer)
    default: end(.unexpectedFrame(group: frame.group))
    }
  }

  private func handleGreeting(_ greeting: [UInt8]) {
    guard greeting.first == Self.version else {
      return end(.refusedPeer("its links speak version \(greeting.first ?? 0)"))
    }
    switch table.shared.admit(keyDigest, Array(greeting.dropFirst())) {
    case .refuse(let reply, let reason):
      writeControl(FrameDecoder.refusalGroup, reply)
      end(.refusedPeer(reason), afterWriting: true)
    case .accept(let id):
      if let wanted = dialled?.target.id, wanted != id { return end(.wrongPeer(id)) }
      peer = id
      state = .open
      deadline?.cancel()
      decoder.limit = table.shared.limits.frameBytes
      if dialled == nil { sendGreeting() }
      table.opened(self, peer: id)
    }
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    deliver()
    context.fireChannelReadComplete()
  }

  private func deliver() {
    guard let peer, !received.isEmpty else { return }
    let frames = received
    received = []
    let bytes = frames.reduce(0) { $0 + $1.payload.count }
    table.shared.count {
      $0.framesReceived += UInt64(frames.count)
      $0.bytesReceived += UInt64(bytes)
    }
    table.shared.onEvent(.frames(peer: peer, frames))
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    if state == .open, dialled != nil, let peer { table.flush(peer) }
    context.fireChannelWritabilityChanged()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    if let error = error as? NIOSSLError, error == .uncleanShutdown {
      end(.endOfStream)
    } else {
      end(.failed(TransportError(error, subject: remote)))
    }
  }

  func channelInactive(context: ChannelHandlerContext) {
    end(.endOfStream)
    context.fireChannelInactive()
  }

  // MARK: Writing and ending

  var isWritable: Bool { context?.channel.isWritable ?? false }

  /// Encodes frames into one write and flushes it.
  func write(_ frames: [LinkFrame]) {
    guard let context, !frames.isEmpty else { return }
    let bytes = frames.reduce(0) { $0 + $1.payload.count }
    var buffer = context.channel.allocator.buffer(
      capacity: bytes + frames.count * FrameDecoder.headerBytes)
    for frame in frames { FrameDecoder.encode(frame, into: &buffer) }
    pendingWrites += 1
    let promise = context.eventLoop.makePromise(of: Void.self)
    promise.futureResult.assumeIsolated().whenComplete { [self] _ in
      pendingWrites -= 1
      table.written(self, bytes: bytes, frames: frames.count)
      if closesWhenWritten, pendingWrites == 0 { self.context?.close(promise: nil) }
    }
    if frames[0].group < FrameDecoder.greetingGroup {
      table.shared.count {
        $0.framesSent += UInt64(frames.count)
        $0.bytesSent += UInt64(bytes)
      }
    }
    context.writeAndFlush(wrapOutboundOut(buffer), promise: promise)
  }

  private func sendGreeting() { writeControl(FrameDecoder.greetingGroup, table.shared.greeting()) }

  private func writeControl(_ group: UInt8, _ payload: [UInt8]) {
    write([LinkFrame(group: group, payload: [Self.version] + payload)])
  }

  /// Gives up a connection before its handshake, without an event, since other links take it.
  func abandon() {
    state = .ended
    deadline?.cancel()
  }

  /// Ends the link. The owner sees it closed at once. With `afterWriting` the connection stays open
  /// until queued frames are sent.
  func end(_ reason: LinkCloseReason, afterWriting: Bool = false) {
    guard state != .ended else { return }
    deliver()
    state = .ended
    deadline?.cancel()
    let waiting = table.ended(self, peer: peer, reason: reason)
    guard let context else { return }
    guard afterWriting, context.channel.isActive else {
      // Skip TLS's close_notify: a silent client would not answer it.
      let tls =
        reason == .tooManyPendingConnections
        ? try? context.pipeline.syncOperations.context(handlerType: NIOSSLServerHandler.self) : nil
      return (tls ?? context).close(promise: nil)
    }
    closesWhenWritten = true
    // In parts, so that `closeWhenStalled` can see progress.
    var part: [LinkFrame] = []
    var size = 0
    for frame in waiting {
      part.append(frame)
      size += frame.payload.count
      if size < LinkTable.batchBytes { continue }
      write(part)
      part = []
      size = 0
    }
    write(part)
    if pendingWrites == 0 { return context.close(promise: nil) }
    closeWhenStalled()
  }

  /// Closes the connection once the peer stops reading, so that it does not stay open for ever.
  private func closeWhenStalled() {
    guard let context else { return }
    let before = pendingWrites
    let pause = TimeAmount(table.shared.limits.unacknowledgedTimeout)
    context.eventLoop.assumeIsolated().scheduleTask(in: pause) { [weak self] in
      guard let self, let context = self.context else { return }
      if self.pendingWrites < before { return self.closeWhenStalled() }
      context.close(promise: nil)
    }
  }
}
