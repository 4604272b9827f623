/// A kubelet is told to offer more pods than muster's network has addresses for on its node.
package struct AddressShortage: Hashable, Sendable {
  /// The kubelet's flag for the number of pods.
  package static let flag: String = "max-pods"
  /// What a kubelet offers without that flag.
  private static let usualOffer = 110

  package let offered: Int
  package let addresses: Int
  /// Whether the setting `limit-pods` lowers the offer to the number of addresses.
  package let isLimited: Bool

  /// Returns nil if the addresses suffice, or another network plugin assigns them.
  /// - Parameters:
  ///   - maxPods: the operator's value for the flag.
  ///   - settings: those of the kubelet.
  package init?(maxPods: String?, settings: [String: String]) {
    guard AddOn.network.isOn(in: settings), let ranges = PodRanges(settings[SettingKey.podRange])
    else { return nil }
    let chosen = maxPods.flatMap { Int($0) } ?? 0
    offered = chosen > 0 ? chosen : Self.usualOffer
    addresses = ranges.podsPerNode
    isLimited = settings[SettingTable.rows.limitsPods.name] == "on"
    guard offered > addresses else { return nil }
  }

  /// Says what happens without the limit, and how to get it.
  package var warning: String {
    "a node offers \(offered) pods, but has addresses for \(addresses), so further pods would wait "
      + "there. To offer no more, and have a full node end its surplus pods: "
      + "muster set \(SettingTable.rows.limitsPods.name)=on"
  }
}
