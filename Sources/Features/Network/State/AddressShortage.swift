/// A kubelet would offer more pods than muster's network has addresses for on its node. muster
/// lowers the offer to that number.
package struct AddressShortage: Hashable, Sendable {
  /// The kubelet's flag for the number of pods.
  package static let flag: String = "max-pods"
  /// What a kubelet offers without that flag.
  private static let usualOffer = 110

  package let addresses: Int

  /// Returns nil if the addresses suffice, or another network plugin assigns them.
  /// - Parameters:
  ///   - maxPods: the operator's value for the flag.
  ///   - settings: those of the kubelet.
  package init?(maxPods: String?, settings: [String: String]) {
    guard AddOn.network.isOn(in: settings), let ranges = PodRanges(settings[SettingKey.podRange])
    else { return nil }
    let chosen = maxPods.flatMap { Int($0) } ?? 0
    addresses = ranges.podsPerNode
    guard (chosen > 0 ? chosen : Self.usualOffer) > addresses else { return nil }
  }
}
