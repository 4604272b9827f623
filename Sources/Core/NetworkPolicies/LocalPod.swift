package import Membership

/// A pod as its machine's network has it.
package struct LocalPod: Codable, Equatable, Sendable {
  package let sandbox: String
  /// The UID by which the kubelet knows it.
  package let uid: String
  /// The machine's end of its link.
  package let device: String
  package let addresses: [AddressRange]

  /// Returns nil unless the device has a plain name, which can stand in a rule.
  package init?(sandbox: String, uid: String, device: String, addresses: [Host]) {
    guard (1...15).contains(device.utf8.count),
      device.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber) })
    else { return nil }
    self.sandbox = sandbox
    self.uid = uid
    self.device = device
    self.addresses = addresses.compactMap { AddressRange(only: $0) }
  }
}

extension NodePolicy {
  /// Returns the pods whose addresses Kubernetes has wrong, each with its right ones.
  ///
  /// A kubelet reports an address only once the pod's containers have started. Until then, other
  /// nodes would drop what the pod sends. After a reboot, a pod that has not started yet still has
  /// an address that another one may get.
  /// - Parameter starting: the sandboxes that wait for their rules.
  package func corrections(for local: [LocalPod], starting: Set<String>) -> [BoundPod] {
    let taken = Set(local.flatMap(\.addresses))
    let byUID = Dictionary(grouping: local, by: \.uid)
    return pods.sorted { $0.key < $1.key }.compactMap { uid, pod in
      let sandboxes = byUID[uid] ?? []
      var corrected = pod
      if let new = sandboxes.first(where: { starting.contains($0.sandbox) }) {
        corrected.addresses = new.addresses
      } else if pod.addresses.isEmpty {
        corrected.addresses = sandboxes.first?.addresses ?? []
      } else if sandboxes.isEmpty, !taken.isDisjoint(with: pod.addresses) {
        corrected.addresses = []
      }
      return Set(corrected.addresses) == Set(pod.addresses) ? nil : corrected
    }
  }

  /// Returns whether the cluster knows a pod, and only that one, by its addresses.
  package func knows(_ pod: LocalPod) -> Bool {
    let claimants = pods.filter { $0.value.addresses.contains(where: pod.addresses.contains) }
    return Array(claimants.keys) == [pod.uid]
  }
}
