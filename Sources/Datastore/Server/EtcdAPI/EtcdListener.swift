// Tells by the first bytes of a connection whether its client speaks HTTP/2 or HTTP/1.1.
//
// kubeadm and monitoring ask for pages with HTTP/1.1 on the port that serves gRPC, and over TLS
// they offer no protocol to choose from.

import Basics
import Datastore
package import NIOCore
import NIOHPACK
import NIOHTTP1
import NIOHTTP2

/// Sets up the connections of clients.
package enum EtcdListener {
  /// Adds the handlers that serve a client. They come after those for TLS, if there are any.
  /// - Parameter isLocal: Whether there is no TLS, so that the client is on this machine.
  package static func prepare(
    _ channel: any Channel, for service: EtcdService, isLocal: Bool = true
  ) throws {
    let detector = ProtocolDetector {
      GRPCConnection(service: service, isLocal: isLocal)
    } pages: { method, uri, answer in
      // The client connects again, and finds the datastore that this node has then.
      if service.isStopped { return channel.close(promise: nil) }
      service.page(method, uri, answer)
    }
    try channel.pipeline.syncOperations.addHandler(detector)
  }

  /// Adds handlers that answer every call with the reason why there is no datastore yet. They close
  /// the connection after a second, so that the client connects again and asks anew.
  package static func refuse(_ channel: any Channel, because reason: String) throws {
    let status = GRPCStatus(14, "muster: \(reason)")
    let page = EtcdPage(body: status.message + "\n", status: .serviceUnavailable)
    let detector = ProtocolDetector {
      CallRefuser(status, page)
    } pages: { _, _, answer in
      answer(page)
    }
    try channel.pipeline.syncOperations.addHandler(detector)
    channel.eventLoop.scheduleTask(in: .seconds(1)) { channel.close(promise: nil) }
  }
}

/// Ends every call with the same status, and serves the same page for every path.
private final class CallRefuser: ChannelInboundHandler {
  typealias InboundIn = HTTP2Frame
  typealias OutboundOut = HTTP2Frame

  private let status: GRPCStatus
  private let page: EtcdPage

  init(_ status: GRPCStatus, _ page: EtcdPage) {
    self.status = status
    self.page = page
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let frame = unwrapInboundIn(data)
    guard case .headers(let request) = frame.payload else { return }
    let end = HTTP2Frame.FramePayload.headers(
      .init(headers: GRPCConnection.trailers(status, isFirst: true), endStream: true))
    for payload in request.headers.isGRPC ? [end] : page.frames(for: request.headers) {
      context.writeAndFlush(
        wrapOutboundOut(HTTP2Frame(streamID: frame.streamID, payload: payload)), promise: nil)
    }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    context.close(promise: nil)
  }
}

private final class ProtocolDetector: ChannelInboundHandler, RemovableChannelHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer

  private let calls: () -> any ChannelHandler
  private let pages: HTTPPages.Source
  private var received = ByteBuffer()
  /// What every HTTP/2 connection begins with, and no request of HTTP/1.1.
  private static let preface = Array("PRI".utf8)

  /// - Parameter calls: Returns the handler of HTTP/2's frames.
  init(calls: @escaping () -> any ChannelHandler, pages: @escaping HTTPPages.Source) {
    self.calls = calls
    self.pages = pages
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    var bytes = unwrapInboundIn(data)
    received.writeBuffer(&bytes)
    guard let start = received.getBytes(at: received.readerIndex, length: 3) else { return }
    let pipeline = context.pipeline.syncOperations
    do {
      if start == Self.preface {
        try pipeline.addHandler(GRPCConnection.http2Handler(), position: .after(self))
        let http2 = try pipeline.handler(type: NIOHTTP2Handler.self)
        try pipeline.addHandler(calls(), position: .after(http2))
      } else {
        try pipeline.configureHTTPServerPipeline(position: .after(self))
        try pipeline.addHandler(HTTPPages(source: pages))
      }
    } catch {
      return context.close(promise: nil)
    }
    context.fireChannelRead(wrapInboundOut(received))
    context.fireChannelReadComplete()
    received = ByteBuffer()
    pipeline.removeHandler(self, promise: nil)
  }
}

/// The pages that kubeadm and monitoring ask for.
private final class HTTPPages: ChannelInboundHandler {
  typealias InboundIn = HTTPServerRequestPart
  typealias OutboundOut = HTTPServerResponsePart
  typealias Source = (_ method: String, _ uri: String, _ answer: @escaping (EtcdPage) -> Void) ->
    Void

  private let source: Source
  private var head: HTTPRequestHead?

  init(source: @escaping Source) { self.source = source }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    switch unwrapInboundIn(data) {
    case .head(let head): self.head = head
    case .body: break
    case .end:
      guard let head else { return }
      self.head = nil
      source(head.method.rawValue, head.uri) { [self] in send($0, for: head, context) }
    }
  }

  private func send(
    _ page: EtcdPage, for request: HTTPRequestHead, _ context: ChannelHandlerContext
  ) {
    let body = ByteBuffer(string: page.body)
    var head = HTTPResponseHead(
      version: .http1_1, status: page.status, headers: HTTPHeaders(page.headers))
    if !request.isKeepAlive { head.headers.add(name: "connection", value: "close") }
    context.write(wrapOutboundOut(.head(head)), promise: nil)
    if request.method != .HEAD {
      context.write(wrapOutboundOut(.body(.byteBuffer(body))), promise: nil)
    }
    let isLast = !request.isKeepAlive
    let promise = isLast ? context.eventLoop.makePromise(of: Void.self) : nil
    promise?.futureResult.assumeIsolated().whenComplete { _ in context.close(promise: nil) }
    context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: promise)
  }
}

/// An answer to a request that is no call.
struct EtcdPage {
  var type = "text/plain; charset=utf-8"
  var body: String
  var status = HTTPResponseStatus.ok

  var headers: [(String, String)] {
    [("content-type", type), ("content-length", "\(body.utf8.count)")]
  }

  /// Returns the answer for HTTP/2.
  func frames(for request: HPACKHeaders) -> [HTTP2Frame.FramePayload] {
    let head = HPACKHeaders([(":status", "\(status.code)")] + headers)
    if request.first(name: ":method") == "HEAD" {
      return [.headers(.init(headers: head, endStream: true))]
    }
    let data = IOData.byteBuffer(ByteBuffer(string: body))
    return [.headers(.init(headers: head)), .data(.init(data: data, endStream: true))]
  }
}

extension EtcdService {
  /// Why this node serves no reads; nil if it does.
  private func unreadiness(needsLeader: Bool) -> String? {
    if needsLeader, backend.status.leader == 0 { return "RAFT NO LEADER" }
    if needsLeader, let trouble = backend.diskTrouble { return trouble }
    return (try? backend.withStore { $0.isLoading }) == false ? nil : "clients are refused"
  }

  /// Tells whether this node serves current reads, and takes writes.
  /// - Parameter query: etcd's `exclude=NOSPACE` and `serializable=true` each leave out a check.
  private func health(_ query: [Substring], _ answer: @escaping (EtcdPage) -> Void) {
    func page(_ reason: String?) -> EtcdPage {
      EtcdPage(
        type: "application/json",
        body: #"{"health":"\#(reason == nil)","reason":"\#(reason ?? "")"}"#,
        status: reason == nil ? .ok : .serviceUnavailable)
    }
    // kubeadm restarts a member that fails this with `serializable=true`.
    let isLocal = query.contains("serializable=true")
    if let reason = unreadiness(needsLeader: !isLocal) { return answer(page(reason)) }
    if backend.isFull, !query.contains("exclude=NOSPACE") { return answer(page("ALARM NOSPACE")) }
    if isLocal { return answer(page(nil)) }
    backend.confirm { answer(page($0 ? nil : "this node is behind")) }
  }

  /// Tells whether this node serves current reads, by making one.
  private func readiness(_ query: [Substring], _ answer: @escaping (EtcdPage) -> Void) {
    func page(_ reason: String?) -> EtcdPage {
      EtcdPage(body: (reason ?? "ok") + "\n", status: reason == nil ? .ok : .serviceUnavailable)
    }
    let isLocal = query.contains("exclude=linearizable_read")
    if let reason = unreadiness(needsLeader: !isLocal) { return answer(page(reason)) }
    if isLocal { return answer(page(nil)) }
    backend.confirm { answer(page($0 ? nil : "this node is behind")) }
  }

  /// Answers a request of HTTP.
  func page(_ method: String, _ uri: String, _ answer: @escaping (EtcdPage) -> Void) {
    let help =
      "muster's datastore serves gRPC, and GET /version, /health, /livez, /readyz, /metrics\n"
    guard method == "GET" || method == "HEAD" else {
      return answer(EtcdPage(body: help, status: .badRequest))
    }
    let path = uri.prefix { $0 != "?" }
    let query = uri.dropFirst(path.count + 1).split(separator: "&")
    switch path {
    case "/health": health(query, answer)
    case "/version":
      let body = #"{"etcdserver":"\#(Self.version)","etcdcluster":"3.6.0","storage":"3.6.0"}"#
      answer(EtcdPage(type: "application/json", body: body))
    case "/livez", "/livez/serializable_read": answer(EtcdPage(body: "ok\n"))
    case "/readyz", "/readyz/linearizable_read": readiness(query, answer)
    case "/metrics": answer(EtcdPage(type: MetricsPage.contentType, body: metrics))
    default: answer(EtcdPage(body: help, status: .notFound))
    }
  }
}
