// Calls with any number of messages, such as watches. `GRPCClient` has none.

import DatastoreServer
import NIOCore
import NIOHPACK
import NIOHTTP2
import NIOPosix

/// A call to a server of etcd's API, on a connection of its own.
package final class StreamingCall: Sendable {
  private let channel: any Channel
  private let frames: NIOLoopBound<CallFrames>
  private let messages: AsyncThrowingStream<[UInt8], any Error>

  /// Connects to a node's socket and begins the call.
  /// - Parameters:
  ///   - method: Like `/etcdserverpb.Watch/Watch`.
  ///   - needsLeader: Whether the call shall end if there is no leader.
  package init(_ method: String, on socket: String, needsLeader: Bool = false) async throws {
    let (messages, received) = AsyncThrowingStream<[UInt8], any Error>.makeStream()
    let channel = try await ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup)
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          let pipeline = channel.pipeline.syncOperations
          try pipeline.addHandler(CallFrames.http2Handler())
          try pipeline.addHandler(CallFrames(received, loop: channel.eventLoop))
        }
      }
      .connect(unixDomainSocketPath: socket).get()
    frames = try await channel.eventLoop.submit {
      let frames = try channel.pipeline.syncOperations.handler(type: CallFrames.self)
      frames.begin(method, needsLeader: needsLeader)
      return NIOLoopBound(frames, eventLoop: channel.eventLoop)
    }.get()
    self.channel = channel
    self.messages = messages
  }

  /// Sends messages in one piece, so that the server gets them at once.
  package func send(_ messages: [[UInt8]]) {
    channel.eventLoop.execute { [frames] in frames.value.send(messages) }
  }

  /// Returns the next message; nil once the server has ended the call.
  /// - Throws: `GRPCStatus` if the server refused the call; else why the connection failed.
  package func next() async throws -> [UInt8]? {
    var iterator = messages.makeAsyncIterator()
    return try await iterator.next()
  }

  /// Reads on, or stops reading: the server can then send 64 KiB more.
  package func setReading(_ isReading: Bool) async throws {
    try await channel.eventLoop.submit { [frames] in
      frames.value.setReading(isReading)
    }.get()
  }

  /// Tells the server that no further message follows.
  package func endSending() {
    channel.eventLoop.execute { [frames] in frames.value.endSending() }
  }

  /// Sends pings at once, and waits for their answers.
  package func ping(count: Int = 1) async throws {
    try await channel.eventLoop.flatSubmit { [frames] in
      EventLoopFuture.andAllSucceed(
        (0..<count).map { _ in frames.value.ping() }, on: frames.eventLoop)
    }.get()
  }

  /// Begins further calls on this connection, and cancels each at once.
  package func cancelCalls(count: Int) {
    channel.eventLoop.execute { [frames] in frames.value.cancelCalls(count: count) }
  }

  package func close() async { try? await channel.close() }
}

/// The frames of a connection with one call, on its event loop.
private final class CallFrames: ChannelInboundHandler {
  typealias InboundIn = HTTP2Frame
  typealias OutboundOut = HTTP2Frame

  private static let stream = HTTP2StreamID(1)

  private let messages: AsyncThrowingStream<[UInt8], any Error>.Continuation
  private let loop: any EventLoop
  private var context: ChannelHandlerContext?
  private var received = ByteBuffer()
  private var isReading = true
  /// The bytes that the server may not send again before this client says so.
  private var unacknowledged = 0
  /// The client says so at the latest when the server has sent so much.
  private static let halfWindow = 32 << 10
  private var pings: [EventLoopPromise<Void>] = []

  init(
    _ messages: AsyncThrowingStream<[UInt8], any Error>.Continuation, loop: any EventLoop
  ) {
    self.messages = messages
    self.loop = loop
  }

  static func http2Handler() -> NIOHTTP2Handler {
    var connection = NIOHTTP2Handler.ConnectionConfiguration()
    // Answers to pings count as well.
    connection.controlFrameRateLimit.maximumCount = 10_000
    return NIOHTTP2Handler(mode: .client, connectionConfiguration: connection)
  }

  func handlerAdded(context: ChannelHandlerContext) { self.context = context }
  func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

  func channelInactive(context: ChannelHandlerContext) {
    end(ChannelError.eof)
    context.fireChannelInactive()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    end(error)
    context.close(promise: nil)
  }

  private func end(_ error: (any Error)?) {
    messages.finish(throwing: error)
    for ping in pings { ping.fail(error ?? ChannelError.eof) }
    pings = []
  }

  // MARK: Sending

  private func write(
    _ payload: HTTP2Frame.FramePayload, _ stream: HTTP2StreamID = CallFrames.stream
  ) {
    context?.writeAndFlush(
      wrapOutboundOut(HTTP2Frame(streamID: stream, payload: payload)), promise: nil)
  }

  func begin(_ method: String, needsLeader: Bool, _ stream: HTTP2StreamID = CallFrames.stream) {
    let headers: HPACKHeaders = [
      ":method": "POST", ":scheme": "http", ":path": method, ":authority": "localhost",
      "content-type": "application/grpc", "te": "trailers", "hasleader": "\(needsLeader)",
    ]
    write(.headers(.init(headers: headers)), stream)
  }

  func endSending() { write(.data(.init(data: .byteBuffer(ByteBuffer()), endStream: true))) }

  func cancelCalls(count: Int) {
    for number in 1...count {
      let stream = HTTP2StreamID(2 * number + 1)
      begin("/etcdserverpb.KV/Range", needsLeader: false, stream)
      write(.rstStream(.cancel), stream)
    }
  }

  func send(_ messages: [[UInt8]]) {
    if messages.isEmpty { return }
    var bytes = ByteBuffer()
    for message in messages {
      bytes.writeInteger(0 as UInt8)
      bytes.writeInteger(UInt32(message.count))
      bytes.writeBytes(message)
    }
    write(.data(.init(data: .byteBuffer(bytes))))
  }

  func ping() -> EventLoopFuture<Void> {
    let answer = loop.makePromise(of: Void.self)
    pings.append(answer)
    write(.ping(HTTP2PingData(), ack: false), .rootStream)
    return answer.futureResult
  }

  func setReading(_ isReading: Bool) {
    self.isReading = isReading
    acknowledge()
  }

  private func acknowledge() {
    guard isReading, unacknowledged >= Self.halfWindow else { return }
    for stream in [.rootStream, Self.stream] {
      write(.windowUpdate(windowSizeIncrement: unacknowledged), stream)
    }
    unacknowledged = 0
  }

  // MARK: Receiving

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    switch unwrapInboundIn(data).payload {
    case .headers(let frame):
      guard let code = frame.headers.first(name: "grpc-status").flatMap({ Int($0) }) else { return }
      let text = frame.headers.first(name: "grpc-message") ?? ""
      end(code == 0 ? nil : GRPCStatus(code, text))
    case .data(let data):
      guard case .byteBuffer(var bytes) = data.data else { return }
      unacknowledged += bytes.readableBytes
      received.writeBuffer(&bytes)
      while let message = nextMessage() { messages.yield(message) }
      received.discardReadBytes()
      acknowledge()
    case .rstStream(let code): end(GRPCStatus(14, "the server ended the call: \(code)"))
    case .goAway(_, let code, _): end(GRPCStatus(14, "the server ends the connection: \(code)"))
    case .ping(_, ack: true) where !pings.isEmpty: pings.removeFirst().succeed()
    default: break
    }
  }

  private func nextMessage() -> [UInt8]? {
    guard let length = received.getInteger(at: received.readerIndex + 1, as: UInt32.self),
      received.readableBytes >= 5 + Int(length)
    else { return nil }
    received.moveReaderIndex(forwardBy: 5)
    return received.readBytes(length: Int(length))
  }
}
