import Basics
import Membership

/// A peer of WireGuard's device.
struct WireGuardPeer: Equatable, Sendable {
  /// It keeps handshakes going while pods are idle, and the way back open in a firewall.
  static let keepalive = "25"

  var endpoint: String
  /// The addresses that it may send from, and that are sent to it.
  var ranges: Set<String>
  var keepalive = Self.keepalive
}

/// What `wg` says about the device.
struct WireGuardState: Equatable, Sendable {
  private(set) var publicKey: String
  private(set) var port: String
  /// By their public keys.
  private(set) var peers: [String: WireGuardPeer] = [:]
  /// The time of each peer's last handshake, in seconds since 1970; 0 if it had none.
  private(set) var handshakes: [String: Int] = [:]

  /// Reads the output of `wg show DEVICE dump`, and keeps none of its secrets.
  init?(dump: String) {
    let lines = dump.split(separator: "\n").map { $0.split(separator: "\t").map(String.init) }
    guard let own = lines.first, own.count >= 4 else { return nil }
    publicKey = own[1]
    port = own[2]
    for line in lines.dropFirst() {
      guard line.count >= 8, let handshake = Int(line[4]) else { return nil }
      let ranges = line[3].split(separator: ",").compactMap { AddressRange($0)?.description }
      peers[line[0]] = WireGuardPeer(endpoint: line[2], ranges: Set(ranges), keepalive: line[7])
      handshakes[line[0]] = handshake
    }
  }

  /// Returns the arguments of `wg set DEVICE` for each peer that differs. `wg syncconf` would write
  /// the ranges of all peers anew, and their packets would be refused for that moment.
  func changes(toHave wanted: [String: WireGuardPeer]) -> [[String]] {
    var changes: [[String]] = []
    for (key, peer) in wanted.sorted(by: { $0.key < $1.key }) where peers[key] != peer {
      var words = ["peer", key, "endpoint", peer.endpoint, "persistent-keepalive", peer.keepalive]
      if peers[key]?.ranges != peer.ranges {
        words += ["allowed-ips", peer.ranges.sorted().joined(separator: ",")]
      }
      changes.append(words)
    }
    // Last, so that a new key of a node has taken over the ranges of its old one.
    return changes
      + peers.keys.filter { wanted[$0] == nil }.sorted().map { ["peer", $0, "remove"] }
  }
}
