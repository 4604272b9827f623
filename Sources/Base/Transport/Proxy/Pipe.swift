import CLinux
import Glibc

/// A kernel pipe that moves bytes from one socket to another without copying them to this process.
struct Pipe {
  let input: Socket
  let output: Socket
  /// The number of bytes in the pipe.
  var byteCount = 0

  /// Returns nil if the process has no file descriptors left.
  init?(size: Int) {
    var ends: [Int32] = [0, 0]
    guard clinux_pipe(&ends, Int32(size)) == 0 else { return nil }
    output = Socket(handle: ends[0])
    input = Socket(handle: ends[1])
  }

  mutating func fill(from source: Socket, most: Int) -> Socket.TransferResult {
    let moved = Self.move(source, input, most)
    if case .bytes(let count) = moved { byteCount += count }
    return moved
  }

  mutating func drain(to target: Socket) -> Socket.TransferResult {
    let moved = Self.move(output, target, byteCount)
    if case .bytes(let count) = moved { byteCount -= count }
    return moved
  }

  private static func move(_ from: Socket, _ to: Socket, _ most: Int) -> Socket.TransferResult {
    while true {
      let count = clinux_splice(from.handle, to.handle, most)
      if count > 0 { return .bytes(count) }
      if count == 0 { return .endOfStream }
      if errno == EINTR { continue }
      return errno == EAGAIN ? .wouldBlock : .failed(errno)
    }
  }

  func close() {
    input.close()
    output.close()
  }
}
