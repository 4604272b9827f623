import Glibc

/// The kernel's notices of changed routes: see rtnetlink(7).
package final class RouteNotices: Sendable {
  private let descriptor: Int32

  package init(isIPv6: Bool) {
    let netlink = Int32(16)
    let type = SOCK_RAW.rawValue | SOCK_NONBLOCK.rawValue
    descriptor = socket(netlink, Int32(type | SOCK_CLOEXEC.rawValue), 0)
    // A sockaddr_nl with the groups of links, and of IPv6's or IPv4's routes.
    var address = (UInt16(netlink), UInt16(0), UInt32(0), UInt32(isIPv6 ? 0x401 : 0x41))
    _ = withUnsafePointer(to: &address) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { bind(descriptor, $0, 12) }
    }
  }

  deinit { close(descriptor) }

  /// Returns whether, since the last call, a route of that protocol or to a pod was deleted, one
  /// was added by hand, a link came up, or a link changed whose name begins with `link`. A link
  /// that goes down loses its routes without a notice.
  package func take(of owner: UInt8, link: String) -> Bool {
    var message = [UInt8](repeating: 0, count: 64)
    var isRelevant = false
    let added: UInt8 = 24
    let deleted: UInt8 = 25
    let mainTable: UInt8 = 254
    let kernel: UInt8 = 2
    let scopeOfPods: UInt8 = 254
    let byHand: [UInt8] = [3, 4]
    while case let count = recv(descriptor, &message, message.count, 0), count != 0 {
      guard count > 0 || errno == ENOBUFS else { break }
      let kind = message[4] | message[5]
      if count < 0 || kind == deleted && message[21] == owner { isRelevant = true }
      if kind == deleted, message[20] == mainTable, message[22] == scopeOfPods { isRelevant = true }
      // The name is the first attribute of a link.
      if [16, 17].contains(kind), message[36...].starts(with: link.utf8) { isRelevant = true }
      if kind == added, message[20] == mainTable, message[21] == kernel { isRelevant = true }
      if kind == added, message[16] == AF_INET, message[20] == mainTable,
        byHand.contains(message[21]), message[22] != scopeOfPods
      {
        isRelevant = true
      }
    }
    return isRelevant
  }
}
