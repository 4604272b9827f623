// Asks the cluster's DNS for a name, at the address that pods use.

package import NIOCore
import NIOPosix
import PodNetwork

/// One question to a DNS server.
package enum ClusterDNS {
  /// Returns whether the server at an IP address knows the Service `kubernetes`.
  /// - Parameter domain: the cluster's domain.
  package static func answers(
    at host: String, port: Int = 53, domain: String = "cluster.local", group: any EventLoopGroup
  ) async -> Bool {
    // A server that cannot be asked fails the check.
    guard let server = try? SocketAddress(ipAddress: host, port: port),
      let channel = try? await DatagramBootstrap(group: group).connect(
        to: server,
        channelInitializer: { channel in
          channel.eventLoop.makeCompletedFuture {
            try NIOAsyncChannel<AddressedEnvelope<ByteBuffer>, AddressedEnvelope<ByteBuffer>>(
              wrappingChannelSynchronously: channel)
          }
        })
    else { return false }
    let timeout = group.next().scheduleTask(in: .seconds(1)) { channel.channel.close(promise: nil) }
    defer { timeout.cancel() }
    let question = DNSQuestion(domain: domain, isIPv6: host.contains(":"))
    let query = question.bytes
    // An error counts as an empty answer, which fails the check.
    let answer = try? await channel.executeThenClose { answers, questions -> [UInt8] in
      try await questions.write(.init(remoteAddress: server, data: ByteBuffer(bytes: query)))
      for try await answer in answers { return Array(buffer: answer.data) }
      return []
    }
    return question.isAnswered(by: answer ?? [])
  }
}
