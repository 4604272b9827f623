package import Basics
import Membership
import Platform

/// The pods that run on this machine, as its network knows them.
package protocol OwnPods: Sendable {
  /// Their addresses, sorted.
  var addresses: [Host] { get async throws }
  /// Has the kernel ask anew for a pod's hardware address, with the next packet to it.
  func forget(_ address: Host) async throws
  /// Returns whether the kernel has asked for that in vain.
  func isUnresolved(_ address: Host) async throws -> Bool
}

/// The pods of muster's network.
package struct LeasedPods: OwnPods {
  package init() {}

  package var addresses: [Host] {
    get async throws {
      try await LocalMachine.names(in: NetworkLayout.leases + "/muster")
        .compactMap { AddressRange.host(in: $0) }.filter { AddressRange(only: $0) != nil }
    }
  }

  package func forget(_ address: Host) async throws {
    try await KernelNetwork.run("ip", ["neighbour flush to \(address)"])
  }

  package func isUnresolved(_ address: Host) async throws -> Bool {
    try await KernelNetwork.isUnresolved(address)
  }
}
