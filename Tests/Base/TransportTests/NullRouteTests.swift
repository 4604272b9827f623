import CLinux
import Foundation
import NIOCore
import NIOPosix
import Platform
import Testing

@Suite("A null route", .timeLimit(.minutes(5)))
struct NullRouteTests {
  private final class FirstError: ChannelInboundHandler, Sendable {
    typealias InboundIn = ByteBuffer
    let code = Shared<Int32?>(nil)

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
      code.withLock { $0 = $0 ?? (error as? IOError)?.errnoCode }
    }
  }

  /// The connection has none of muster's options or handlers, like those that libraries open.
  @Test(
    "It ends a connection with data in flight, and not the process",
    .enabled("needs the permission for: unshare --net ip link") {
      try await LocalMachine.attempt(["unshare", "--net", "ip", "link"]).code == 0
    })
  func dataInFlight() async throws {
    let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    let loop = group.next()
    // The loop's thread gets a network of its own.
    let thread = try await loop.submit {
      let descriptor = clinux_isolate(0)
      try #require(descriptor >= 0)
      close(descriptor)
      return try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/thread-self")
    }.get()
    func rule(_ text: String) async throws {
      let words = text.split(separator: " ").map(String.init)
      try await LocalMachine.run(["nsenter", "--net=/proc/\(thread)/ns/net", "ip", "rule"] + words)
    }
    // Otherwise no rule comes before the routes of loopback.
    try await rule("add priority 9 table local")
    try await rule("delete priority 0")
    let address = try SocketAddress(ipAddress: "127.0.0.2", port: 80)
    let errors = FirstError()
    let server = try await loop.flatSubmit { ServerBootstrap(group: loop).bind(to: address) }.get()
    let client = try await loop.flatSubmit { ClientBootstrap(group: loop).connect(to: address) }
      .get()
    try await client.pipeline.addHandler(errors).get()

    try await rule("add priority 1 from 127.0.0.2 blackhole")
    try await client.writeAndFlush(ByteBuffer(string: "never acknowledged")).get()
    try await rule("add priority 2 to 127.0.0.2 blackhole")
    // The kernel's own limit is a quarter of an hour. It ends a connection in the same way.
    let retries = "echo 4 >/proc/sys/net/ipv4/tcp_retries2"
    try await LocalMachine.run(["nsenter", "--net=/proc/\(thread)/ns/net", "sh", "-c", retries])
    try await client.closeFuture.get()
    #expect(errors.code.value == EHOSTUNREACH)
    try await server.close().get()
    try await group.shutdownGracefully()
  }

  @Test("Any other descriptor keeps its EINVAL")
  func otherDescriptor() {
    let counter = eventfd(0, 0)
    defer { close(counter) }
    var tooShort: UInt8 = 0
    let (count, code) = (read(counter, &tooShort, 1), errno)
    #expect(count == -1 && code == EINVAL)
  }
}
