// gRPC over HTTP/2 without TLS, as far as clients of the datastore need it.
//
// A load generator takes processor time from the servers that it measures. So this is smaller than
// swift-nio-http2: the headers of a call are a few bytes after the first one, and all requests that
// follow from one read leave with one write.

import NIOCore
import NIOHPACK
import NIOPosix

/// Why a call has no answer.
private struct CallFailure: Error, CustomStringConvertible {
  let description: String
  init(_ text: String) { description = text }
}

/// A connection with any number of open calls, all of one method.
final class GRPCConnection: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  enum Method: String {
    case range = "/etcdserverpb.KV/Range"
    case transaction = "/etcdserverpb.KV/Txn"
    case watch = "/etcdserverpb.Watch/Watch"
  }

  private struct Call {
    let received: (Result<[UInt8], any Error>) -> Void
    var bytes = ByteBuffer()
  }

  private let method: Method
  private let authority: String
  private var context: ChannelHandlerContext?
  private var failure: any Error = CallFailure("the connection was closed")

  private var calls: [UInt32: Call] = [:]
  private var lastStream: UInt32 = 0
  /// Whole requests that wait for the server's flow control.
  private var waiting: CircularBuffer<(frames: ByteBuffer, dataBytes: Int)> = []
  private var sendWindow = 65_535

  private var input = ByteBuffer()
  private var output = ByteBuffer()
  private var isReading = false
  private var decoder = HPACKDecoder(allocator: ByteBufferAllocator())
  private var unacknowledged = 0

  private static let largestWindow = 1 << 31 - 1

  private init(_ method: Method, authority: String) {
    self.method = method
    self.authority = authority
  }

  /// Connects to HOST:PORT.
  static func connect(
    to address: String, for method: Method, on loop: any EventLoop
  ) throws -> NIOLoopBound<GRPCConnection> {
    let parts = address.split(separator: ":")
    guard parts.count == 2, let port = Int(parts[1]) else {
      throw Usage("\(address) is not HOST:PORT")
    }
    return try ClientBootstrap(group: loop)
      .channelOption(.tcpOption(.tcp_nodelay), value: 1)
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(
            GRPCConnection(method, authority: address))
        }
      }
      .connect(host: String(parts[0]), port: port)
      .flatMapThrowing { channel in
        let handler = try channel.pipeline.syncOperations.handler(type: GRPCConnection.self)
        return NIOLoopBound(handler, eventLoop: loop)
      }.wait()
  }

  var isOpen: Bool { context?.channel.isActive ?? false }

  func handlerAdded(context: ChannelHandlerContext) { self.context = context }
  func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

  func channelActive(context: ChannelHandlerContext) {
    output.writeString("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
    // No pushes, and no limit for what a call receives.
    output.writeFrame(.settings, length: 12)
    output.writeMultipleIntegers(UInt16(2), UInt32(0), UInt16(4), UInt32(Self.largestWindow))
    enlargeWindow(by: Self.largestWindow - 65_535)
    flush()
  }

  func channelInactive(context: ChannelHandlerContext) {
    self.context = nil
    let open = calls.values
    calls = [:]
    for call in open { call.received(.failure(failure)) }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    failure = error
    context.close(promise: nil)
  }

  // MARK: Sending

  /// Sends a request of up to 16 KiB.
  /// - Parameter received: Takes the answer, or each message of a watch.
  func call(_ request: [UInt8], received: @escaping (Result<[UInt8], any Error>) -> Void) {
    guard isOpen else { return received(.failure(failure)) }
    let isFirst = lastStream == 0
    lastStream = isFirst ? 1 : lastStream + 2
    calls[lastStream] = Call(received: received)

    let block = isFirst ? firstHeaders : Self.laterHeaders
    var frames = ByteBuffer()
    frames.reserveCapacity(request.count + block.count + 23)
    frames.writeFrame(.headers, Flags.endHeaders, stream: lastStream, length: block.count)
    frames.writeBytes(block)
    let flags = method == .watch ? 0 : Flags.endStream
    frames.writeFrame(.data, flags, stream: lastStream, length: request.count + 5)
    frames.writeMultipleIntegers(UInt8(0), UInt32(request.count))
    frames.writeBytes(request)
    waiting.append((frames, request.count + 5))
    sendWaiting()
  }

  /// The server adds the last four headers to its table.
  private var firstHeaders: [UInt8] {
    var block: [UInt8] = [0x83, 0x86]  // :method POST, :scheme http
    for (name, value) in [
      (":path", method.rawValue), (":authority", authority), ("content-type", "application/grpc"),
      ("te", "trailers"),
    ] {
      block.append(0x40)
      for text in [name, value] { block += [UInt8(text.utf8.count)] + Array(text.utf8) }
    }
    return block
  }

  /// The same headers by their places in the table.
  private static let laterHeaders: [UInt8] = [0x83, 0x86, 0xc1, 0xc0, 0xbf, 0xbe]

  private func sendWaiting() {
    while var next = waiting.first, next.dataBytes <= sendWindow {
      sendWindow -= next.dataBytes
      output.writeBuffer(&next.frames)
      waiting.removeFirst()
    }
    flush()
  }

  private func flush() {
    guard !isReading, output.readableBytes > 0, let context else { return }
    context.writeAndFlush(wrapOutboundOut(output), promise: nil)
    output = ByteBuffer()
  }

  // MARK: Frames

  fileprivate enum FrameType: UInt8 {
    case data = 0
    case headers = 1
    case reset = 3
    case settings = 4
    case ping = 6
    case goAway = 7
    case windowUpdate = 8
  }

  private enum Flags {
    static let acknowledge: UInt8 = 0x1
    static let endStream: UInt8 = 0x1
    static let endHeaders: UInt8 = 0x4
  }

  private func enlargeWindow(by count: Int) {
    output.writeFrame(.windowUpdate, length: 4)
    output.writeInteger(UInt32(count))
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    var bytes = unwrapInboundIn(data)
    isReading = true
    input.append(&bytes)
    while let head = input.getInteger(at: input.readerIndex, as: UInt32.self),
      let frame = input.getSlice(at: input.readerIndex + 9, length: Int(head >> 8)),
      let (_, flags, stream) = input.readMultipleIntegers(as: (UInt32, UInt8, UInt32).self)
    {
      input.moveReaderIndex(forwardBy: frame.readableBytes)
      if let type = FrameType(rawValue: UInt8(head & 0xff)) {
        receive(type, flags, stream, frame)
      }
    }
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    isReading = false
    flush()
  }

  private func receive(_ type: FrameType, _ flags: UInt8, _ stream: UInt32, _ frame: ByteBuffer) {
    var frame = frame
    switch type {
    case .data: receiveData(&frame, stream)
    case .headers: receiveHeaders(&frame, stream, isLast: flags & Flags.endStream != 0)
    case .reset: end(stream, CallFailure("the server ended the call"))
    case .settings where flags & Flags.acknowledge == 0:
      output.writeFrame(.settings, Flags.acknowledge, length: 0)
    case .ping where flags & Flags.acknowledge == 0:
      output.writeFrame(.ping, Flags.acknowledge, length: 8)
      output.writeBuffer(&frame)
    case .goAway: failure = CallFailure("the server closes the connection")
    case .windowUpdate where stream == 0:
      sendWindow += Int(frame.readInteger(as: UInt32.self) ?? 0)
      sendWaiting()
    case .settings, .ping, .windowUpdate: break
    }
  }

  private func receiveData(_ frame: inout ByteBuffer, _ stream: UInt32) {
    unacknowledged += frame.readableBytes
    if unacknowledged > Self.largestWindow / 2 {
      enlargeWindow(by: unacknowledged)
      unacknowledged = 0
    }
    calls[stream]?.bytes.append(&frame)
    while let call = calls[stream], let message = calls[stream]?.bytes.readMessage() {
      if method != .watch { calls[stream] = nil }
      call.received(.success(message))
    }
  }

  /// A call that succeeds has its message before the last headers.
  private func receiveHeaders(_ block: inout ByteBuffer, _ stream: UInt32, isLast: Bool) {
    do {
      let headers = try decoder.decodeHeaders(from: &block)
      guard isLast else { return }
      end(stream, CallFailure(headers.first(name: "grpc-message") ?? "no answer: \(headers)"))
    } catch {
      failure = error
      context?.close(promise: nil)
    }
  }

  private func end(_ stream: UInt32, _ failure: CallFailure) {
    calls.removeValue(forKey: stream)?.received(.failure(failure))
  }
}

extension ByteBuffer {
  /// Writes the head of a frame.
  fileprivate mutating func writeFrame(
    _ type: GRPCConnection.FrameType, _ flags: UInt8 = 0, stream: UInt32 = 0, length: Int
  ) {
    writeMultipleIntegers(UInt32(length) << 8 | UInt32(type.rawValue), flags, stream)
  }

  /// Adds received bytes, without a copy if all others are read.
  fileprivate mutating func append(_ bytes: inout ByteBuffer) {
    if readableBytes == 0 {
      self = bytes
    } else {
      discardReadBytes()
      writeBuffer(&bytes)
    }
  }

  /// Reads a message of gRPC if it is whole.
  fileprivate mutating func readMessage() -> [UInt8]? {
    guard let length = getInteger(at: readerIndex + 1, as: UInt32.self),
      let message = getBytes(at: readerIndex + 5, length: Int(length))
    else { return nil }
    moveReaderIndex(forwardBy: 5 + Int(length))
    return message
  }
}
