import Basics
import Membership
import NodeKit

/// A Node's address of the other family, in a cluster with dual stack.
///
/// It follows the same rule as the node's own address. So it stays while the machine lacks it, as
/// before a router's first advertisement, and the kubelet restarts only for a successor.
struct SecondAddress: Codable, Equatable, Sendable {
  private var address: String
  private var history: AddressHistory

  var host: Host? { AddressRange.host(in: address) }

  /// Returns nil if the machine has no real address of that family.
  init?(isIPv6: Bool, among own: [MachineAddress]) {
    let candidates = own.filter { $0.host.isIPv6 == isIPv6 && !$0.isVirtual }
    guard let best = MachineAddress.best(of: candidates) else { return nil }
    address = best.host.description
    history = AddressHistory(at: best.host)
    history.observe(own)
  }

  /// Notes the machine's addresses, and moves to a successor.
  mutating func follow(_ own: [MachineAddress]) {
    if let choice = history.choice(among: own) {
      history.move(to: choice)
      address = choice.description
    }
    history.observe(own)
  }
}
