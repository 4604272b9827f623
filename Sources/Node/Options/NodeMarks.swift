import Basics
import Membership
package import Platform

/// The labels and taints with which a node's kubelet registers its Node.
package struct NodeMarks: Equatable, Sendable {
  private static let effects = ["NoSchedule", "PreferNoSchedule", "NoExecute"]

  /// Like `disk=ssd`.
  package private(set) var labels: [String] = []
  /// Like `gpu=true:NoSchedule`.
  package private(set) var taints: [String] = []

  /// Each text may have several, with commas.
  package init(labels: [String] = [], taints: [String] = []) {
    self.labels = labels.flatMap(TypedValue.items).map { $0.contains("=") ? $0 : $0 + "=" }
    self.taints = taints.flatMap(TypedValue.items)
  }

  /// A kubelet ends if it is given a role label, so it asks `NodeController` for that.
  package static func forKubelet(_ label: String) -> String {
    guard label.hasPrefix(KubernetesNames.roleLabel) else { return label }
    return KubernetesNames.requestedRoleLabel + label.dropFirst(KubernetesNames.roleLabel.count)
  }

  /// Throws for what would keep the kubelet from starting.
  package func validate() throws(Failure) {
    for label in labels {
      guard Self.isWellFormed(label[...]) else {
        throw Failure("--label \(quoted(label)) is not like disk=ssd", .usage)
      }
      guard Self.isAllowed(label.prefix { $0 != "=" }) else {
        throw Failure(
          "--label \(label): no node may give itself that. Later: muster kubectl label node NAME "
            + "\(label)",
          .usage)
      }
    }
    var seen: Set<String> = []
    for taint in taints {
      let parts = taint.split(separator: ":", omittingEmptySubsequences: false)
      guard parts.count == 2, Self.isWellFormed(parts[0]), Self.effects.contains(String(parts[1]))
      else {
        throw Failure("--taint \(quoted(taint)) is not like gpu=true:NoSchedule", .usage)
      }
      guard seen.insert("\(parts[0].prefix { $0 != "=" }):\(parts[1])").inserted else {
        throw Failure("--taint \(taint): that key has that effect already", .usage)
      }
    }
  }

  private static func isWellFormed(_ text: Substring) -> Bool {
    func isName(_ name: Substring) -> Bool {
      (1...63).contains(name.count) && name.first?.isPunctuation == false
        && name.last?.isPunctuation == false
        && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) }
    }
    let key = text.prefix { $0 != "=" }.split(separator: "/", omittingEmptySubsequences: false)
    let value = text.drop { $0 != "=" }.dropFirst()
    return (key.count == 1 || key.count == 2 && NodeName.rfc1123Error(String(key[0])) == nil)
      && isName(key[key.count - 1]) && (value.isEmpty || isName(value))
  }

  private static func isAllowed(_ key: Substring) -> Bool {
    if key.hasPrefix(KubernetesNames.roleLabel) {
      return !KubernetesNames.reservedRoles.contains(
        String(key.dropFirst(KubernetesNames.roleLabel.count)))
    }
    let domain = key.contains("/") ? "." + key.prefix { $0 != "/" } : ""
    return ![".kubernetes.io", ".k8s.io"].contains(where: domain.hasSuffix)
      || [".node.kubernetes.io", ".kubelet.kubernetes.io"].contains(where: domain.hasSuffix)
      || ["topology.kubernetes.io/zone", "topology.kubernetes.io/region"].contains(key)
  }
}

extension AgentOptions {
  /// What the options `label` and `taint` say.
  package var marks: NodeMarks { NodeMarks(labels: labels, taints: taints) }
}
