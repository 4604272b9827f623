// A machine lacks its address for a while whenever a router restarts. Its other addresses are no
// replacement then, so the node remembers them.

package import Basics
import Membership
import Platform

/// `addresses.json`: what a node has seen of its machine's addresses, if nobody chose its own.
package struct AddressHistory: Codable, Equatable, Sendable {
  private struct OtherAddress: Codable, Equatable {
    var address: String
    var interface: String
  }

  /// How many addresses each list keeps that the machine does not have.
  private static let limit = 32

  private var address: String
  /// Nil until the address was seen.
  private var interface: String?
  /// The addresses that the node has moved away from, the oldest first.
  private var earlier: [String] = []
  /// The addresses of the same family that the machine has had beside the node's.
  private var companions: [OtherAddress] = []

  /// Creates the history of a node that has seen nothing yet.
  package init(at host: Host) { address = host.description }

  // MARK: The rule

  /// Returns the address that the node is to have; nil if it has to wait. That is an earlier one
  /// that is back, or else the present one, or else one that has come in its place.
  package func choice(among own: [MachineAddress]) -> Host? {
    let lasting = own.filter { !$0.isTemporary && !$0.floats(among: own) }
    for text in earlier {
      if let back = lasting.first(where: { "\($0.host)" == text && !$0.isVirtual }) {
        return back.host
      }
    }
    if let present = own.first(where: { "\($0.host)" == address }) { return present.host }
    return MachineAddress.best(of: lasting.filter(isSuccessor))?.host
  }

  private func isSuccessor(_ other: MachineAddress) -> Bool {
    guard isOfSameFamily(other), !companions.contains(where: { $0.address == "\(other.host)" })
    else { return false }
    if other.interface == interface { return true }
    // A new lease on a second link replaces that link's address, and not the node's.
    return !other.isVirtual && !companions.contains { $0.interface == other.interface }
  }

  private func isOfSameFamily(_ other: MachineAddress) -> Bool {
    other.host.isIPv6 == address.contains(":")
  }

  // MARK: What happens

  /// Notes the machine's addresses.
  package mutating func observe(_ own: [MachineAddress]) {
    guard let present = own.first(where: { "\($0.host)" == address }) else { return }
    interface = present.interface
    // A router that renumbers IPv6 deprecates the old address, and leaves it beside its successor.
    guard !present.isTemporary else { return }
    let seen = own.filter { other in
      other.host != present.host && isOfSameFamily(other) && !other.host.isLoopback
        && !other.isTemporary && (!other.isVirtual || other.interface == interface)
    }.map { OtherAddress(address: "\($0.host)", interface: $0.interface) }
    companions = companions.filter { !seen.contains($0) }.suffix(Self.limit) + seen
  }

  /// Notes that the node has this address now.
  package mutating func move(to host: Host) {
    let new = host.description
    guard new != address else { return }
    earlier = Array((earlier + [address]).prefix { $0 != new }.suffix(Self.limit))
    companions.removeAll { $0.address == new }
    address = new
  }

  /// Has the node go back to a family that it has left, once the machine has an address of it.
  /// Release 0.5.0 moves a node to any other address, and keeps no history.
  package mutating func returnToFamily(isIPv6: Bool, among own: [MachineAddress]) {
    guard isIPv6 != address.contains(":"),
      let best = MachineAddress.best(of: own.filter { $0.host.isIPv6 == isIPv6 }), !best.isVirtual
    else { return }
    earlier = [best.host.description]
  }

  // MARK: The file

  /// Reads the history of a node that has the address `host`.
  package static func load(at host: Host, in directory: DataDirectory) throws -> AddressHistory {
    // A damaged file is written anew, from what the machine has then.
    let saved = try directory.read(path(in: directory)).flatMap { try? JSON.decode(Self.self, $0) }
    var history = saved ?? AddressHistory(at: host)
    history.move(to: host)
    return history
  }

  /// Returns whether the file has this content.
  package func isSaved(in directory: DataDirectory) throws -> Bool {
    guard let bytes = try directory.read(Self.path(in: directory)) else { return false }
    return (try? JSON.decode(Self.self, bytes)) == self
  }

  /// Writes the file, unless it has this content.
  package func save(in directory: DataDirectory) throws {
    guard try !isSaved(in: directory) else { return }
    try directory.write(try JSON.encode(self), to: Self.path(in: directory))
  }

  /// Returns the path of the file.
  package static func path(in directory: DataDirectory) -> String {
    directory.path + "/addresses.json"
  }
}
