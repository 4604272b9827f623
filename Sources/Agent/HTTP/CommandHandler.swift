// Answers POST /v1/commands without a task and the router, which cost more than the command.
//
// It only submits allowed commands that need no drain. With the first other request, it hands the
// connection over to the router, so errors have one implementation and responses keep their order.

import Glibc
import HTTPTypes
import HummingbirdCore
import LocalNode
import Membership
import NIOCore
import NIOHTTPTypes
import Schema

final class CommandHandler: ChannelDuplexHandler {
  typealias InboundIn = HTTPRequestPart
  typealias InboundOut = HTTPRequestPart
  typealias OutboundIn = Never
  typealias OutboundOut = HTTPResponsePart

  /// Adds the handler to a connection that begins with a command. Its place is behind the library's
  /// handler for idle connections and shutdown, which must see every request.
  final class Installer: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart

    private var routes: Routes?

    init(_ routes: Routes) { self.routes = routes }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      if let routes = routes.take(), case .head(let head) = Self.unwrapInboundIn(data),
        head.isPlainCommand
      {
        let pipeline = context.pipeline.syncOperations
        // If this fails, the router answers.
        try? pipeline.addHandler(
          CommandHandler(routes, key: pipeline.clientKey),
          position: .after(pipeline.handler(type: HTTPConnectionStateHandler.self)))
      }
      context.fireChannelRead(data)
    }
  }

  private enum State {
    case reading
    /// A command waits for its outcome.
    case waiting
    case handedOver
  }

  private let routes: Routes
  private let key: Digest?
  private var state = State.reading
  /// The request that is being read.
  private var head: HTTPRequest?
  private var body: ByteBuffer?
  /// What happened on the connection while a command waited, in order.
  private var postponed: CircularBuffer<() -> Void> = []
  /// The head of the last response, which serves for its second and its length.
  private var lastResponse: (second: Int64, length: Int, head: HTTPResponse)?

  private init(_ routes: Routes, key: Digest?) {
    self.routes = routes
    self.key = key
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    switch (state, Self.unwrapInboundIn(data)) {
    case (.waiting, _): postponed.append { self.channelRead(context: context, data: data) }
    // The router stops reading from a client that does not read its responses.
    case (.reading, .head(let next)) where next.isPlainCommand && context.channel.isWritable:
      head = next
    case (.reading, .body(var part))
    where (body?.readableBytes ?? 0) + part.readableBytes <= AgentRequestContext.maxBodySize:
      body.setOrWriteBuffer(&part)
    case (.reading, .end):
      if !submit(context) { handOver(context) { context.fireChannelRead(data) } }
    default: handOver(context) { context.fireChannelRead(data) }
    }
  }

  /// Stops reading from a client that sends requests ahead.
  func read(context: ChannelHandlerContext) {
    if postponed.isEmpty { context.read() } else { postponed.append { context.read() } }
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    handOver(context) { context.fireUserInboundEventTriggered(event) }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    handOver(context) { context.fireErrorCaught(error) }
  }

  /// Leaves the connection to the router once no command waits, and then calls `next`.
  private func handOver(_ context: ChannelHandlerContext, then next: @escaping () -> Void) {
    if state == .waiting { return postponed.append { self.handOver(context, then: next) } }
    state = .handedOver
    if let head = head.take() { context.fireChannelRead(Self.wrapInboundOut(.head(head))) }
    if let body = body.take() { context.fireChannelRead(Self.wrapInboundOut(.body(body))) }
    next()
  }

  /// Submits the request that was read; returns false if the router has to answer it.
  private func submit(_ context: ChannelHandlerContext) -> Bool {
    guard let head, let body,
      let request = try? routes.allowedRequest(body, from: routes.clientIdentity(head, key: key)),
      request.command.departingNode == nil, case .controlPlane(let node) = routes.daemon.mode
    else { return false }
    (state, self.head, self.body) = (.waiting, nil, nil)
    let loop = context.eventLoop
    let connection = Connection(handler: self, context: context)
    let bound = NIOLoopBound(connection, eventLoop: loop)
    node.driver.submit(validated: request, timeout: Query(head).timeout) { outcome in
      let connection = bound.value
      connection.handler.respond(outcome, connection.context)
    }
    return true
  }

  private struct Connection {
    let handler: CommandHandler
    let context: ChannelHandlerContext
  }

  private func respond(_ outcome: RequestOutcome, _ context: ChannelHandlerContext) {
    let body = outcome.body
    var head = responseHead(length: body.readableBytes)
    CloseOnShutdown(daemon: routes.daemon).update(&head.headerFields)
    context.write(Self.wrapOutboundOut(.head(head)), promise: nil)
    context.write(Self.wrapOutboundOut(.body(body)), promise: nil)
    context.writeAndFlush(Self.wrapOutboundOut(.end(nil)), promise: nil)
    state = .reading
    guard context.channel.isActive else { return postponed.removeAll() }
    while state != .waiting, let next = postponed.popFirst() { next() }
    if state == .handedOver { context.fireChannelReadComplete() }
  }

  private func responseHead(length: Int) -> HTTPResponse {
    let second = Timestamp.now.milliseconds / 1000
    if let last = lastResponse, last.second == second, last.length == length { return last.head }
    var head = HTTPResponse(status: .ok, headerFields: RequestOutcome.headers)
    head.headerFields[.contentLength] = String(length)
    head.headerFields[.date] = Self.date(second)
    lastResponse = (second, length, head)
    return head
  }

  /// Formats seconds since 1970 as in RFC 9110, 5.6.7.
  private static func date(_ seconds: Int64) -> String {
    var (time, parts) = (time_t(seconds), tm())
    gmtime_r(&time, &parts)
    var text = [UInt8](repeating: 0, count: 64)
    let count = strftime(&text, text.count, "%a, %d %b %Y %H:%M:%S GMT", &parts)
    return String(decoding: text[..<count], as: UTF8.self)
  }
}

extension HTTPRequest {
  /// Whether this is a command that asks neither for a warning nor to close the connection.
  fileprivate var isPlainCommand: Bool {
    method == .post && (path == "/v1/commands" || path?.hasPrefix("/v1/commands?") == true)
      && headerFields[.connection] != "close" && !headerFields.contains(.musterWarn)
  }
}
