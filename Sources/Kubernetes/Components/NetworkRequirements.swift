import Basics
package import Membership
import NodeKit
import Platform
package import PodNetwork

/// What the settings ask of the pods' network on one node, at one moment.
package struct NetworkRequirements: Sendable {
  let records: ComponentRecords
  /// The directory of the programs, and whether muster has fetched it.
  let programDirectory: String
  let isManaged: Bool
  /// Whether the network is to stay as it is for now.
  var isSuspended = false

  /// Whether this node is to have muster's network; nil while that is not known.
  package var isWanted: Bool? {
    if isSuspended { return nil }
    if records.hasNoPods == true { return false }
    if records.awaitsSettings == true { return nil }
    return records.has(.network)
  }

  /// The pods' ranges; nil unless the network is wanted.
  package var ranges: PodRanges? {
    isWanted == true ? PodRanges(records.settings(of: .kubelet)[SettingKey.podRange]) : nil
  }

  /// The settings `network-policy` and `probes`.
  package var hasPolicies: Bool { records.has(.networkPolicy) }
  package var hasProbes: Bool { SettingTable.rows.probes.value(in: records.settings(of: .kubelet)) }

  /// The settings `network.encryption` and `network.key-generation`.
  package var encryption: EncryptionMode {
    SettingTable.rows.encryption.value(in: records.settings(of: .kubelet))
  }
  package var keyGeneration: String? {
    SettingTable.rows.keyGeneration.value(in: records.settings(of: .kubelet))
  }

  /// False if kube-proxy has the mode `nftables`.
  package var needsIptables: Bool {
    ProxyMode.needsIptables(records.settings(of: .proxy)[ProxyMode.key])
  }

  /// Returns the network to set up; nil unless it is wanted and has a range.
  package func spec() async throws -> NetworkSpec? {
    let settings = records.settings(of: .kubelet)
    guard let ranges else { return nil }
    var spec = NetworkSpec(
      ranges, alwaysTunnels: settings[AddOn.network.rawValue] == AddOn.alwaysTunnel,
      plugins: try await NetworkPlugins.of(programDirectory, isManaged: isManaged))
    spec.services = settings[SettingKey.serviceRange].flatMap(AddressRange.list) ?? []
    if SettingTable.rows.podFirewall.value(in: settings) {
      spec.firewall = PodFirewall(
        services: spec.services,
        allowed: SettingTable.rows.podFirewallExceptions.value(in: settings))
    }
    if SettingTable.rows.podIsolation.value(in: settings) {
      spec.isolation = PodIsolation(
        services: spec.services,
        allowed: SettingTable.rows.podIsolationExceptions.value(in: settings))
    }
    spec.hasPolicies = hasPolicies
    spec.hasProbes = hasProbes
    spec.mtu = settings[SettingKey.podMTU].flatMap { Int($0) }
    spec.needsIptables = needsIptables
    return spec
  }

  /// Throws why this machine cannot have muster's network.
  func requirePossible(in directory: DataDirectory) async throws {
    let plugins = try await NetworkPlugins.of(programDirectory, isManaged: isManaged)
    if let why = try await NodeNetwork.obstacle(
      plugins, needsIptables: needsIptables, in: directory)
    {
      throw Failure(why, .refused)
    }
  }
}
