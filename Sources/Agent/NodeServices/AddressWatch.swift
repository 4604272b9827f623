import Membership
import NodeOptions
import Platform

/// Notices that the machine has another address, as with a new DHCP lease. All sockets listen on
/// the old one, so the agent then starts again.
struct AddressWatch: NodeService {
  let settings: Settings
  let addresses: @Sendable () -> [MachineAddress]
  /// Called once the machine has had another address for a few seconds.
  let moved: @Sendable (Host) -> Void
  let clock: any ServiceClock

  func run() async {
    var candidate: Host?
    while await clock.sleep(.seconds(4)) {
      let new = settings.replacementAddress(among: addresses())
      if let new, new == candidate { return moved(new) }
      candidate = new
    }
  }
}

extension Settings {
  /// Returns the address that a restart would use; nil if the current one is still there or an
  /// operator chose it.
  func replacementAddress(among machineAddresses: [MachineAddress]) -> Host? {
    if case .name = address { return nil }
    guard isAddressChosen != true, !address.isLoopback,
      !machineAddresses.contains(where: { $0.host == address }),
      let best = MachineAddress.best(of: machineAddresses), !best.isVirtual
    else { return nil }
    return best.host
  }
}
