// Clients leave a server that cannot serve, but only for one that can.

import Basics
import NIOCore
import NIOPosix
import NIOSSL
import Synchronization
import Testing

@testable import Transport

@Suite struct ProxyOutageTests {
  private var table = BackendTable(seed: 7)
  private let ids: [BackendTable.ID]

  init() { ids = table.setList((1...3).map { HostPort("10.0.0.\($0)", 6443) }).added }

  /// Records a check that takes a second.
  private mutating func check(_ server: Int, _ failure: BackendOutage.Kind?, at start: Int) {
    let id = ids[server]
    let end = Instant.zero + .seconds(start + 1)
    table.checked(id, failure: failure, began: .zero + .seconds(start), at: end)
    _ =
      failure == nil
      ? table.answered(id, byCheck: true, at: end)
      : table.failed(id, why: "", byCheck: true, at: end)
  }

  private func replaceable(at time: Int) -> [BackendTable.ID] {
    table.replaceable(at: .zero + .seconds(time), settling: .seconds(1)).map(\.backend.id)
  }

  @Test("A server is given up only once another has passed a check that began after its failure")
  mutating func evidence() {
    check(1, nil, at: 10)
    check(0, .unready, at: 10)
    #expect(replaceable(at: 20).isEmpty)
    check(1, nil, at: 11)
    #expect(replaceable(at: 12) == [ids[0]])
    check(0, nil, at: 12)
    #expect(replaceable(at: 13).isEmpty)
  }

  @Test("Servers that failed together get time to recover together")
  mutating func election() {
    for server in 0..<3 { check(server, .silent, at: 10) }
    #expect(replaceable(at: 20).isEmpty)
    check(0, nil, at: 20)
    #expect(replaceable(at: 21).isEmpty)
    check(1, nil, at: 20)
    #expect(replaceable(at: 22) == [ids[2]])
  }

  @Test("Greeting a client does not make an unready server healthy")
  mutating func greeting() {
    check(0, .unready, at: 10)
    let isBack = table.answered(ids[0], byCheck: false, at: .zero + .seconds(12))
    #expect(!isBack && table[ids[0]]?.failure != nil)
  }

  @Test("A server that has shut down or refused has no old clients to move")
  mutating func oldClients() {
    check(0, .shuttingDown, at: 10)
    check(1, .silent, at: 10)
    check(2, nil, at: 20)
    #expect(replaceable(at: 21) == [ids[1]] && table[ids[1]]?.outage?.holdsOldClients == true)
    check(0, .unready, at: 21)
    check(1, .closed, at: 21)
    check(1, .unready, at: 22)
    #expect(ids.prefix(2).allSatisfy { table[$0]?.outage?.holdsOldClients == false })
    #expect(table[ids[0]]?.outage?.since == Instant.zero + .seconds(21))
  }
}

@Suite(.timeLimit(.minutes(10))) struct ProxyFailoverTests {
  /// An API server that answers checks with the reasons for which it is not ready, and sends other
  /// clients a byte for each check.
  private final class APIServer: ChannelInboundHandler, Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer
    let reasons = Mutex<[String]>([])
    let checks = Recorder<[String]>()
    private let watchers = Mutex<[any Channel]>([])

    let connections = Recorder<any Channel>()

    func channelActive(context: ChannelHandlerContext) { connections.record(context.channel) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      guard String(buffer: unwrapInboundIn(data)).hasPrefix("GET /readyz") else {
        return watchers.withLock { $0.append(context.channel) }
      }
      for watcher in watchers.withLock({ $0 }) {
        watcher.writeAndFlush(ByteBuffer(string: "."), promise: nil)
      }
      let reasons = reasons.withLock { $0 }
      let status = reasons.isEmpty ? "200 X\r\nContent-Length: 2" : "500 X"
      let head = "HTTP/1.1 \(status)\r\nContent-Type: text/plain\r\n\r\n"
      let body =
        reasons.map { "[-]\($0) failed: reason withheld\n" }.joined() + "readyz check failed"
      for part in reasons.isEmpty ? [head + "ok"] : [head, body] {
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: part)), promise: nil)
      }
      checks.record(reasons)
    }

    func start() async throws -> (channel: any Channel, address: HostPort) {
      var configuration = try TLSSettings.clusterAPI(identity: .generate()).configuration
      configuration.certificateVerification = .none
      let context = try NIOSSLContext(configuration: configuration)
      // On 127.0.0.1, another test may still dial a port that it has closed.
      return try await plainServer(at: try await deadAddress()) { channel in
        try channel.pipeline.syncOperations.addHandlers([
          NIOSSLServerHandler(context: context), self,
        ])
      }
    }

    /// Sets the reasons, and waits for so many checks that the proxy has had time to act.
    func fail(_ new: [String]) async {
      let before = checks.facts.count
      reasons.withLock { $0 = new }
      await checks.wait { $0.count >= before + 12 }
    }
  }

  private func watch(_ address: HostPort) async throws -> (any Channel, Recorder<Received>) {
    var configuration = TLSConfiguration.makeClientConfiguration()
    configuration.certificateVerification = .none
    let context = try NIOSSLContext(configuration: configuration)
    let recorder = Recorder<Received>()
    let channel = try await ClientBootstrap(group: loops).channelInitializer { channel in
      channel.eventLoop.makeCompletedFuture {
        try channel.pipeline.syncOperations.addHandlers([
          try NIOSSLClientHandler(context: context, serverHostname: nil),
          RecordingHandler(recorder),
        ])
      }
    }.connect(host: address.host, port: address.port).get()
    try await channel.writeAndFlush(ByteBuffer(string: "GET /watch"))
    await recorder.waitForBytes(1)
    return (channel, recorder)
  }

  @Test("Checks of a healthy server share a connection, and its end is no failure")
  func keptConnection() async throws {
    let server = APIServer()
    let (listener, address) = try await server.start()
    var options = ProxyOptions()
    options.checkInterval = .milliseconds(10)
    options.checkTimeout = .seconds(60)
    options.connectTimeout = .seconds(60)
    let notices = Recorder<ProxyNotice>()
    let proxy = TCPProxy(
      group: loops, backends: [address], options: options, log: { notices.record($0) })
    await server.fail([])
    try await server.connections.facts[0].close()
    await server.fail([])
    #expect(server.connections.facts.count == 2 && notices.facts.isEmpty)
    await server.fail(["etcd"])
    #expect(proxy.backends.map(\.isReady) == [false])
    await proxy.shutdown()
    try await listener.close()
  }

  @Test("A check that follows another one at once finds its connection")
  func immediateCheck() async throws {
    let server = APIServer()
    let (listener, address) = try await server.start()
    var options = ProxyOptions()
    options.checkTimeout = .seconds(60)
    options.connectTimeout = .seconds(60)
    let shared = ProxyShared(options: options, seed: 1, clock: loops.next()) { _ in }
    let backend = shared.table.withLock { table in
      _ = table.setList([address])
      return table.backends[0]
    }
    let probe = HealthProbe(shared, group: loops, credentials: nil, renew: nil)
    for _ in 0..<30 {
      for _ in 0..<2 { try await probe.check(backend) }
      await probe.stop()
    }
    #expect(server.connections.facts.count == 30)
    try await listener.close()
  }

  @Test(
    "An unready server loses its clients although it sends, unless it shuts down or is the best")
  func failover() async throws {
    let first = APIServer()
    let second = APIServer()
    let one = try await first.start()
    let two = try await second.start()
    var options = ProxyOptions()
    options.checkInterval = .milliseconds(100)
    options.checkTimeout = .seconds(60)
    options.failoverDelay = .milliseconds(200)
    options.connectTimeout = .seconds(60)
    let proxy = TCPProxy(group: loops, backends: [one.address], options: options)
    let (client, recorder) = try await watch(try await proxy.listen(on: loopback))
    proxy.setBackends([one.address, two.address])

    for _ in 0..<3 { await first.fail(["shutdown"]) }
    #expect(client.isActive, "it finishes its requests")
    await first.fail([])
    await second.fail(["etcd"])
    for _ in 0..<2 { await first.fail(["etcd", "shutdown"]) }
    #expect(client.isActive, "no other server is ready")
    var outages = proxy.outages().makeAsyncIterator()
    second.reasons.withLock { $0 = [] }
    await recorder.waitForEnd()
    #expect(await outages.next()?.map(\.address) == [one.address])
    await proxy.shutdown()
    for server in [one, two] { try await server.channel.close() }
  }
}
