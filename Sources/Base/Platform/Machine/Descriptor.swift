import CLinux
import Glibc

/// An open file that is closed once, at the latest with its last user.
package final class Descriptor: Sendable {
  private let open: Shared<Int32>

  init(_ number: Int32) { open = Shared(number) }
  deinit { close() }

  /// -1 once it is closed.
  package var number: Int32 { open.value }

  package func close() {
    if case let number = open.replace(by: -1), number >= 0 { Glibc.close(number) }
  }

  /// Returns a pipe whose ends both block; nil, with errno set, if there is none.
  package static func pipe(size: Int) -> (reading: Descriptor, writing: Descriptor)? {
    var ends: [Int32] = [-1, -1]
    guard clinux_pipe(&ends, Int32(size)) == 0 else { return nil }
    for end in ends { _ = fcntl(end, F_SETFL, 0) }
    return (Descriptor(ends[0]), Descriptor(ends[1]))
  }
}
