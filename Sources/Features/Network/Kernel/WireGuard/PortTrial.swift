package import Basics
import Platform

/// Finds out whether datagrams reach WireGuard's port on this machine, before it has the device.
/// They pass the firewalls that muster does not open by itself, and a later rule counts them.
package enum PortTrial {
  private static let table = "inet muster_trial"
  private static let comment = "muster-trial"

  /// Sends the datagrams of another machine's trial.
  package static func send(to host: Host) throws {
    let any: Host = host.isIPv6 ? .ipv6(high: 0, low: 0) : .ipv4(0)
    guard let target = Address(host: host, port: UInt16(WireGuardDevice.port)),
      let socket = DatagramSocket(on: any, port: 0)
    else { throw Failure("cannot send a datagram to \(host)") }
    for _ in 0..<3 { socket.send(Array(comment.utf8), to: target) }
  }

  /// Returns whether a datagram arrives.
  /// - Parameter ask: has another machine send some.
  package static func passes(isIPv6: Bool, ask: () async throws -> Void) async throws -> Bool {
    // muster opens firewalld once the node has joined, so the count is taken before its rules.
    let hook = try await Firewalld.rules() == nil ? "input priority 1000" : "prerouting priority 0"
    let chain = "chain count {\ntype filter hook \(hook)\nudp dport \(WireGuardDevice.port) counter"
    let removal = ["table \(table)", "delete table \(table)"]
    try await KernelNetwork.run("nft", removal + ["table \(table) {\n\(chain)\n}\n}"])
    let filter = IptablesTable("filter", isIPv6: isIPv6)
    let outcome: Result<Bool, any Error>
    do {
      try await setException(true, in: filter)
      outcome = .success(try await arrives(after: ask))
    } catch {
      outcome = .failure(error)
    }
    // In a task of its own, since that of a cancelled join runs no more programs.
    try await Task {
      try await KernelNetwork.run("nft", removal)
      try await setException(false, in: filter)
    }.value
    return try outcome.get()
  }

  private static func arrives(after ask: () async throws -> Void) async throws -> Bool {
    for _ in 0..<5 {
      try await ask()
      try await Task.sleep(for: .milliseconds(300))
      let words = "list table \(table)".split(separator: " ").map(String.init)
      guard let listing = try await KernelNetwork.listing(ofNft: words) else {
        throw Failure("a reload of the firewall has disturbed a test; repeat the command")
      }
      if listing.firstRange(of: "counter packets 0 ") == nil { return true }
    }
    return false
  }

  /// Adds or removes a rule in the place where a node has its exception for the port.
  private static func setException(_ isWanted: Bool, in filter: IptablesTable) async throws {
    guard try await IptablesSupport.obstacle() == nil, let listing = try await filter.rules() else {
      return
    }
    let exists = listing.firstRange(of: comment) != nil
    guard exists != isWanted else { return }
    let rule =
      "INPUT -p udp --dport \(WireGuardDevice.port) -m comment --comment \(comment) -j ACCEPT"
    let addition = FirewallExceptions.addition(of: rule, to: listing)
    try await filter.change(isWanted ? addition : ["-D \(rule)"])
  }
}
