package import Basics
import CLinux
import Glibc
import NIOCore

/// A socket that never waits, in this network namespace or in another.
package final class ProbeSocket: Sendable {
  package enum Kind: Sendable { case tcp, udp, icmp }

  private let descriptor: Int32

  /// - Parameter namespace: the file on which one is mounted; nil for that of this process.
  package init(_ kind: Kind, isIPv6: Bool = false, in namespace: String?) throws(Failure) {
    let (type, number) =
      switch kind {
      case .tcp: (SOCK_STREAM, IPPROTO_TCP)
      case .udp: (SOCK_DGRAM, IPPROTO_UDP)
      case .icmp: (SOCK_RAW, isIPv6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP)
      }
    let family = isIPv6 ? AF_INET6 : AF_INET
    let flags = Int32(type.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
    let opened =
      namespace.map { clinux_socket_in($0, family, flags, Int32(number)) }
      ?? socket(family, flags, Int32(number))
    guard opened >= 0 else { throw Failure.system("open a socket in", namespace ?? "the agent") }
    descriptor = opened
  }

  deinit { close(descriptor) }

  private static func failure(_ code: Int32) -> Failure {
    Failure(String(cString: strerror(code)).lowercased())
  }

  private static func socketAddress(_ host: Host, _ port: UInt16) throws(Failure) -> SocketAddress {
    do { return try SocketAddress(ipAddress: host.description, port: Int(port)) } catch {
      throw Failure("\(host) is no IP address")
    }
  }

  // MARK: Calling

  /// Holds back the last packet of TCP's handshake, and resets the connection at the end. So the
  /// server never gets the connection, and logs nothing about it.
  package func leaveHandshakeOpen() {
    var off: Int32 = 0
    setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_QUICKACK, &off, 4)
    var atOnce = linger(l_onoff: 1, l_linger: 0)
    setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &atOnce, socklen_t(MemoryLayout<linger>.size))
  }

  /// Begins to connect.
  package func connect(to host: Host, port: UInt16) throws(Failure) {
    let code = try Self.socketAddress(host, port).withSockAddr {
      Glibc.connect(descriptor, $0, socklen_t($1)) == 0 ? 0 : errno
    }
    guard code == 0 || code == EINPROGRESS else { throw Self.failure(code) }
  }

  /// Returns whether the server has answered; throws if the connection has failed.
  package func isConnected() throws(Failure) -> Bool {
    var question = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
    guard poll(&question, 1, 0) > 0 else { return false }
    var code: Int32 = 0
    var size: socklen_t = 4
    getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size)
    guard code == 0 else { throw Self.failure(code) }
    return true
  }

  package func send(_ bytes: [UInt8]) throws(Failure) {
    guard Glibc.send(descriptor, bytes, bytes.count, 0) >= 0 else { throw Self.failure(errno) }
  }

  /// Returns the first 64 bytes of the next datagram; nil if none has come.
  package func receive() throws(Failure) -> [UInt8]? {
    var buffer = [UInt8](repeating: 0, count: 64)
    let count = recv(descriptor, &buffer, buffer.count, 0)
    if count >= 0 { return Array(buffer[..<count]) }
    // A router that wants smaller packets has told the kernel, which splits the next ones.
    guard errno == EAGAIN || errno == EMSGSIZE else { throw Self.failure(errno) }
    return nil
  }

  // MARK: Being called

  /// Has the kernel answer connections to a port.
  package func listen(port: UInt16) throws(Failure) {
    var on: Int32 = 1
    setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &on, 4)
    var family: Int32 = 0
    var size: socklen_t = 4
    getsockopt(descriptor, SOL_SOCKET, SO_DOMAIN, &family, &size)
    // A socket of IPv6 takes the connections of both families.
    let any: Host = family == AF_INET6 ? .ipv6(high: 0, low: 0) : .ipv4(0)
    let code = try Self.socketAddress(any, port).withSockAddr {
      bind(descriptor, $0, socklen_t($1)) == 0 && Glibc.listen(descriptor, Self.backlog) == 0
        ? 0 : errno
    }
    guard code == 0 else { throw Self.failure(code) }
  }

  private static let backlog: Int32 = 256

  /// Closes the connections that were completed, so that there is room for more.
  package func dropConnections() {
    for _ in 0...Self.backlog {
      let connection = clinux_accept(descriptor)
      guard connection >= 0 else { return }
      close(connection)
    }
  }
}
