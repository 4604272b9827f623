import Glibc

/// Notifications to the service manager: datagrams to the socket in NOTIFY_SOCKET (sd_notify(3)).
package enum ServiceNotification {
  /// Whether systemd runs this process as root.
  package static let isRunBySystemd: Bool =
    getppid() == 1 && getenv("INVOCATION_ID") != nil && geteuid() == 0
    && FileStatus("/run/systemd/system") != nil

  /// Sends `state`, such as `READY=1`; several lines are separated by newlines.
  ///
  /// Notifications are best effort, so a failure throws nothing.
  ///
  /// - Parameter socket: the socket's path, by default from NOTIFY_SOCKET; a leading `@` marks an
  ///   abstract name.
  /// - Returns: whether the datagram was sent; false also without a socket.
  @discardableResult
  package static func send(
    _ state: String, socket: String? = getenv("NOTIFY_SOCKET").map { String(cString: $0) }
  ) -> Bool {
    guard let socket, let address = address(of: socket) else { return false }
    let handle = Self.open()
    guard handle >= 0 else { return false }
    defer { close(handle) }
    let length = socklen_t(MemoryLayout<sa_family_t>.size + address.count)
    var raw = sockaddr_un()
    raw.sun_family = sa_family_t(AF_UNIX)
    withUnsafeMutableBytes(of: &raw.sun_path) { path in
      path.copyBytes(from: address)
    }
    let bytes = Array(state.utf8)
    let sent = withUnsafePointer(to: &raw) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        sendto(handle, bytes, bytes.count, Int32(MSG_NOSIGNAL), $0, length)
      }
    }
    return sent == bytes.count
  }

  private static func open() -> Int32 {
    socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
  }

  /// The bytes of `sun_path`: a path with its terminating zero, or an abstract name without one.
  private static func address(of socket: String) -> [UInt8]? {
    var bytes = Array(socket.utf8)
    switch bytes.first {
    case UInt8(ascii: "/"): bytes.append(0)
    case UInt8(ascii: "@"): bytes[0] = 0
    default: return nil
    }
    return bytes.count <= MemoryLayout.size(ofValue: sockaddr_un().sun_path) ? bytes : nil
  }
}
