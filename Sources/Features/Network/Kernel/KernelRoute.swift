import Basics
import Membership

/// An IPv4 route of this machine, which need not be muster's.
struct KernelRoute: Sendable {
  /// An address or a range, as `ip` prints it.
  let destination: String
  private let range: AddressRange
  private let device: String?

  init?(to destination: String, over device: String?) {
    guard let range = AddressRange(destination) ?? AddressRange(destination + "/32") else {
      return nil
    }
    self.destination = destination
    self.range = range
    self.device = device
  }

  /// Returns what is wrong if it takes a part of another node's pods away, as Docker's bridges may.
  /// The probes' one address in that node's range need not be in that part.
  func conflict(in ranges: PodRanges, ownNumber: Int, numbers: some Sequence<Int>) -> String? {
    let own = ranges[ownNumber][0]
    guard range.bits > own.bits, !own.overlaps(range),
      numbers.contains(where: { ranges[$0][0].overlaps(range) })
    else { return nil }
    let way = device.map { " over \($0)" } ?? ""
    return escapedForDisplay(
      "the route to \(destination)\(way) hides pods of another node. Give that network other "
        + "addresses, or run: ip route delete \(destination)")
  }
}
