import Basics
import Glibc
import Membership
import Platform

/// Asks the kernel from which address a VXLAN device sends: see rtnetlink(7).
///
/// `ip` shows that only with `-details`, with which Ubuntu's `ip` prints invalid JSON or crashes.
enum TunnelSource {
  private typealias Bytes = ArraySlice<UInt8>

  /// The length of an `nlmsghdr` and an `ifinfomsg`.
  private static let headerLength = 32

  /// Returns nil if the device with that index has no fixed address.
  static func read(ofLink index: UInt32) throws -> Host? {
    let linkInfo = 18
    let data = 2
    let local = 4
    let local6 = 17
    let options = attribute(data, in: attribute(linkInfo, in: try attributes(ofLink: index)))
    let short = attribute(local, in: options)
    let long = attribute(local6, in: options)
    if short.count == 4 { return .ipv4(UInt32(number(short))) }
    guard long.count == 16 else { return nil }
    return .ipv6(high: number(long.prefix(8)), low: number(long.suffix(8)))
  }

  private static func attributes(ofLink index: UInt32) throws -> Bytes {
    func failure() -> Failure { Failure.system("read the device", NetworkLayout.device) }
    let descriptor = socket(16, Int32(SOCK_RAW.rawValue | SOCK_CLOEXEC.rawValue), 0)
    guard descriptor >= 0 else { throw failure() }
    defer { close(descriptor) }
    // Both processors that muster runs on are little-endian.
    let getLink: UInt32 = 18
    let isRequest: UInt32 = 1 << 16
    let newLink: UInt8 = 16
    let request: [UInt32] = [UInt32(headerLength), getLink | isRequest, 0, 0, 0, index, 0, 0]
    guard send(descriptor, request, headerLength, 0) == headerLength else { throw failure() }
    var answer = [UInt8](repeating: 0, count: 32 << 10)
    let count = recv(descriptor, &answer, answer.count, Int32(MSG_DONTWAIT))
    guard count >= headerLength else { throw failure() }
    guard answer[4] == newLink else {
      errno = -Int32(truncatingIfNeeded: number(answer[16..<20].reversed()))
      throw failure()
    }
    return answer[headerLength..<count]
  }

  /// Returns the value of an attribute; empty if the list lacks it.
  private static func attribute(_ type: Int, in list: Bytes) -> Bytes {
    var rest = list
    while rest.count >= 4 {
      let header = Int(number(rest.prefix(4).reversed()))
      let length = max(header & 0xffff, 4)
      if (header >> 16) & 0x3fff == type { return rest.prefix(length).dropFirst(4) }
      rest = rest.dropFirst((length + 3) & ~3)
    }
    return []
  }

  /// Reads a big-endian number.
  private static func number(_ bytes: some Sequence<UInt8>) -> UInt64 {
    bytes.reduce(0) { $0 << 8 | UInt64($1) }
  }
}
