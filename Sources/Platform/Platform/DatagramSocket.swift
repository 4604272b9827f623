package import Basics
import Glibc
import NIOCore

/// A UDP socket that never waits.
package final class DatagramSocket: Sendable {
  private let descriptor: Int32

  /// Returns nil if the port is taken.
  /// - Parameter port: 0 for any.
  package init?(on host: Host, port: UInt16) {
    guard let address = Self.address(host, port) else { return nil }
    let type = SOCK_DGRAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue
    descriptor = socket(host.isIPv6 ? AF_INET6 : AF_INET, Int32(type), 0)
    var size: Int32 = 2 << 20
    // SO_RCVBUFFORCE needs root.
    for option in [SO_RCVBUF, 33] { setsockopt(descriptor, SOL_SOCKET, option, &size, 4) }
    guard address.withSockAddr({ bind(descriptor, $0, socklen_t($1)) }) == 0 else { return nil }
  }

  deinit { close(descriptor) }

  private static func address(_ host: Host, _ port: UInt16) -> SocketAddress? {
    try? SocketAddress(ipAddress: host.description, port: Int(port))
  }

  /// Sends nothing to a name, or to the other family of addresses.
  package func send(_ bytes: [UInt8], to target: Address) {
    _ = Self.address(target.host, target.port)?.withSockAddr {
      sendto(descriptor, bytes, bytes.count, 0, $0, socklen_t($1))
    }
  }

  /// Returns what has come, at most 64 bytes of each and 10,000 datagrams.
  package func receive() -> [[UInt8]] {
    var all = [[UInt8]]()
    var buffer = [UInt8](repeating: 0, count: 64)
    while all.count < 10_000, case let count = recv(descriptor, &buffer, 64, 0), count >= 0 {
      all.append(Array(buffer[..<count]))
    }
    return all
  }
}
