// One call of a client.

import NIOCore
import NIOHTTP2

/// A call, from the client's first message to the last answer. Confined to one event loop.
final class GRPCCall {
  let stream: HTTP2StreamID
  let method: String
  /// Whether the client wants the call to end when there is no leader.
  let needsLeader: Bool
  /// The counters of its method; nil if that is unknown.
  var counts: CallCounts.Method?
  /// Nil once the call has ended.
  private weak var connection: GRPCConnection?
  private var received = ByteBuffer()
  /// The bytes that were received and not given back to the client's send window.
  var unacknowledged = 0
  /// The bytes that the client has not read yet.
  private(set) var unsent = 0
  private var hasHeaders = false
  /// Whether the request of a call with one message is complete.
  var hasRequest = false
  /// The messages of a streaming call that are not answered yet.
  private var pendingAnswers = 0
  /// Whether the client sends nothing more.
  private var isClientDone = false

  /// What a streaming call does with each message, and at its end.
  var onMessage: ((ArraySlice<UInt8>) -> Void)?
  var onEnd: (() -> Void)?
  /// Called when everything was sent.
  var onDrained: (() -> Void)?

  /// The largest message that a client may send. Requests that change something have a lower limit.
  private static let maxMessageBytes = 2 << 20

  init(
    _ stream: HTTP2StreamID, method: String, needsLeader: Bool, connection: GRPCConnection
  ) {
    self.stream = stream
    self.method = method
    self.needsLeader = needsLeader
    self.connection = connection
  }

  var isOpen: Bool { connection != nil }
  /// Nil once the call has ended.
  var loop: (any EventLoop)? { connection?.loop }

  // MARK: Receiving

  func append(_ bytes: inout ByteBuffer) {
    if received.readableBytes == 0 {
      received = bytes
    } else {
      received.discardReadBytes()
      received.writeBuffer(&bytes)
    }
  }

  /// Returns the next complete message; nil if more bytes are needed.
  func nextMessage() throws(GRPCStatus) -> ArraySlice<UInt8>? {
    guard let compression = received.getInteger(at: received.readerIndex, as: UInt8.self),
      let length = received.getInteger(at: received.readerIndex + 1, as: UInt32.self)
    else { return nil }
    guard compression == 0 else {
      throw GRPCStatus(12, "compressed messages are not supported")
    }
    guard length <= Self.maxMessageBytes else {
      throw GRPCStatus(
        8, "grpc: received message larger than max (\(length) vs. \(Self.maxMessageBytes))")
    }
    guard received.readableBytes >= 5 + Int(length) else { return nil }
    received.moveReaderIndex(forwardBy: 5)
    return received.readBytes(length: Int(length)).map { $0[...] }
  }

  // MARK: Sending

  /// Sends a message of a streaming call.
  func send(_ message: [UInt8]) { send(part: Self.frame(message)) }

  /// Sends the next bytes of the messages.
  func send(part: ByteBuffer) {
    guard let connection else { return }
    sendHeaders(connection)
    unsent += part.readableBytes
    connection.write(part, of: self, tracksProgress: true)
  }

  /// Takes note that a message of a streaming call will be answered later.
  func willAnswer() { pendingAnswers += 1 }

  /// Sends the answer to a message for which `willAnswer` was called.
  func answer(_ message: [UInt8]) {
    pendingAnswers -= 1
    send(message)
    if isClientDone { clientDone() }
  }

  /// The client sends nothing more. Its call ends once everything is answered.
  func clientDone() {
    isClientDone = true
    if onMessage == nil {
      if !hasRequest { finish(GRPCStatus(3, "the request has no message")) }
    } else if pendingAnswers == 0 {
      finish(.ok)
    }
  }

  /// Answers the call with one message and ends it.
  func reply(_ message: [UInt8]) {
    guard let connection else { return }
    sendHeaders(connection)
    connection.write(Self.frame(message), of: self, tracksProgress: false)
    finish(.ok)
  }

  /// Ends the call.
  func finish(_ status: GRPCStatus) {
    guard let connection else { return }
    connection.finish(self, status, isFirst: !hasHeaders)
    ended()
  }

  private func sendHeaders(_ connection: GRPCConnection) {
    guard !hasHeaders else { return }
    hasHeaders = true
    connection.writeHeaders(of: self)
  }

  /// - Parameter size: The size of the whole message, if these are only its first bytes.
  static func frame(_ message: [UInt8], of size: Int? = nil) -> ByteBuffer {
    var buffer = ByteBuffer()
    buffer.reserveCapacity(5 + message.count)
    buffer.writeInteger(0 as UInt8)
    buffer.writeInteger(UInt32(size ?? message.count))
    buffer.writeBytes(message)
    return buffer
  }

  func sent(_ count: Int) {
    unsent -= count
    if unsent == 0 { onDrained?() }
  }

  /// The client or the server has ended the call.
  func ended() {
    guard connection != nil else { return }
    connection = nil
    let end = onEnd
    onMessage = nil
    onEnd = nil
    onDrained = nil
    end?()
  }
}
