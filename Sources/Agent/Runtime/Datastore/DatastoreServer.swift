// Serves the datastore's API to clients: on a Unix socket, and over the network if that is wanted.

import Basics
import DatastoreServer
import FoundationEssentials
import Glibc
import Logging
import Membership
import NIOCore
import NIOPosix
import NIOSSL
import NodeKit
import Platform
import Transport

/// The open ports of a node's datastore.
package final class DatastoreServer: NodeService {
  private let channels: [any Channel]

  private init(_ channels: [any Channel]) { self.channels = channels }

  /// Opens the ports. One that cannot be opened is logged, since the node serves without it.
  package static func start(_ context: NodeContext, _ member: DatastoreMember) async
    -> DatastoreServer
  {
    let settings = context.settings
    var channels: [any Channel] = []
    let socket = context.directory.datastoreSocket
    do {
      try context.directory.remove(socket)
      channels.append(
        try await bootstrap(member, tls: nil).bind(unixDomainSocketPath: socket).get())
    } catch {
      context.logger.warning(
        "the datastore does not serve on \(socket): \(TransportError(error, subject: socket))")
    }
    guard let address = settings.datastoreAPI else { return DatastoreServer(channels) }
    do {
      let tls = try address.isPlain ? nil : tls(settings, on: address.host)
      let server = bootstrap(member, tls: tls).childChannelOption(
        .tcpOption(.tcp_nodelay), value: 1)
      let bound =
        passedSocket().map { server.withBoundSocket($0) }
        ?? server.bind(host: address.host.description, port: address.port)
      let channel = try await bound.get()
      let host = channel.localAddress?.ipAddress.flatMap { try? Host(parsing: $0) }
      guard !address.isPlain || host?.isLoopback == true else {
        try await channel.close()
        throw Failure("other machines could reach its socket without TLS")
      }
      channels.append(channel)
      context.logger.info("the datastore serves on \(address)")
    } catch {
      context.logger.error(
        """
        the datastore does not serve on \(address), everything else goes on: \
        \(TransportError(error, subject: "\(address)"))
        """)
    }
    return DatastoreServer(channels)
  }

  /// Returns a copy of the socket that the parent opened for the port, as `sd_listen_fds(3)`
  /// describes. Clients wait there until the datastore serves.
  private static func passedSocket() -> Int32? {
    let environment = ProcessInfo.processInfo.environment
    guard environment["LISTEN_PID"] == "\(getpid())", environment["LISTEN_FDS"] == "1" else {
      return nil
    }
    let copy = fcntl(3, F_DUPFD_CLOEXEC, 0)
    return copy < 0 ? nil : copy
  }

  private static func bootstrap(_ member: DatastoreMember, tls: NIOSSLContext?) -> ServerBootstrap {
    ServerBootstrap(group: member.loop, childGroup: member.loop)
      .serverChannelOption(.backlog, value: 1024)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      // A page of a list leaves in one write.
      .childChannelOption(.writeBufferWaterMark, value: .init(low: 256 << 10, high: 1 << 20))
      .childChannelInitializer { channel in
        member.running().flatMapThrowing { refusal in
          if let tls {
            try channel.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: tls))
          }
          if let refusal { return try EtcdListener.refuse(channel, because: refusal) }
          guard let service = member.state.value.node?.service else {
            throw ChannelError.alreadyClosed
          }
          try EtcdListener.prepare(channel, for: service, isLocal: tls == nil)
        }
      }
  }

  /// Returns TLS settings that admit clients with a certificate of the datastore's CA.
  private static func tls(_ settings: AgentSettings, on host: Host) throws -> NIOSSLContext {
    let ca = try KubernetesFiles(settings.dataDirectory).ca().datastoreCA()
    let addresses = Set([settings.address, settings.listen, host] + settings.extraAddresses)
    let issued = try ca.issueServer(
      addresses: addresses.map(\.description).sorted(), commonName: "muster-datastore")
    var configuration = TLSConfiguration.makeServerConfiguration(
      certificateChain: try NIOSSLCertificate.fromPEMBytes(Array(issued.certificatePEM.utf8)).map {
        .certificate($0)
      },
      privateKey: .privateKey(
        try NIOSSLPrivateKey(bytes: Array(issued.privateKeyPEM.utf8), format: .pem)))
    configuration.minimumTLSVersion = .tlsv12
    configuration.certificateVerification = .noHostnameVerification
    configuration.trustRoots = .certificates(
      try NIOSSLCertificate.fromPEMBytes(Array(ca.certificatePEM.utf8)))
    configuration.applicationProtocols = ["h2", "http/1.1"]
    return try NIOSSLContext(configuration: configuration)
  }

  func stop() async {
    // A listener may be closed already.
    for channel in channels { try? await channel.close() }
  }
}
