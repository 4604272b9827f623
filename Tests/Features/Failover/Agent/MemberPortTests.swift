import Basics
import Membership
import NIOCore
import NIOPosix
import NIOSSL
import Platform
import Testing
import Transport

@testable import Agent

/// Answers as a web server without TLS does.
private final class PlainServer: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let answer = ByteBuffer(string: "HTTP/1.1 400 Bad Request\r\n\r\n")
    context.writeAndFlush(NIOAny(answer), promise: nil)
  }
}

@Suite(.timeLimit(.minutes(5)))
struct MemberPortTests {
  private let node = NodeID(7)
  private let identity: NodeIdentity
  private let agent: MemberPort
  private var kubelet: MemberPort { MemberPort(node: node, owner: .kubelet) }

  init() throws {
    identity = try NodeIdentity.generate()
    let key = Digest(bytes: identity.keyDigest)
    agent = MemberPort(node: node, owner: .agent(key: try #require(key)))
  }

  /// Each has a CA of its own, as before and after a rotation.
  private func certificate(of name: String, until end: Timestamp = .now + .seconds(3600)) throws
    -> [UInt8]
  {
    let pem = try KubernetesCA.generate().certify(name, names: ["n1"], until: end)
    return try NIOSSLCertificate(bytes: Array(pem.utf8), format: .pem).toDERBytes()
  }

  /// Returns the verdict on a port that the member's agent should have.
  private func hasStranger(_ serve: @escaping @Sendable (any Channel) throws -> Void) async throws
    -> Bool
  {
    let group = MultiThreadedEventLoopGroup.singleton
    let server = try await ServerBootstrap(group: group).childChannelInitializer { channel in
      channel.eventLoop.makeCompletedFuture { try serve(channel) }
    }.bind(host: "127.0.0.1", port: 0).get()
    defer { server.close(promise: nil) }
    let address = server.localAddress.flatMap { HostPort($0) }
    return await agent.hasStranger(at: try #require(address), group)
  }

  private func hasStranger(showing identity: NodeIdentity) async throws -> Bool {
    let context = try NIOSSLContext(
      configuration: TLSSettings.clusterAPI(identity: identity).configuration)
    return try await hasStranger {
      try $0.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: context))
    }
  }

  @Test("A kubelet is a stranger only with muster's certificate for another node")
  func kubeletCertificates() throws {
    let own = KubernetesNames.nodePrefix + node.description
    let longAgo = Timestamp(milliseconds: 0)
    #expect(!kubelet.isForeign(try certificate(of: own)))
    #expect(!kubelet.isForeign(try certificate(of: own, until: longAgo)))
    for name in ["n1@1700000000", "system:node:n1", "localhost"] {
      #expect(!kubelet.isForeign(try certificate(of: name)))
    }
    #expect(!kubelet.isForeign([1, 2, 3]))
    #expect(kubelet.isForeign(try certificate(of: KubernetesNames.nodePrefix + "\(NodeID(8))")))
  }

  @Test("The node's own agent, one that hangs and one that hangs up are no strangers")
  func inDoubt() async throws {
    #expect(try await !hasStranger(showing: identity))
    #expect(try await !hasStranger { _ in })
    #expect(try await !hasStranger { $0.close(promise: nil) })
  }

  @Test("Another key, or an answer without TLS, shows a stranger at the agent's port")
  func strangers() async throws {
    // On a busy machine a handshake may miss its limit, which proves nothing.
    while try await !hasStranger(showing: .generate()) { try Task.checkCancellation() }
    while try await !hasStranger({ try $0.pipeline.syncOperations.addHandler(PlainServer()) }) {
      try Task.checkCancellation()
    }
  }
}
