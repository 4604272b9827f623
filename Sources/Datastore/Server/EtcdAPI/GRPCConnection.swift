// Speaks gRPC on one HTTP/2 connection.

import NIOCore
import NIOHPACK
import NIOHTTP2

/// Turns frames into calls. It sits on swift-nio-http2's connection handler, without a channel for
/// each call: those cost more than most calls.
final class GRPCConnection: ChannelInboundHandler {
  typealias InboundIn = HTTP2Frame
  typealias OutboundOut = HTTP2Frame

  private let service: EtcdService
  /// Whether the client connected without TLS, which only programs on this machine can.
  let isLocal: Bool
  private var calls: [HTTP2StreamID: GRPCCall] = [:]
  private var context: ChannelHandlerContext?
  private var unacknowledged = 0
  private var willFlush = false

  /// How much a client may send ahead, on the whole connection and for one call.
  private static let window = (connection: 8 << 20, call: 4 << 20)
  private static let maxCalls = 20_000

  static let settings: HTTP2Settings = [
    HTTP2Setting(parameter: .maxConcurrentStreams, value: maxCalls),
    HTTP2Setting(parameter: .initialWindowSize, value: window.call),
    HTTP2Setting(parameter: .maxHeaderListSize, value: 64 << 10),
  ]

  /// Returns the handler below this one.
  static func http2Handler() -> NIOHTTP2Handler {
    var connection = NIOHTTP2Handler.ConnectionConfiguration()
    connection.initialSettings = settings
    // Headers wait while the socket is full, and each call has two.
    connection.maximumBufferedControlFrames = 3 * maxCalls
    return .grpc(.server, connection)
  }

  init(service: EtcdService, isLocal: Bool) {
    self.service = service
    self.isLocal = isLocal
  }

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    service.opened(self)
    if context.channel.isActive { enlargeWindow(context) }
  }

  func channelActive(context: ChannelHandlerContext) {
    enlargeWindow(context)
    context.fireChannelActive()
  }

  private func enlargeWindow(_ context: ChannelHandlerContext) {
    let frame = HTTP2Frame(
      streamID: .rootStream,
      payload: .windowUpdate(windowSizeIncrement: Self.window.connection - 65_535))
    context.writeAndFlush(wrapOutboundOut(frame), promise: nil)
  }

  func handlerRemoved(context: ChannelHandlerContext) {
    self.context = nil
    service.closed(self)
    for stream in calls.keys { cancel(stream) }
  }

  func channelInactive(context: ChannelHandlerContext) {
    for stream in calls.keys { cancel(stream) }
    context.fireChannelInactive()
  }

  /// Ends a call whose client is gone.
  private func cancel(_ stream: HTTP2StreamID) {
    guard let call = calls.removeValue(forKey: stream) else { return }
    call.counts?.ended(GRPCStatus(1, ""))
    call.ended()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    // Errors of a single stream reset it; the others end the connection.
    if error is NIOHTTP2Errors.StreamError { return }
    context.close(promise: nil)
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if let closed = event as? StreamClosedEvent { cancel(closed.streamID) }
    context.fireUserInboundEventTriggered(event)
  }

  var loop: (any EventLoop)? { context?.eventLoop }

  /// Closes the connection once all answers are sent.
  func close() { context?.close(promise: nil) }

  // MARK: Receiving

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let frame = unwrapInboundIn(data)
    switch frame.payload {
    case .headers(let headers): begin(frame.streamID, headers, context.eventLoop)
    case .data(let data):
      if case .byteBuffer(var bytes) = data.data {
        receive(&bytes, frame.streamID, isLast: data.endStream)
      }
    default: break
    }
  }

  private func begin(
    _ stream: HTTP2StreamID, _ frame: HTTP2Frame.FramePayload.Headers, _ loop: any EventLoop
  ) {
    // Trailers of a request have no path, and only say that the client is done.
    guard let path = frame.headers.first(name: ":path") else {
      calls[stream]?.clientDone()
      return
    }
    let call = GRPCCall(
      stream, method: path, needsLeader: frame.headers.first(name: "hasleader") == "true",
      connection: self)
    calls[stream] = call
    guard frame.headers.isGRPC else { return sendPage(for: call, frame.headers) }
    service.begin(call, on: loop)
    if frame.endStream { call.clientDone() }
  }

  /// Answers a request of curl or Prometheus, which choose HTTP/2 where TLS offers it.
  private func sendPage(for call: GRPCCall, _ request: HPACKHeaders) {
    call.hasRequest = true
    service.page(request.first(name: ":method") ?? "", call.method) { [self] page in
      guard calls.removeValue(forKey: call.stream) != nil else { return }
      call.ended()
      for payload in page.frames(for: request) { write(payload, call.stream, nil) }
    }
  }

  private func receive(_ bytes: inout ByteBuffer, _ stream: HTTP2StreamID, isLast: Bool) {
    unacknowledged += bytes.readableBytes
    if unacknowledged > Self.window.connection / 2 {
      giveBack(&unacknowledged, .rootStream)
    }
    guard let call = calls[stream], call.isOpen else { return }
    call.unacknowledged += bytes.readableBytes
    if !isLast, call.unacknowledged > Self.window.call / 2 {
      giveBack(&call.unacknowledged, stream)
    }
    call.append(&bytes)
    do throws(GRPCStatus) {
      while let message = try call.nextMessage() {
        if let onMessage = call.onMessage {
          onMessage(message)
        } else if !call.hasRequest {
          call.hasRequest = true
          service.answer(call, message)
        }
      }
    } catch {
      return call.finish(error)
    }
    if isLast { call.clientDone() }
  }

  private func giveBack(_ count: inout Int, _ stream: HTTP2StreamID) {
    let frame = HTTP2Frame(
      streamID: stream, payload: .windowUpdate(windowSizeIncrement: count))
    count = 0
    context?.writeAndFlush(wrapOutboundOut(frame), promise: nil)
  }

  // MARK: Sending

  private static let responseHeaders: HPACKHeaders = [
    ":status": "200", "content-type": "application/grpc",
  ]
  private static let okTrailers: HPACKHeaders = ["grpc-status": "0", "grpc-message": ""]

  func writeHeaders(of call: GRPCCall) {
    write(.headers(.init(headers: Self.responseHeaders)), call.stream, nil)
  }

  func write(_ bytes: ByteBuffer, of call: GRPCCall, tracksProgress: Bool) {
    var promise: EventLoopPromise<Void>?
    if tracksProgress, let context {
      let count = bytes.readableBytes
      let written = context.eventLoop.makePromise(of: Void.self)
      written.futureResult.assumeIsolated().whenComplete { [weak call] _ in call?.sent(count) }
      promise = written
    }
    write(.data(.init(data: .byteBuffer(bytes))), call.stream, promise)
  }

  func finish(_ call: GRPCCall, _ status: GRPCStatus, isFirst: Bool) {
    calls[call.stream] = nil
    call.counts?.ended(status)
    let trailers = Self.trailers(status, isFirst: isFirst)
    write(.headers(.init(headers: trailers, endStream: true)), call.stream, nil)
  }

  /// Returns the headers with which a call ends.
  /// - Parameter isFirst: Whether the server has sent no other headers.
  static func trailers(_ status: GRPCStatus, isFirst: Bool) -> HPACKHeaders {
    var trailers = okTrailers
    if status.code != 0 {
      trailers = ["grpc-status": "\(status.code)", "grpc-message": status.escapedMessage]
    }
    guard isFirst else { return trailers }
    var all = responseHeaders
    all.add(contentsOf: trailers)
    return all
  }

  private func write(
    _ payload: HTTP2Frame.FramePayload, _ stream: HTTP2StreamID, _ promise: EventLoopPromise<Void>?
  ) {
    guard let context else {
      promise?.fail(ChannelError.ioOnClosedChannel)
      return
    }
    context.write(wrapOutboundOut(HTTP2Frame(streamID: stream, payload: payload)), promise: promise)
    flushSoon(context)
  }

  /// Sends everything that is written in this turn of the event loop at once.
  private func flushSoon(_ context: ChannelHandlerContext) {
    guard !willFlush else { return }
    willFlush = true
    context.eventLoop.assumeIsolated().execute { [weak self] in
      self?.willFlush = false
      self?.context?.flush()
    }
  }
}

extension NIOHTTP2Handler {
  /// Returns a handler that lets its peer ping and cancel calls at any rate.
  ///
  /// grpc-go sends a ping whenever data arrives, and a busy client may cancel thousands of calls at
  /// once. A limit would protect nothing, because every client may delete all objects.
  static func grpc(_ mode: ParserMode, _ connection: ConnectionConfiguration) -> NIOHTTP2Handler {
    var connection = connection
    var stream = StreamConfiguration()
    // The limits have no switch, and reserve memory for their count. So they count for no time.
    connection.controlFrameRateLimit.windowLength = .nanoseconds(-1)
    stream.streamResetFrameRateLimit.windowLength = .nanoseconds(-1)
    return NIOHTTP2Handler(
      mode: mode, connectionConfiguration: connection, streamConfiguration: stream)
  }
}

extension HPACKHeaders {
  /// Whether a request is a call, and does not ask for a page.
  var isGRPC: Bool { first(name: "content-type")?.hasPrefix("application/grpc") == true }
}
