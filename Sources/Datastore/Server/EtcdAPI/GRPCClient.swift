// Calls gRPC servers: this node's datastore, those whose data is copied, and containerd.

package import NIOCore
import NIOHPACK
import NIOHTTP2
import NIOPosix
package import NIOSSL

/// A connection to a server. Each call has one request and one answer.
package final class GRPCClient: Sendable {
  /// Where a server is.
  package enum Server: Sendable {
    case socket(path: String)
    /// Without TLS settings it is called in plain text.
    case address(host: String, port: Int, tls: NIOSSLContext?)
  }

  private let channel: any Channel
  private let calls: NIOLoopBound<ClientCalls>

  private init(_ channel: any Channel, _ calls: NIOLoopBound<ClientCalls>) {
    self.channel = channel
    self.calls = calls
  }

  /// Connects to a server. TLS begins with the first call.
  package static func connect(to server: Server) async throws -> GRPCClient {
    let bootstrap = ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup)
      .connectTimeout(.seconds(10))
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try prepare(channel, for: server)
        }
      }
    let connected =
      switch server {
      case .socket(let path): bootstrap.connect(unixDomainSocketPath: path)
      case .address(let host, let port, _): bootstrap.connect(host: host, port: port)
      }
    let channel = try await connected.get()
    let calls = try await channel.eventLoop.submit {
      NIOLoopBound(
        try channel.pipeline.syncOperations.handler(type: ClientCalls.self),
        eventLoop: channel.eventLoop)
    }.get()
    return GRPCClient(channel, calls)
  }

  private static func prepare(_ channel: any Channel, for server: Server) throws {
    let pipeline = channel.pipeline.syncOperations
    var authority = "localhost"
    var isEncrypted = false
    if case .address(let host, let port, let tls) = server {
      authority = host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
      if let tls {
        isEncrypted = true
        // An address is compared with the certificate as well, but may not be sent as a name.
        let isAddress = (try? SocketAddress(ipAddress: host, port: port)) != nil
        try pipeline.addHandler(
          NIOSSLClientHandler(context: tls, serverHostname: isAddress ? nil : host))
      }
    }
    try pipeline.addHandler(ClientCalls.http2Handler())
    try pipeline.addHandler(
      ClientCalls(authority: authority, isEncrypted: isEncrypted, loop: channel.eventLoop))
  }

  /// Sends a request and returns the answer.
  /// - Parameters:
  ///   - method: Like `/etcdserverpb.KV/Range`.
  ///   - maxBytes: The largest answer.
  /// - Throws: `GRPCStatus` if the server refuses or does not answer in time; else why the
  ///   connection failed.
  package func call(
    _ method: String, _ request: [UInt8], timeout: TimeAmount = .seconds(30),
    maxBytes: Int = 64 << 20
  ) async throws -> [UInt8] {
    try await channel.eventLoop.flatSubmit { [calls] in
      calls.value.call(method, request, timeout: timeout, maxBytes: maxBytes)
    }.get()
  }

  /// Closes the connection, which the server may have closed already.
  package func close() async { try? await channel.close() }
}

/// The calls of one connection, on its event loop.
private final class ClientCalls: ChannelInboundHandler {
  typealias InboundIn = HTTP2Frame
  typealias OutboundOut = HTTP2Frame

  private struct PendingCall {
    let answer: EventLoopPromise<[UInt8]>
    let timeout: Scheduled<Void>
    let maxBytes: Int
    var received = ByteBuffer()

    /// Whether the answer is too large, which its first five bytes announce.
    var isTooLarge: Bool {
      let announced = received.getInteger(at: received.readerIndex + 1, as: UInt32.self) ?? 0
      return max(Int(announced), received.readableBytes) > maxBytes
    }
  }

  private let authority: String
  private let isEncrypted: Bool
  private let loop: any EventLoop
  private var calls: [HTTP2StreamID: PendingCall] = [:]
  private var lastStream = -1
  private var context: ChannelHandlerContext?
  /// Why the connection failed.
  private var failure: (any Error)?

  /// How much a server may send ahead in one call.
  private static let window = 4 << 20
  /// Raises the connection's window from 65,535 bytes to almost the largest one. What the server
  /// has sent ahead for a cancelled call is dropped unseen, and so is never given back.
  private static let connectionWindow = Int(Int32.max) - window

  init(authority: String, isEncrypted: Bool, loop: any EventLoop) {
    self.authority = authority
    self.isEncrypted = isEncrypted
    self.loop = loop
  }

  static func http2Handler() -> NIOHTTP2Handler {
    var connection = NIOHTTP2Handler.ConnectionConfiguration()
    connection.initialSettings = [
      HTTP2Setting(parameter: .enablePush, value: 0),
      HTTP2Setting(parameter: .initialWindowSize, value: window),
      HTTP2Setting(parameter: .maxHeaderListSize, value: 64 << 10),
    ]
    return .grpc(.client, connection)
  }

  func handlerAdded(context: ChannelHandlerContext) { self.context = context }
  func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

  func channelInactive(context: ChannelHandlerContext) {
    fail(failure ?? ChannelError.eof)
    context.fireChannelInactive()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    if failure == nil { failure = error }
    context.close(promise: nil)
  }

  private func fail(_ error: any Error) {
    failure = error
    for stream in calls.keys { end(stream, .failure(error)) }
  }

  // MARK: Sending

  func call(
    _ method: String, _ request: [UInt8], timeout: TimeAmount, maxBytes: Int
  ) -> EventLoopFuture<[UInt8]> {
    guard let context, context.channel.isActive, failure == nil else {
      return loop.makeFailedFuture(failure ?? ChannelError.ioOnClosedChannel)
    }
    if lastStream < 0 { giveBack(Self.connectionWindow, [.rootStream]) }
    lastStream += 2
    let stream = HTTP2StreamID(lastStream)
    let answer = loop.makePromise(of: [UInt8].self)
    let seconds = max(1, timeout.nanoseconds / 1_000_000_000)
    let expiry = loop.assumeIsolated().scheduleTask(in: timeout) {
      self.cancel(stream, GRPCStatus(4, "no answer to \(method) within \(seconds) s"))
    }
    calls[stream] = PendingCall(answer: answer, timeout: expiry, maxBytes: maxBytes)
    let headers: HPACKHeaders = [
      ":method": "POST", ":scheme": isEncrypted ? "https" : "http", ":path": method,
      ":authority": authority, "content-type": "application/grpc", "te": "trailers",
      "user-agent": "muster", "grpc-timeout": "\(seconds)S",
    ]
    var bytes = ByteBuffer()
    bytes.reserveCapacity(5 + request.count)
    bytes.writeInteger(0 as UInt8)
    bytes.writeInteger(UInt32(request.count))
    bytes.writeBytes(request)
    write(.headers(.init(headers: headers)), stream)
    write(.data(.init(data: .byteBuffer(bytes), endStream: true)), stream)
    context.flush()
    return answer.futureResult
  }

  private func write(_ payload: HTTP2Frame.FramePayload, _ stream: HTTP2StreamID) {
    context?.write(wrapOutboundOut(HTTP2Frame(streamID: stream, payload: payload)), promise: nil)
  }

  /// Ends a call that the server has not ended.
  private func cancel(_ stream: HTTP2StreamID, _ reason: GRPCStatus) {
    guard calls[stream] != nil else { return }
    end(stream, .failure(reason))
    write(.rstStream(.cancel), stream)
    context?.flush()
  }

  private func end(_ stream: HTTP2StreamID, _ result: Result<[UInt8], any Error>) {
    guard let call = calls.removeValue(forKey: stream) else { return }
    call.timeout.cancel()
    call.answer.completeWith(result)
  }

  // MARK: Receiving

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let frame = unwrapInboundIn(data)
    switch frame.payload {
    case .headers(let headers): receive(headers, frame.streamID)
    case .data(let data):
      guard case .byteBuffer(var bytes) = data.data else { return }
      giveBack(bytes.readableBytes, data.endStream ? [.rootStream] : [.rootStream, frame.streamID])
      calls[frame.streamID]?.received.writeBuffer(&bytes)
      if calls[frame.streamID]?.isTooLarge == true { cancel(frame.streamID, .answerTooLarge) }
    case .rstStream(let code):
      end(frame.streamID, .failure(GRPCStatus(14, "the server ended the call: \(code)")))
    default: break
    }
  }

  private func giveBack(_ count: Int, _ streams: [HTTP2StreamID]) {
    guard count > 0 else { return }
    for stream in streams { write(.windowUpdate(windowSizeIncrement: count), stream) }
    context?.flush()
  }

  private func receive(_ frame: HTTP2Frame.FramePayload.Headers, _ stream: HTTP2StreamID) {
    let headers = frame.headers
    if let code = headers.first(name: "grpc-status").flatMap({ Int($0) }) {
      let status = GRPCStatus(code, escaped: headers.first(name: "grpc-message") ?? "")
      end(stream, code == 0 ? message(of: stream) : .failure(status))
    } else if let status = headers.first(name: ":status"), status != "200" {
      cancel(stream, GRPCStatus(14, "the server answers with the HTTP status \(status)"))
    } else if frame.endStream {
      end(stream, .failure(GRPCStatus(13, "the server's answer has no end")))
    }
  }

  /// Returns the one message that a call has received.
  private func message(of stream: HTTP2StreamID) -> Result<[UInt8], any Error> {
    guard var received = calls[stream]?.received, received.readInteger(as: UInt8.self) == 0,
      let length = received.readInteger(as: UInt32.self), received.readableBytes == Int(length),
      let message = received.readBytes(length: Int(length))
    else { return .failure(GRPCStatus(13, "the server's answer is not one message")) }
    return .success(message)
  }
}

extension GRPCStatus {
  /// The client refused an answer because of its size.
  package static let answerTooLarge = GRPCStatus(8, "the server's answer is too large")
}
