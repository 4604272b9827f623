// Chooses the address by which other nodes know this one, and waits for it if this machine does not
// have it yet: at boot, the network may come up after the agent.

import Basics
import EventLog
package import Logging
import Membership
import NIOCore
import Platform
import Replay

/// This machine has no usable address, or not the one that the node needs.
package struct MissingAddress: Error, CustomStringConvertible {
  package let description: String

  /// The error if all addresses of this machine are loopback or virtual.
  static func any(_ own: [MachineAddress]) -> MissingAddress {
    MissingAddress(
      description: "this machine has no address that other nodes reach (it has \(list(own))); "
        + "to start on one of these, name it with --address")
  }

  /// The error if the node's address is gone, and no other has come in its place.
  static func lost(_ host: Host, _ own: [MachineAddress], advice: String) -> MissingAddress {
    MissingAddress(
      description: "this machine has lost the node's address \(host), and no other has come in its "
        + "place (it has \(list(own))). Bring it back, or \(advice)")
  }

  /// - Throws: `MissingAddress` if this machine does not have the address `host`.
  static func require(_ host: Host, among own: [MachineAddress]) throws {
    var listenHost = host
    if case .name(let name) = host {
      guard let address = try? SocketAddress.makeAddressResolvingHost(name, port: 0),
        let text = address.ipAddress, let resolved = try? Host(parsing: text)
      else {
        throw MissingAddress(
          description: "cannot listen on \(name): this machine cannot resolve that name; give an "
            + "address with --address, or where to bind with --listen")
      }
      listenHost = resolved
    }
    guard !listenHost.isUnspecified, !listenHost.isLoopback,
      !own.contains(where: { $0.host == listenHost })
    else { return }
    let inner = MachineAddress.best(of: own.filter { $0.host.isIPv6 == listenHost.isIPv6 })
    let behindNAT = inner.map {
      ". Behind NAT, give the public address with --address, and add --listen \($0.host)"
    }
    throw MissingAddress(
      description: "cannot listen on \(host): this machine does not have that address; it has "
        + "\(list(own)). Give one of these with --address\(behindNAT ?? "")")
  }

  private static func list(_ own: [MachineAddress]) -> String {
    own.isEmpty ? "none" : own.map(\.host.description).joined(separator: ", ")
  }
}

extension AgentOptions {
  /// Says how an operator gives the node another address, as the end of a sentence.
  package var adviceToMove: String {
    let isUsual = DataDirectory(dataDirectory).option.isEmpty
    return "set `address: ADDRESS` in \(file), and "
      + (isUsual ? "run `systemctl restart muster`" : "restart the agent")
  }

  /// Returns the node's address and whether an operator chose it; nil if this machine has none to
  /// use. An address that nobody chose follows the rule of `AddressHistory`.
  func ownAddress(
    _ recorded: NodeFile?, among own: [MachineAddress], takesVirtual: Bool
  ) throws -> (host: Host, isChosen: Bool?)? {
    if let address { return (try Self.host(address, "--address"), true) }
    let best = MachineAddress.best(of: own).flatMap { takesVirtual || !$0.isVirtual ? $0 : nil }
    guard let recorded, let recordedHost = try? Host(parsing: recorded.address) else {
      return best.map { ($0.host, false) }
    }
    if case .name = recordedHost { return (recordedHost, recorded.isAddressChosen) }
    switch recorded.isAddressChosen {
    case true?: return (recordedHost, true)
    case nil where recordedHost.isLoopback:
      // An earlier version chose 127.0.0.1 if it found no default route.
      guard let best, recordedHost == .ipv4(0x7f00_0001), isAlone(recorded) else {
        return (recordedHost, nil)
      }
      return (best.host, false)
    case false? where recordedHost.isLoopback: return best.map { ($0.host, false) }
    case nil, false?:
      // A bridge or a VPN was only the best that the machine had then.
      let isMakeshift = own.contains { $0.host == recordedHost && $0.isVirtual }
      if isMakeshift, recorded.isAddressChosen == false, let best, !best.isVirtual {
        return (best.host, false)
      }
      let history = try AddressHistory.load(at: recordedHost, in: DataDirectory(dataDirectory))
      return history.choice(among: own).map {
        ($0, $0 == recordedHost ? recorded.isAddressChosen : false)
      }
    }
  }

  /// Returns whether the node's log has never had another member.
  private func isAlone(_ recorded: NodeFile) -> Bool {
    let directory = DataDirectory(dataDirectory)
    // If the log cannot be read, the node may have peers and keeps its address.
    guard recorded.role == .controlPlane, recorded.departed == nil,
      (try? LogExamination.check(directory)) != nil,
      let log = try? EventLog.open(directory: directory.log, mode: .readOnly)
    else { return false }
    defer { log.close() }
    let history = EventHistory(LogSource(log))
    guard let state = try? history.state(at: history.head) else { return false }
    return state.nodes.allSatisfy { $0.id == recorded.nodeID } && state.departed.isEmpty
  }

  /// How long a node waits for a better address than one of a container bridge or a VPN.
  private static let gracePeriod = Duration.seconds(30)

  /// Returns the settings once this machine has the address that they need. Meanwhile the log and
  /// the service manager get the reason for waiting.
  /// - Throws: `Failure` with exit code 2 that names the problem.
  package func resolvedOnceAvailable(recorded: NodeFile?, logger: Logger) async throws
    -> AgentSettings
  {
    let start = ContinuousClock.now
    var reported: String?
    while true {
      do {
        let waitsForBetter = ContinuousClock.now - start <= Self.gracePeriod
        return try locating { try resolved(recorded: recorded, takesVirtual: !waitsForBetter) }
      } catch let missing as MissingAddress {
        if reported != missing.description { logger.warning("waiting for the network: \(missing)") }
        reported = missing.description
        // Without this, the service manager would end a start that takes too long.
        ServiceNotification.send(
          "STATUS=waiting for the network: \(missing)\nEXTEND_TIMEOUT_USEC=30000000")
        try await Task.sleep(for: .milliseconds(250))
      }
    }
  }
}
