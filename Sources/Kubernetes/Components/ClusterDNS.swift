// Asks the cluster's DNS for a name, at the address that pods use.

package import NIOCore
import NIOPosix
import Platform

/// One question to a DNS server.
package enum ClusterDNS {
  /// Returns whether the server at an IP address knows the Service `kubernetes`.
  /// - Parameter domain: the cluster's domain.
  package static func answers(
    at host: String, port: Int = 53, domain: String = "cluster.local", group: any EventLoopGroup
  ) async -> Bool {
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
    let labels = "kubernetes.default.svc.\(domain)".utf8.split(separator: UInt8(ascii: "."))
    let name = labels.flatMap { [UInt8(truncatingIfNeeded: $0.count)] + $0 }
    // One question, for a record of the type AAAA or A.
    let header: [UInt8] = Random.bytes(2) + [1, 0, 0, 1, 0, 0, 0, 0, 0, 0]
    let query = header + name + [0, 0, host.contains(":") ? 28 : 1, 0, 1]
    let answer = try? await channel.executeThenClose { answers, questions -> [UInt8] in
      try await questions.write(.init(remoteAddress: server, data: ByteBuffer(bytes: query)))
      for try await answer in answers { return Array(buffer: answer.data) }
      return []
    }
    guard let answer, answer.count >= 12, answer[..<2] == header[..<2] else { return false }
    // No error, and at least one record.
    return answer[3] & 0x0f == 0 && answer[6] | answer[7] != 0
  }
}
