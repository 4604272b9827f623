import NIOCore
import NIOTLS

/// How far a check got.
enum HealthCheckResponse: Sendable {
  case connected
  case handshake
  case status(Int)
  /// The server is not ready, only because it shuts down.
  case shuttingDown
}

/// Sends the requests of checks on one connection, and reads the answers.
final class HealthCheckHandler: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private var promise: EventLoopPromise<HealthCheckResponse>?
  /// The request to send; nil if the handshake is enough.
  private let request: String?
  private var received: [UInt8] = []
  private var isSecure = false
  private var isReused = false
  private static let limit = 16 << 10

  init(_ promise: EventLoopPromise<HealthCheckResponse>, request: String?) {
    self.promise = promise
    self.request = request
  }

  /// Begins another check on the same connection.
  func repeatCheck(_ promise: EventLoopPromise<HealthCheckResponse>, on channel: any Channel) {
    self.promise = promise
    received = []
    isReused = true
    channel.writeAndFlush(ByteBuffer(string: request ?? "")).cascadeFailure(to: promise)
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if case TLSUserEvent.handshakeCompleted = event {
      isSecure = true
      if let request {
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: request)), promise: nil)
      } else {
        promise.take()?.succeed(.handshake)
        context.close(promise: nil)
      }
    }
    context.fireUserInboundEventTriggered(event)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard promise != nil else { return context.close(promise: nil) }
    received += unwrapInboundIn(data).readableBytesView.prefix(Self.limit)
    guard received.count >= 12 || received.contains(10) else { return }
    // Any other answer may go on, and would be taken for the next one.
    let isGood = received.starts(with: "HTTP/1.1 200".utf8)
    if isGood, received.suffix(6).elementsEqual("\r\n\r\nok".utf8) {
      return promise.take()?.succeed(.status(200)) ?? ()
    }
    let text = String(decoding: received, as: UTF8.self)
    // The head may arrive before the `ok`.
    if isGood, text.hasSuffix("\r\n\r\n"), text.lowercased().contains("content-length: 2\r\n") {
      return
    }
    // An API server that is not ready lists its reasons in plain text.
    let hasList = text.dropFirst(9).hasPrefix("500") && text.contains("text/plain")
    if hasList, received.count < Self.limit, !text.contains("check failed") { return }
    promise.take()?.succeed(answer)
    context.close(promise: nil)
  }

  private var answer: HealthCheckResponse {
    let text = String(decoding: received, as: UTF8.self)
    let words = text.prefix(64).split(separator: " ")
    // A server that answers anything over TLS is healthy.
    guard words.first?.hasPrefix("HTTP/1.") == true, words.count > 1,
      let status = Int(words[1].prefix(3))
    else { return .handshake }
    let isOnlyReason = text.contains("[-]shutdown failed") && text.ranges(of: "[-]").count == 1
    return status == 500 && isOnlyReason ? .shuttingDown : .status(status)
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
    let isAnswer = isReused ? !received.isEmpty : isSecure
    promise.take()?.completeWith(isAnswer ? .success(answer) : .failure(error))
  }
}
