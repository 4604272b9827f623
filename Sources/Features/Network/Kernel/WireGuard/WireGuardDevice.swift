import Basics
import Membership
import Platform

/// WireGuard's device on this machine. One that exists already is taken as it is, so it may be
/// that of wireguard-go.
package enum WireGuardDevice {
  package static let name: String = "muster1"
  /// Beside the port of VXLAN. Not 51820, which the operator's own VPN may have.
  package static let port: Int = 8474
  /// What WireGuard adds to a packet, with IPv6's header.
  static let overhead = 80

  /// Returns why this machine cannot encrypt, and what to do; nil if it can.
  package static func obstacle() async throws -> String? {
    guard LocalMachine.find("wg") != nil else {
      return "WireGuard's program wg is missing. Run: "
        + PackageInstaller.current.command(installing: [.wireGuard])
    }
    guard try !exists else { return nil }
    let trial = try await LocalMachine.attempt(
      ["unshare", "--net", "ip", "link", "add", name, "type", "wireguard"])
    guard trial.code != 0 else { return nil }
    return "the kernel makes no WireGuard device (\(trial.failure(of: "ip"))). Boot Linux 5.6 or "
      + "later, with the module wireguard"
  }

  static var exists: Bool { get throws { try LocalMachine.device(name) != nil } }

  /// Makes the device if it is missing, and changes what differs.
  static func repair(
    addresses: [Host], mtu: Int, publicKey: String, peers: [String: WireGuardPeer],
    keys: WireGuardKeys
  ) async throws {
    let link = try await KernelNetwork.link(named: name)
    var lines = link == nil ? ["link add \(name) type wireguard"] : []
    if link?.mtu != mtu || link?.flags?.contains("UP") != true {
      lines.append("link set \(name) mtu \(mtu) up")
    }
    for address in addresses where link?.hosts.contains(address) != true {
      lines.append("address replace \(address) dev \(name)" + (address.isIPv6 ? " nodad" : ""))
    }
    try await KernelNetwork.run("ip", lines)

    let found = try await state()
    if found.port != "\(port)" { try await set(["listen-port", "\(port)"]) }
    // Without its own key, the node still has to drop the peers that are gone.
    let secret = found.publicKey == publicKey ? nil : try keys.privateKey(for: publicKey)
    if let secret { try await set(["private-key", "/dev/stdin"], input: secret + "\n") }
    let changes = found.changes(toHave: peers)
    if !changes.isEmpty { try await set(changes.flatMap(\.self)) }
    if found.publicKey != publicKey, secret == nil {
      throw Failure("this node has lost its key for WireGuard, and makes another", .unreachable)
    }
  }

  /// Returns the time of the last handshake with each peer, by its key; 0 if there was none.
  package static func handshakes() async throws -> [String: Int] { try await state().handshakes }

  /// Removes a peer until the next repair. The device then has forgotten that peer's clock.
  package static func forget(peer key: String) async throws {
    try await set(["peer", key, "remove"])
  }

  static func remove() async throws {
    if try exists { try await KernelNetwork.run("ip", ["link del \(name)"]) }
  }

  private static func state() async throws -> WireGuardState {
    let dump = try await LocalMachine.run(["wg", "show", name, "dump"])
    // The output has the private key, so the error quotes none of it.
    guard let state = WireGuardState(dump: dump) else {
      throw Failure("`wg show \(name) dump` answers in a form that muster does not know")
    }
    return state
  }

  private static func set(_ words: [String], input: String = "") async throws {
    try await LocalMachine.run(["wg", "set", name] + words, .init(input: input))
  }
}
