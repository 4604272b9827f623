import Foundation
import NIOCore
import NIOPosix
import NIOSSL
import Synchronization
import TestSupport
import Testing

@testable import Transport

@Suite(.serialized, .timeLimit(.minutes(10))) struct ProxyFaultTests {
  private let hello: [UInt8] = [22, 3, 1, 0, 5, 1, 0, 0, 1, 9]

  private func proxy(
    _ backends: [HostPort], _ change: (inout ProxyOptions) -> Void = { _ in },
    log: @escaping @Sendable (ProxyNotice) -> Void = { _ in }
  ) -> TCPProxy {
    var options = ProxyOptions()
    options.check = .none
    // On a busy machine, a healthy server can miss any short limit.
    options.firstByteTimeout = .minutes(10)
    change(&options)
    return TCPProxy(group: loops, backends: backends, options: options, log: log)
  }

  private func faultyServer(_ way: FaultyHandler.Behaviour, _ heard: Recorder<[UInt8]>) async throws
    -> (channel: any Channel, address: HostPort)
  {
    try await plainServer { channel in
      try channel.pipeline.syncOperations.addHandler(FaultyHandler(heard, way))
    }
  }

  private func echoServer(_ heard: Recorder<[UInt8]>) async throws
    -> (channel: any Channel, address: HostPort)
  {
    try await plainServer { channel in
      try channel.pipeline.syncOperations.addHandlers([FaultyHandler(heard, .silent), Echo()])
    }
  }

  // MARK: Killed and stopped servers

  @Test(
    "no new TLS connection fails when a server dies or stops, and it is used again later",
    .enabled(if: TLSServer.isPossible, "needs openssl and python3"),
    arguments: [SIGKILL, SIGTERM, SIGSTOP])
  func serverFailure(signal: Int32) async throws {
    let scratch = try ScratchDirectory()
    var servers: [TLSServer] = []
    for _ in 0..<3 { servers.append(try await TLSServer(scratch)) }
    let notices = Recorder<ProxyNotice>()
    let proxy = proxy(servers.map(\.address)) {
      $0.check = .handshake
      $0.firstByteTimeout = .milliseconds(300)
      $0.checkInterval = .milliseconds(500)
      $0.checkTimeout = .milliseconds(500)
    } log: {
      notices.record($0)
    }
    let address = try await proxy.listen(on: loopback)
    for _ in 0..<10 { #expect(try await visitTLS(address)) }
    let hurt = servers[1]
    hurt.signal(signal)
    for visit in 0..<20 { #expect(try await visitTLS(address), "visit \(visit)") }
    await notices.wait { $0.contains { "\($0)".contains("\(hurt.address) is passed over") } }
    if signal == SIGSTOP {
      hurt.signal(SIGCONT)
    } else {
      try await hurt.waitForEnd()
      servers[1] = try await TLSServer(scratch, at: hurt.address)
    }
    await notices.wait { $0.contains(.up(hurt.address)) }
    for _ in 0..<10 { #expect(try await visitTLS(address)) }
    await proxy.shutdown()
  }

  @Test(
    "an open connection is closed when its server stops answering, and not while it is healthy",
    .enabled(if: TLSServer.isPossible, "needs openssl and python3"))
  func silence() async throws {
    let scratch = try ScratchDirectory()
    let server = try await TLSServer(scratch)
    let proxy = proxy([server.address]) {
      $0.check = .handshake
      $0.checkInterval = .milliseconds(100)
      $0.checkTimeout = .milliseconds(200)
      $0.silenceLimit = .milliseconds(500)
    }
    let address = try await proxy.listen(on: loopback)
    let recorder = Recorder<Received>()
    _ = try await plainClient(address, recorder)
    while proxy.backends.first?.connections != 1 { await Task.yield() }
    for _ in 0..<5 { #expect(try await visitTLS(address)) }
    #expect(
      !recorder.facts.contains {
        if case .inactive = $0 { return true }
        return false
      })
    server.signal(SIGSTOP)
    await recorder.waitForEnd()
    await proxy.shutdown()
  }

  @Test("a check presents the node's credentials, then renewed ones, then none")
  func credentials() async throws {
    let identity = try NodeIdentity.generate()
    let shown = Recorder<Bool>()
    let tls = try TLSSettings.clusterAPI(identity: identity)
    let context = try NIOSSLContext(configuration: tls.configuration)
    let (server, address) = try await plainServer { channel in
      try channel.pipeline.syncOperations.addHandlers([
        NIOSSLServerHandler(context: context, customVerificationCallback: tls.verify),
        CredentialRejecter(shown),
      ])
    }
    let notices = Recorder<ProxyNotice>()
    var options = ProxyOptions()
    options.checkInterval = .milliseconds(100)
    let credentials = try ClientCredentials(identity)
    let proxy = TCPProxy(
      group: loops, backends: [address], options: options, credentials: credentials,
      renewCredentials: { credentials }, log: { notices.record($0) })
    await notices.wait { $0.contains { "\($0)".contains("is not ready (500)") } }
    #expect(Array(shown.facts.prefix(3)) == [true, true, false])
    await proxy.shutdown()
    try await server.close()
  }

  // MARK: Before the first byte

  /// Sends the ClientHello through a proxy without servers, to `first` and then to `second`.
  /// - Returns: the answer; empty if the proxy closed the connection.
  private func visit(_ proxy: TCPProxy, first: HostPort, second: HostPort) async throws -> [UInt8] {
    proxy.setBackends([second])
    let address = try await proxy.listen(on: loopback)
    // A client goes to the server with fewer connections.
    let idle = try await plainClient(address, Recorder<Received>())
    while proxy.backends.allSatisfy({ $0.connections == 0 }) {
      try await Task.sleep(for: .milliseconds(5))
    }
    proxy.setBackends([first, second])
    let recorder = Recorder<Received>()
    let client = try await plainClient(address, recorder)
    try await client.writeAndFlush(ByteBuffer(bytes: hello))
    await recorder.wait { facts in
      facts.contains {
        switch $0 {
        case .bytes, .inactive: true
        default: false
        }
      }
    }
    for channel in [idle, client] { channel.close(promise: nil) }
    return recorder.bytes
  }

  @Test(
    "a ClientHello that a server drops is resent to another, whole and once",
    arguments: [0, 1])
  func resendsHello(way: Int) async throws {
    let lost = Recorder<[UInt8]>()
    let heard = Recorder<[UInt8]>()
    let (bad, badAddress) = try await faultyServer(way == 0 ? .closing : .resetting, lost)
    let (good, goodAddress) = try await echoServer(heard)
    let proxy = proxy([])
    #expect(try await visit(proxy, first: badAddress, second: goodAddress) == hello)
    #expect(lost.facts.flatMap { $0 } == hello)
    #expect(heard.facts.flatMap { $0 } == hello)
    await proxy.shutdown()
    try await bad.close()
    try await good.close()
  }

  @Test("a server that accepts but never answers is avoided, if another is left")
  func neverAnswers() async throws {
    let (bad, badAddress) = try await faultyServer(.silent, Recorder())
    let (good, goodAddress) = try await echoServer(Recorder())
    let proxy = proxy([]) { $0.firstByteTimeout = .milliseconds(50) }
    #expect(try await visit(proxy, first: badAddress, second: goodAddress) == hello)
    #expect(proxy.backends.first { $0.address == badAddress }?.failureReason != nil)
    await proxy.shutdown()
    try await bad.close()
    try await good.close()
  }

  @Test("a slow server gets a second try if the other one turns out to be dead")
  func slowAndDead() async throws {
    let lost = Recorder<[UInt8]>()
    let (dead, deadAddress) = try await faultyServer(.closing, lost)
    let (slow, slowAddress) = try await plainServer { channel in
      guard !lost.facts.isEmpty else { return }
      try channel.pipeline.syncOperations.addHandler(Echo())
    }
    let proxy = proxy([]) { $0.firstByteTimeout = .milliseconds(50) }
    #expect(try await visit(proxy, first: slowAddress, second: deadAddress) == hello)
    await proxy.shutdown()
    try await dead.close()
    try await slow.close()
  }

  @Test("anything but a ClientHello reaches only one server, whose end of stream is forwarded")
  func sendsOtherDataOnce() async throws {
    let first = Recorder<[UInt8]>()
    let (one, oneAddress) = try await faultyServer(.closing, first)
    let (two, twoAddress) = try await faultyServer(.closing, first)
    let proxy = proxy([oneAddress, twoAddress])
    let address = try await proxy.listen(on: loopback)
    let recorder = Recorder<Received>()
    let client = try await plainClient(address, recorder)
    try await client.writeAndFlush(ByteBuffer(string: "POST /order HTTP/1.1\r\n\r\n"))
    await recorder.waitForEnd()
    #expect(recorder.bytes.isEmpty)
    #expect(first.facts.count == 1)
    #expect(proxy.counters.failures == 0)
    await proxy.shutdown()
    try await one.close()
    try await two.close()
  }

  @Test("a client that sends half a ClientHello or nothing does not mark a server as failed")
  func blamesNoServer() async throws {
    let heard = Recorder<[UInt8]>()
    let (one, oneAddress) = try await faultyServer(.silent, heard)
    let (two, twoAddress) = try await faultyServer(.silent, heard)
    let proxy = proxy([oneAddress, twoAddress]) { $0.firstByteTimeout = .milliseconds(50) }
    let address = try await proxy.listen(on: loopback)
    for count in [0, 3, hello.count - 1] {
      let recorder = Recorder<Received>()
      let client = try await plainClient(address, halfClosure: true, recorder)
      if count > 0 {
        try await client.writeAndFlush(ByteBuffer(bytes: hello.prefix(count)))
        await heard.wait { $0.count >= (count > 3 ? 2 : 1) }
      }
      try await client.close(mode: .output)
      await recorder.waitForEnd()
    }
    #expect(proxy.counters.failures == 0)
    #expect(proxy.backends.allSatisfy { $0.failureReason == nil })
    await proxy.shutdown()
    try await one.close()
    try await two.close()
  }

  // MARK: The list

  @Test(
    "connections to a removed server go on until the grace period ends, or it is listed again")
  func drain() async throws {
    let heard = Recorder<[UInt8]>()
    let (one, oneAddress) = try await echoServer(heard)
    let (two, twoAddress) = try await echoServer(heard)
    let notices = Recorder<ProxyNotice>()
    let proxy = proxy([oneAddress]) {
      $0.drainGrace = .milliseconds(400)
    } log: {
      notices.record($0)
    }
    let address = try await proxy.listen(on: loopback)
    let recorder = Recorder<Received>()
    let client = try await plainClient(address, recorder)
    try await client.writeAndFlush(ByteBuffer(string: "a"))
    await recorder.waitForBytes(1)
    proxy.setBackends([twoAddress])
    proxy.setBackends([twoAddress, oneAddress])
    let other = Recorder<Received>()
    while proxy.backends.first(where: { $0.address == twoAddress })?.connections == 0 {
      let channel = try await plainClient(address, other)
      try await channel.writeAndFlush(ByteBuffer(string: "b"))
      await other.wait { _ in proxy.backends.reduce(0) { $0 + $1.connections } > 1 }
    }
    proxy.setBackends([oneAddress])
    await notices.wait { $0.contains { "\($0)".contains("connections to \(twoAddress)") } }
    try await client.writeAndFlush(ByteBuffer(string: "c"))
    await recorder.waitForBytes(2)
    #expect(String(decoding: recorder.bytes, as: UTF8.self) == "ac")
    await proxy.shutdown()
    try await one.close()
    try await two.close()
  }

  @Test("connections to a removed server that is dead are closed without waiting")
  func drainDead() async throws {
    let heard = Recorder<[UInt8]>()
    let (one, oneAddress) = try await echoServer(heard)
    let (two, twoAddress) = try await echoServer(heard)
    let proxy = proxy([oneAddress]) {
      $0.check = .connect
      $0.checkInterval = .milliseconds(100)
    }
    let address = try await proxy.listen(on: loopback)
    let recorder = Recorder<Received>()
    let client = try await plainClient(address, recorder)
    try await client.writeAndFlush(ByteBuffer(string: "a"))
    await recorder.waitForBytes(1)
    // Its listener is gone, its connection is not.
    try await one.close()
    proxy.setBackends([twoAddress])
    await recorder.waitForEnd()
    await proxy.shutdown()
    try await two.close()
  }

  @Test("at the connection limit further clients wait, and are served when one ends")
  func limit() async throws {
    let heard = Recorder<[UInt8]>()
    let (server, serverAddress) = try await echoServer(heard)
    let notices = Recorder<ProxyNotice>()
    let proxy = proxy([serverAddress]) {
      $0.maxConnections = 2
    } log: {
      notices.record($0)
    }
    let address = try await proxy.listen(on: loopback)
    var clients: [(channel: any Channel, recorder: Recorder<Received>)] = []
    for _ in 0..<3 {
      let recorder = Recorder<Received>()
      let channel = try await plainClient(address, recorder)
      try await channel.writeAndFlush(ByteBuffer(string: "x"))
      clients.append((channel, recorder))
    }
    await notices.wait { $0.contains(.connectionLimitReached(limit: 2)) }
    #expect(proxy.counters.open == 2)
    let firsts = clients.prefix(2)
    for client in firsts { await client.recorder.waitForBytes(1) }
    #expect(clients[2].recorder.bytes.isEmpty)
    try await clients[0].channel.close()
    await clients[2].recorder.waitForBytes(1)
    await proxy.shutdown()
    try await server.close()
  }

  @Test("the proxy's own address on the list is ignored, so that no client is forwarded in a loop")
  func ownAddress() async throws {
    let notices = Recorder<ProxyNotice>()
    let proxy = proxy([]) { _ in
    } log: {
      notices.record($0)
    }
    let address = try await proxy.listen(on: loopback)
    proxy.setBackends([address])
    #expect(notices.facts == [.ownAddress(address)])
    let recorder = Recorder<Received>()
    _ = try await plainClient(address, recorder)
    await recorder.waitForEnd()
    #expect(proxy.counters.withoutBackend == 1)
    await proxy.shutdown()
  }

  @Test("a check finds a server without TLS, which is still used while it is the only one")
  func checks() async throws {
    let heard = Recorder<[UInt8]>()
    let (plain, plainAddress) = try await plainServer { channel in
      try channel.pipeline.syncOperations.addHandler(PlainTextHandler())
    }
    let (good, goodAddress) = try await echoServer(heard)
    let notices = Recorder<ProxyNotice>()
    let proxy = proxy([plainAddress]) {
      $0.check = .handshake
      $0.checkInterval = .milliseconds(100)
    } log: {
      notices.record($0)
    }
    await notices.wait { $0.contains(.down(plainAddress, why: "does not speak TLS")) }
    await notices.wait { $0.contains(.allDown) }
    // It is still used while it is the only one.
    let address = try await proxy.listen(on: loopback)
    let recorder = Recorder<Received>()
    _ = try await plainClient(address, recorder)
    await recorder.waitForBytes(1)
    await proxy.shutdown()
    try await plain.close()
    try await good.close()
    _ = goodAddress
  }
}
