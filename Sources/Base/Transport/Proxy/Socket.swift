// The proxy's system calls, with results that Swift can switch over. NIO runs all other
// connections; the proxy has its own loop because, for two plain streams, NIO's pipelines, promises
// and buffers cost more than the kernel's work.

import CLinux
import Glibc
import NIOCore

/// A non-blocking TCP socket, or one end of a pipe. Its owner must close it.
struct Socket: Hashable, Sendable {
  let handle: Int32

  /// The result of reading or writing.
  enum TransferResult: Equatable {
    case bytes(Int)
    case endOfStream
    case wouldBlock
    case failed(Int32)
  }

  enum ConnectResult {
    case connected(Socket)
    case inProgress(Socket)
    case failed(Int32)
  }

  /// Returns whether an error is this machine's, not the server's, so that another server would not
  /// help.
  static func isLocalError(_ code: Int32) -> Bool {
    [EMFILE, ENFILE, ENOBUFS, ENOMEM, EADDRNOTAVAIL].contains(code)
  }

  static func errorText(_ code: Int32) -> String { String(cString: strerror(code)) }

  /// - Parameter floats: whether the machine may lack the address.
  static func listen(on address: SocketAddress, floats: Bool = false) throws(IOError) -> Socket {
    let handle = socket(family(address), kind, 0)
    guard handle >= 0 else { throw IOError(errnoCode: errno, reason: "socket") }
    let listener = Socket(handle: handle)
    listener.setOptions()
    listener.set(SOL_SOCKET, SO_REUSEADDR, 1)
    if floats { listener.set(Int32(IPPROTO_IP), IP_FREEBIND, 1) }
    if case .v6 = address { listener.set(Int32(IPPROTO_IPV6), IPV6_V6ONLY, 1) }
    let bound = address.withSockAddr { bind(handle, $0, socklen_t($1)) }
    guard bound == 0, Glibc.listen(handle, 4096) == 0 else {
      let code = errno
      listener.close()
      throw IOError(errnoCode: code, reason: "bind")
    }
    return listener
  }

  /// Has a listener drop the first packet of new connections, so that their clients send it again.
  func ignoreNewClients() {
    // Classic BPF: load TCP's flags, keep SYN and ACK, and drop the packet if only SYN is left.
    let program: [(UInt16, UInt8, UInt8, UInt32)] = [
      (0x30, 0, 0, 13), (0x54, 0, 0, 0x12), (0x15, 0, 1, 2), (6, 0, 0, 0), (6, 0, 0, .max),
    ]
    program.withUnsafeBytes { code in
      var filter = (UInt16(program.count), code.baseAddress)
      let size = socklen_t(MemoryLayout.size(ofValue: filter))
      setsockopt(handle, SOL_SOCKET, SO_ATTACH_FILTER, &filter, size)
    }
  }

  /// The address that the socket is bound to.
  var localAddress: HostPort? {
    var storage = sockaddr_storage()
    var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
    return withUnsafeMutablePointer(to: &storage) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { name in
        guard getsockname(handle, name, &length) == 0 else { return nil }
        if name.pointee.sa_family == sa_family_t(AF_INET6) {
          return name.withMemoryRebound(to: sockaddr_in6.self, capacity: 1) {
            HostPort(SocketAddress($0.pointee))
          }
        }
        return name.withMemoryRebound(to: sockaddr_in.self, capacity: 1) {
          HostPort(SocketAddress($0.pointee))
        }
      }
    }
  }

  /// Accepts the next client; nil if none is waiting.
  func accept() -> Result<Socket?, IOError> {
    while true {
      let client = clinux_accept(handle)
      if client >= 0 { return .success(Socket(handle: client)) }
      switch errno {
      case EINTR, ECONNABORTED, EPROTO: continue
      case EAGAIN: return .success(nil)
      default: return .failure(IOError(errnoCode: errno, reason: "accept"))
      }
    }
  }

  static func connect(to address: SocketAddress) -> ConnectResult {
    let handle = socket(family(address), kind, 0)
    guard handle >= 0 else { return .failed(errno) }
    let server = Socket(handle: handle)
    let result = address.withSockAddr { Glibc.connect(handle, $0, socklen_t($1)) }
    if result == 0 { return .connected(server) }
    if errno == EINPROGRESS { return .inProgress(server) }
    let code = errno
    server.close()
    return .failed(code)
  }

  /// The socket's pending error, or 0.
  var pendingError: Int32 {
    var code: Int32 = 0
    var length = socklen_t(MemoryLayout<Int32>.size)
    guard getsockopt(handle, SOL_SOCKET, SO_ERROR, &code, &length) == 0 else { return errno }
    return code
  }

  /// Sets options: no delay for small writes, and keepalives that detect a dead peer within half a
  /// minute. Accepted sockets inherit them from their listener.
  func setOptions() {
    set(Int32(IPPROTO_TCP), TCP_NODELAY, 1)
    set(SOL_SOCKET, SO_KEEPALIVE, 1)
    set(Int32(IPPROTO_TCP), TCP_KEEPIDLE, 15)
    set(Int32(IPPROTO_TCP), TCP_KEEPINTVL, 5)
    set(Int32(IPPROTO_TCP), TCP_KEEPCNT, 3)
  }

  private func set(_ level: Int32, _ name: Int32, _ value: Int32) {
    var value = value
    setsockopt(handle, level, name, &value, socklen_t(MemoryLayout<Int32>.size))
  }

  func read(into buffer: UnsafeMutableRawBufferPointer) -> TransferResult {
    while true {
      let count = recv(handle, buffer.baseAddress, buffer.count, 0)
      if count > 0 { return .bytes(count) }
      if count == 0 { return .endOfStream }
      if errno == EINTR { continue }
      return errno == EAGAIN ? .wouldBlock : .failed(errno)
    }
  }

  func write(_ bytes: UnsafeRawBufferPointer) -> TransferResult {
    while true {
      let count = send(handle, bytes.baseAddress, bytes.count, Int32(MSG_NOSIGNAL))
      if count >= 0 { return .bytes(count) }
      if errno == EINTR { continue }
      return errno == EAGAIN ? .wouldBlock : .failed(errno)
    }
  }

  func shutdownOutput() { shutdown(handle, Int32(SHUT_WR)) }

  func close() { _ = Glibc.close(handle) }

  /// Closes with a reset instead of an end of stream.
  func reset() {
    var option = linger(l_onoff: 1, l_linger: 0)
    setsockopt(handle, SOL_SOCKET, SO_LINGER, &option, socklen_t(MemoryLayout<linger>.size))
    close()
  }

  private static let kind =
    Int32(SOCK_STREAM.rawValue) | Int32(SOCK_NONBLOCK.rawValue) | Int32(SOCK_CLOEXEC.rawValue)

  private static func family(_ address: SocketAddress) -> Int32 {
    if case .v6 = address { return AF_INET6 }
    return AF_INET
  }
}
