import Glibc

/// The kernel's notices about one table of nftables: see linux/netfilter/nfnetlink.h.
struct TableNotices {
  /// The length of an `nlmsghdr`, an `nfgenmsg` and the head of the first attribute, which has the
  /// table's name in every kind of notice.
  private static let nameOffset = 24

  private let name: [UInt8]
  /// All notices of a transaction have the same generation.
  private var generations: Set<[UInt8]> = []
  private var hasLoss = false

  /// - Parameter table: the name of a table of the family `inet`.
  init(of table: String) { name = Array(table.utf8) + [0] }

  /// Returns a socket that gets the notices about all tables, and never waits.
  static func openSocket() -> Int32? {
    let netlink: Int32 = 16
    let netfilter: Int32 = 12
    let type = SOCK_RAW.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue
    let descriptor = socket(netlink, Int32(type), netfilter)
    guard descriptor >= 0 else { return nil }
    // kube-proxy's rules come as one burst. With less room, the table is only written more often.
    var size: Int32 = 8 << 20
    let forcedBufferSize: Int32 = 33
    setsockopt(descriptor, SOL_SOCKET, forcedBufferSize, &size, 4)
    // As a sockaddr_nl, with the group of nftables in its ninth byte.
    var address = sockaddr()
    address.sa_family = sa_family_t(netlink)
    address.sa_data.6 = 0x40
    if bind(descriptor, &address, 12) == 0 { return descriptor }
    close(descriptor)
    return nil
  }

  /// Reads all that the socket has.
  mutating func read(from descriptor: Int32) {
    var buffer = [UInt8](repeating: 0, count: 16 << 10)
    while true {
      let count = recv(descriptor, &buffer, buffer.count, 0)
      if count > 0 {
        add(buffer[..<count])
      } else if count < 0, errno == ENOBUFS {
        hasLoss = true
      } else {
        return
      }
    }
  }

  /// Takes in one datagram, which may have notices about several tables.
  mutating func add(_ datagram: ArraySlice<UInt8>) {
    let inet: UInt8 = 1
    var rest = datagram
    while rest.count >= Self.nameOffset {
      let start = rest.startIndex
      // Both processors that muster runs on are little-endian.
      let length = max(Int(rest[start]) | Int(rest[start + 1]) << 8, 4)
      if rest[start + 16] == inet, rest.dropFirst(Self.nameOffset).starts(with: name) {
        generations.insert([rest[start + 18], rest[start + 19]])
      }
      rest = rest.dropFirst((length + 3) & ~3)
    }
  }

  /// Returns how many transactions have changed the table since the last call, and whether notices
  /// were lost.
  mutating func take() -> (transactions: Int, hasLoss: Bool) {
    defer { (generations, hasLoss) = ([], false) }
    return (generations.count, hasLoss)
  }
}
