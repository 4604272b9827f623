// Tells by the first bytes of a connection whether its client speaks HTTP/2 or HTTP/1.1.
//
// kubeadm and monitoring ask for pages with HTTP/1.1 on the port that serves gRPC, and over TLS
// they offer no protocol to choose from.

import Datastore
import Monitoring
package import NIOCore
import NIOHTTP1
import NIOHTTP2

/// Sets up the connections of clients.
package enum EtcdListener {
  /// Adds the handlers that serve a client. They come after those for TLS, if there are any.
  /// - Parameter isLocal: Whether there is no TLS, so that the client is on this machine.
  package static func prepare(
    _ channel: any Channel, for service: EtcdService, isLocal: Bool = true
  ) throws {
    try channel.pipeline.syncOperations.addHandler(
      ProtocolDetector(service: service, isLocal: isLocal))
  }

  /// Adds handlers that answer every call with the reason why there is no datastore yet. They close
  /// the connection after a second, so that the client connects again and asks anew.
  package static func refuse(_ channel: any Channel, because reason: String) throws {
    let pipeline = channel.pipeline.syncOperations
    try pipeline.addHandler(GRPCConnection.http2Handler())
    try pipeline.addHandler(CallRefuser(GRPCStatus(14, "muster: \(reason)")))
    channel.eventLoop.scheduleTask(in: .seconds(1)) { channel.close(promise: nil) }
  }
}

/// Ends every call with the same status.
private final class CallRefuser: ChannelInboundHandler {
  typealias InboundIn = HTTP2Frame
  typealias OutboundOut = HTTP2Frame

  private let status: GRPCStatus

  init(_ status: GRPCStatus) { self.status = status }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let frame = unwrapInboundIn(data)
    guard case .headers = frame.payload else { return }
    let headers = HTTP2Frame.FramePayload.headers(
      .init(headers: GRPCConnection.trailers(status, isFirst: true), endStream: true))
    context.writeAndFlush(
      wrapOutboundOut(HTTP2Frame(streamID: frame.streamID, payload: headers)), promise: nil)
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    context.close(promise: nil)
  }
}

private final class ProtocolDetector: ChannelInboundHandler, RemovableChannelHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer

  private let service: EtcdService
  private let isLocal: Bool
  private var received = ByteBuffer()
  /// What every HTTP/2 connection begins with, and no request of HTTP/1.1.
  private static let preface = Array("PRI".utf8)

  init(service: EtcdService, isLocal: Bool) {
    self.service = service
    self.isLocal = isLocal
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
        try pipeline.addHandler(
          GRPCConnection(service: service, isLocal: isLocal), position: .after(http2))
      } else {
        try pipeline.configureHTTPServerPipeline(position: .after(self))
        try pipeline.addHandler(HTTPPages(service: service))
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

  private let service: EtcdService
  private var head: HTTPRequestHead?

  init(service: EtcdService) { self.service = service }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    // The client connects again, and finds the datastore that this node has then.
    if service.isStopped { return context.close(promise: nil) }
    switch unwrapInboundIn(data) {
    case .head(let head): self.head = head
    case .body: break
    case .end:
      guard let head else { return }
      self.head = nil
      answer(head, context)
    }
  }

  private func answer(_ request: HTTPRequestHead, _ context: ChannelHandlerContext) {
    let isReading = request.method == .GET || request.method == .HEAD
    let path = request.uri.prefix { $0 != "?" }
    guard isReading, path == "/health" else {
      return send(isReading ? service.page(String(path)) : nil, for: request, context)
    }
    service.health(request.uri.dropFirst(path.count + 1).split(separator: "&")) { [self] in
      send($0, for: request, context)
    }
  }

  private func send(
    _ page: EtcdService.Page?, for request: HTTPRequestHead, _ context: ChannelHandlerContext
  ) {
    let isReading = request.method == .GET || request.method == .HEAD
    let body = ByteBuffer(
      string: page?.body ?? "muster's datastore serves gRPC, and GET /version, /health, /metrics\n")
    var headers = HTTPHeaders([
      ("content-type", page?.type ?? "text/plain; charset=utf-8"),
      ("content-length", "\(body.readableBytes)"),
    ])
    if !request.isKeepAlive { headers.add(name: "connection", value: "close") }
    let status: HTTPResponseStatus =
      page.map { $0.isHealthy ? .ok : .serviceUnavailable } ?? (isReading ? .notFound : .badRequest)
    context.write(
      wrapOutboundOut(.head(HTTPResponseHead(version: .http1_1, status: status, headers: headers))),
      promise: nil)
    if request.method != .HEAD {
      context.write(wrapOutboundOut(.body(.byteBuffer(body))), promise: nil)
    }
    let isLast = !request.isKeepAlive
    let promise = isLast ? context.eventLoop.makePromise(of: Void.self) : nil
    promise?.futureResult.assumeIsolated().whenComplete { _ in context.close(promise: nil) }
    context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: promise)
  }
}

extension EtcdService {
  fileprivate struct Page {
    var type: String
    var body: String
    var isHealthy = true
  }

  /// Why this node serves no reads; nil if it does.
  private var unreadiness: String? {
    if backend.status.leader == 0 { return "no leader" }
    return (try? backend.withStore { $0.isLoading }) == false ? nil : "clients are refused"
  }

  /// Tells whether this node serves current reads, and takes writes.
  /// - Parameter query: etcd's `exclude=NOSPACE` and `serializable=true` each leave out a check.
  fileprivate func health(_ query: [Substring], _ answer: @escaping (Page) -> Void) {
    func page(_ reason: String?) -> Page {
      Page(
        type: "application/json",
        body: #"{"health":"\#(reason == nil)","reason":"\#(reason ?? "")"}"#,
        isHealthy: reason == nil)
    }
    if backend.status.leader == 0 { return answer(page("RAFT NO LEADER")) }
    if let unreadiness { return answer(page(unreadiness)) }
    if backend.isFull, !query.contains("exclude=NOSPACE") { return answer(page("ALARM NOSPACE")) }
    if query.contains("serializable=true") { return answer(page(nil)) }
    backend.confirm { answer(page($0 ? nil : "this node is behind")) }
  }

  fileprivate func page(_ path: String) -> Page? {
    switch path {
    case "/version":
      return Page(
        type: "application/json",
        body: #"{"etcdserver":"\#(Self.version)","etcdcluster":"3.6.0","storage":"3.6.0"}"#)
    case "/livez": return Page(type: "text/plain; charset=utf-8", body: "ok\n")
    case "/readyz":
      return Page(
        type: "text/plain; charset=utf-8", body: (unreadiness ?? "ok") + "\n",
        isHealthy: unreadiness == nil)
    case "/metrics":
      return Page(type: MetricsPage.contentType, body: metrics)
    default: return nil
    }
  }

  /// The metrics that dashboards for etcd show.
  private var metrics: String {
    let (status, header) = (backend.status, backend.header)
    var page = MetricsPage()
    page.add(
      "etcd_server_has_leader", .gauge, "Whether a leader is known.", status.leader == 0 ? 0 : 1)
    page.add(
      "etcd_server_is_leader", .gauge, "Whether this member leads.",
      status.leader == header.member ? 1 : 0)
    page.add(
      "etcd_debugging_mvcc_current_revision", .gauge, "The newest revision.", header.revision)
    page.add(
      "etcd_mvcc_db_total_size_in_bytes", .gauge, "The size of the file.", status.size.file)
    page.add(
      "etcd_mvcc_db_total_size_in_use_in_bytes", .gauge, "The part of the file in use.",
      status.size.used)
    page.add(
      "etcd_server_proposals_applied_total", .gauge, "The last entry of the log that is applied.",
      status.appliedIndex)
    return page.text
  }
}
