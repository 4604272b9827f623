import Basics
import FeatureKit
import Membership
import NodeKit
import Platform
import Projections

/// Notices that another address has replaced the node's, as with a new DHCP lease. All sockets
/// listen on the old one, so the agent then starts again. `AddressHistory` has the rule.
struct NodeAddressKeeper: Keeper {
  let condition: ConditionID = "own-address"
  let duty = "follow the address of its machine"
  let settings: AgentSettings
  let addresses: @Sendable () throws -> [MachineAddress]
  /// Returns whether the nodes of the pods' network use IPv6; nil without that network.
  let isClusterIPv6: @Sendable () async -> Bool?
  /// Called once two passes in a row have chosen the same other address.
  let moved: @Sendable (Host) -> Void
  var history: AddressHistory?
  var lastChoice: Host?

  private static let interval = Duration.seconds(4)

  mutating func pass(_ pass: inout KeeperPass) async throws {
    guard settings.followsMachine else { return pass.skip() }
    pass.again(after: Self.interval)
    let current = settings.address
    let own = try addresses()
    var history = try await knownHistory()
    history.observe(own)
    if settings.isAddressChosen == false, let isIPv6 = await isClusterIPv6() {
      history.returnToFamily(isIPv6: isIPv6, among: own)
    }
    self.history = history

    let choice = history.choice(among: own)
    let isSteady = exchange(&lastChoice, with: choice) == choice
    let isLost = !own.contains { $0.host == current }
    if isSteady, isLost { follow(choice, &pass) }
    try await save(history)
    // The next start leaves an address that is still there only if the file says so.
    if isSteady, !isLost, choice != current { follow(choice, &pass) }
  }

  private func knownHistory() async throws -> AddressHistory {
    if let history { return history }
    let directory = settings.dataDirectory
    return try await LocalMachine.read(AddressHistory.path(in: directory)) { [settings] _ in
      try AddressHistory.load(at: settings.address, in: directory)
    }
  }

  private func save(_ history: AddressHistory) async throws {
    let directory = settings.dataDirectory
    let path = AddressHistory.path(in: directory)
    if try await LocalMachine.read(path, { _ in try history.isSaved(in: directory) }) { return }
    try await LocalMachine.change(path) { _ in try history.save(in: directory) }
  }

  private func follow(_ choice: Host?, _ pass: inout KeeperPass) {
    if let choice { return moved(choice) }
    let text = "\(pass.node) waits for its address \(settings.address), which its machine has lost"
    let fix = "on \(pass.node), bring that address back, or \(settings.options.adviceToMove)"
    pass.report(Alert(condition, of: pass.node, text: text, fix: fix))
  }
}

extension AgentSettings {
  /// Whether the node's address is one that muster has taken from the machine.
  fileprivate var followsMachine: Bool {
    if case .name = address { return false }
    return isAddressChosen != true && !address.isLoopback
  }
}
