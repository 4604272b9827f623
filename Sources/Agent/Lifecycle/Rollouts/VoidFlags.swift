import Membership

/// The flags that muster's network makes void, wholly or in part.
enum VoidFlags {
  /// muster gives each node its range, and Kubernetes's allocator is off.
  private static let ofAllocator =
    ["node-cidr-mask-size", "node-cidr-mask-size-ipv4", "node-cidr-mask-size-ipv6"]
    .map { "\(Component.controllers.rawValue).\($0)" } + ["\(Component.kubelet.rawValue).pod-cidr"]
  private static let maxPods = "\(Component.kubelet.rawValue).\(AddressShortage.flag)"

  /// Returns a line for each change that does not do what it says.
  static func notes(about changes: [Setting], in setup: KubernetesSetup) -> [String] {
    var settings = setup.settings.mapValues(\.value)
    for change in changes { settings[change.key] = change.value }
    guard AddOn.network.isOn(in: settings), let ranges = setup.podRanges else { return [] }
    let parts = ranges[0].map { "/\($0.bits)" }.joined(separator: " and a ")
    var notes = changes.filter { $0.value != nil && ofAllocator.contains($0.key) }.map {
      "note: \($0.key) has no effect: muster's network gives each node a \(parts) of the pod-range"
    }
    let keys = [maxPods, AddOn.network.rawValue]
    if changes.contains(where: { keys.contains($0.key) }), settings[maxPods] != nil,
      let shortage = AddressShortage(maxPods: settings[maxPods], settings: settings)
    {
      notes.append(
        "note: \(maxPods) has no effect above \(shortage.addresses): a node has no addresses for "
          + "more pods")
    }
    return notes
  }
}
