package import Basics
package import Membership

/// A pod as its machine's network has it.
package struct LocalPod: Codable, Equatable, Sendable {
  package let sandbox: String
  /// The UID by which the kubelet knows it.
  package let uid: String
  /// Its namespace and name, like `shop/db`; nil from the CNI plugin of release 0.4.0.
  package let fullName: String?
  /// The machine's end of its link.
  package let device: String
  package let addresses: [AddressRange]

  /// Returns nil unless the device has a plain name, which can stand in a rule.
  package init?(
    sandbox: String, uid: String, fullName: String? = nil, device: String, addresses: [Host]
  ) {
    guard (1...15).contains(device.utf8.count),
      device.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber) })
    else { return nil }
    self.sandbox = sandbox
    self.uid = uid
    self.fullName = fullName
    self.device = device
    self.addresses = addresses.compactMap { AddressRange(only: $0) }
  }
}

extension NodePolicy {
  /// Returns what a pod may do; nil if the cluster does not know it.
  package func rights(of pod: LocalPod) -> BoundPod? { key(of: pod).flatMap { pods[$0] } }

  /// A key may come from an annotation, so the namespace and the name must match, too.
  private func key(of pod: LocalPod) -> String? {
    if let bound = pods[pod.uid], pod.fullName == nil || pod.fullName == bound.fullName {
      return pod.uid
    }
    return pods.first { $0.value.contestedUID == pod.uid && $0.value.fullName == pod.fullName }?.key
  }

  /// Returns the pods whose addresses Kubernetes has wrong, each with its right ones.
  ///
  /// A kubelet reports an address only once the pod's containers have started. Until then, other
  /// nodes would drop what the pod sends. After a reboot, a pod that has not started yet still has
  /// an address that another one may get.
  /// - Parameter starting: the sandboxes that wait for their rules.
  package func corrections(for local: [LocalPod], starting: Set<String>) -> [BoundPod] {
    let taken = Set(local.flatMap(\.addresses))
    let byKey = Dictionary(grouping: local, by: key(of:))
    return pods.sorted { $0.key < $1.key }.compactMap { key, pod in
      let sandboxes = byKey[key] ?? []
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
    return claimants.count == 1 && claimants.first?.key == key(of: pod)
  }
}
