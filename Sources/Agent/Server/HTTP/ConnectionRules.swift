// Rules of HTTP/1 that the HTTP library does not implement. The server must close the connection
// after `Connection: close`, in any case, and for HTTP/1.0. Before it sends a body, a client that
// sends `Expect: 100-continue` waits for an interim response (RFC 9110, 10.1.1; RFC 9112, 9.3).

import NIOCore
import NIOHTTP1

final class ConnectionRules: ChannelDuplexHandler, RemovableChannelHandler {
  typealias InboundIn = HTTPServerRequestPart
  typealias InboundOut = HTTPServerRequestPart
  typealias OutboundIn = HTTPServerResponsePart
  typealias OutboundOut = HTTPServerResponsePart

  /// Adds the rules directly after the decoder: later handlers do not see the HTTP version.
  final class Installer: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = Never

    func handlerAdded(context: ChannelHandlerContext) {
      let pipeline = context.pipeline.syncOperations
      do {
        let decoder = try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
        try pipeline.addHandler(ConnectionRules(), position: .after(decoder))
      } catch {
        context.fireErrorCaught(error)
      }
    }
  }

  private struct PendingResponse {
    /// Whether the client speaks HTTP/1.0.
    var isOld: Bool
    /// Whether the connection closes after the response.
    var isLast: Bool
  }
  /// Requests without a complete response, oldest first.
  private var pendingResponses: CircularBuffer<PendingResponse> = []

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard case .head(var head) = Self.unwrapInboundIn(data) else {
      return context.fireChannelRead(data)
    }
    let isOld = head.version.major < 1 || head.version == .http1_0
    // An HTTP/1.0 client may ask for keep-alive, but the server may ignore it.
    let isLast = isOld || !head.isKeepAlive
    pendingResponses.append(PendingResponse(isOld: isOld, isLast: isLast))
    if isLast { head.headers.replaceOrAdd(name: "connection", value: "close") }
    let expects = head.headers[canonicalForm: "expect"].contains {
      $0.lowercased() == "100-continue"
    }
    if expects, !isOld {
      let answer = HTTPResponseHead(version: .http1_1, status: .continue)
      context.writeAndFlush(Self.wrapOutboundOut(.head(answer)), promise: nil)
    }
    context.fireChannelRead(isLast ? Self.wrapInboundOut(.head(head)) : data)
  }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    switch Self.unwrapOutboundIn(data) {
    case .head(var head):
      guard let asked = pendingResponses.first, asked.isLast else {
        return context.write(data, promise: promise)
      }
      // HTTP/1.0 has no chunked encoding: the end of the connection ends the response.
      if asked.isOld { head.version = .http1_0 }
      head.headers.replaceOrAdd(name: "connection", value: "close")
      context.write(Self.wrapOutboundOut(.head(head)), promise: promise)
    case .end:
      if !pendingResponses.isEmpty { pendingResponses.removeFirst() }
      context.write(data, promise: promise)
    case .body: context.write(data, promise: promise)
    }
  }
}
