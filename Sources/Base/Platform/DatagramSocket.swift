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

  /// Passes on what has come, at most 256 bytes of each and 10,000 datagrams.
  /// - Parameter handle: returns the answer to the sender, if there is one.
  package func receive(_ handle: ([UInt8]) -> [UInt8]?) {
    var buffer = [UInt8](repeating: 0, count: 256)
    var source = sockaddr_storage()
    withUnsafeMutablePointer(to: &source) { storage in
      storage.withMemoryRebound(to: sockaddr.self, capacity: 1) { sender in
        for _ in 0..<10_000 {
          var size = socklen_t(MemoryLayout<sockaddr_storage>.size)
          let count = recvfrom(descriptor, &buffer, 256, 0, sender, &size)
          guard count >= 0 else { return }
          guard let answer = handle(Array(buffer[..<count])) else { continue }
          // If the answer is lost, the sender asks again.
          _ = sendto(descriptor, answer, answer.count, 0, sender, size)
        }
      }
    }
  }
}
