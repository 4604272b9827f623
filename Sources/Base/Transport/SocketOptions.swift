import Basics
import Glibc
package import NIOCore
import NIOPosix

/// The options of every TCP socket: no delay for small writes, and keepalives that detect a dead
/// peer.
enum SocketOptions {
  struct Setting: Sendable {
    let option: ChannelOptions.Types.SocketOption
    let value: SocketOptionValue
  }

  /// The options of one connection.
  ///
  /// - Parameter unacknowledgedTimeout: how long sent bytes may stay unacknowledged before the
  ///   kernel closes the connection (TCP_USER_TIMEOUT).
  static func connection(unacknowledgedTimeout: Duration) -> [Setting] {
    var tcp = [(TCP_KEEPIDLE, 15), (TCP_KEEPINTVL, 5), (TCP_KEEPCNT, 3)]
    if let limit = CInt(exactly: unacknowledgedTimeout.wholeMilliseconds) {
      tcp.append((TCP_USER_TIMEOUT, Int(limit)))
    }
    return [
      Setting(option: .init(level: .tcp, name: .tcp_nodelay), value: 1),
      Setting(option: .init(level: .socket, name: .so_keepalive), value: 1),
    ] + tcp.map { Setting(option: .init(level: .tcp, name: .init(rawValue: $0)), value: .init($1)) }
  }
}

extension ServerBootstrap {
  func childChannelSettings(_ settings: [SocketOptions.Setting]) -> ServerBootstrap {
    settings.reduce(self) { $0.childChannelOption($1.option, value: $1.value) }
  }

  /// Binds without a resolver if the host is an IP literal.
  func bind(to address: HostPort) -> EventLoopFuture<any Channel> {
    if let literal = address.literal { return bind(to: literal) }
    return bind(host: address.host, port: address.port)
  }
}

extension ClientBootstrap {
  func channelSettings(_ settings: [SocketOptions.Setting]) -> ClientBootstrap {
    settings.reduce(self) { $0.channelOption($1.option, value: $1.value) }
  }

  /// Connects without a resolver if the host is an IP literal.
  package func connect(to address: HostPort) -> EventLoopFuture<any Channel> {
    if let literal = address.literal { return connect(to: literal) }
    return connect(host: address.host, port: address.port)
  }
}
