import Basics

/// A release of Kubernetes 1.
package struct KubernetesRelease: Hashable, Sendable, TextCodable {
  package let minor: Int
  package let patch: Int
  /// Older releases lack settings that muster gives.
  package static let oldestMinor: Int = 31

  /// Parses `1.34.3`. Whatever follows the digits is ignored.
  package init?(_ text: some StringProtocol) {
    let parts = text.split(separator: ".", maxSplits: 2)
    guard parts.count == 3, parts[0] == "1", let minor = UInt16(parts[1]),
      let patch = UInt16(parts[2].prefix(while: \.isNumber))
    else { return nil }
    self.minor = Int(minor)
    self.patch = Int(patch)
  }

  package var description: String { "1.\(minor).\(patch)" }

  /// Returns why an API server may not go from this release to another; nil if it may.
  package func obstacle(to next: KubernetesRelease) -> String? {
    if next.minor > minor + 1 { return "must not skip 1.\(minor + 1)" }
    return next.minor < minor ? "an older minor version may not read its objects" : nil
  }
}

extension Cluster {
  /// Whether muster runs the Kubernetes control plane on any node.
  package var runsKubernetes: Bool { controlPlane.contains { $0.record.kubernetes != nil } }

  /// The release that the stored objects fit for certain; nil if muster runs no API server.
  package var oldestAPIServerRelease: KubernetesRelease? {
    controlPlane.compactMap(\.record.kubernetes).min { $0.minor < $1.minor }
  }

  /// Returns why Kubernetes's version skew policy forbids a release on a node; nil if it allows it.
  /// - Parameters:
  ///   - id: the node, which need not be a member yet.
  ///   - role: the role in which it would run the release.
  package func skewViolation(
    of release: KubernetesRelease, on id: NodeID, as role: NodeRole
  ) -> String? {
    for other in role == .worker ? controlPlane : nodes where other.isActive && other.id != id {
      guard let theirs = other.record.kubernetes else { continue }
      let rule: String
      if role == .controlPlane, other.isControlPlane {
        guard abs(release.minor - theirs.minor) > 1 else { continue }
        rule = "API servers may differ by one minor version at most"
      } else {
        let lag = role == .worker ? theirs.minor - release.minor : release.minor - theirs.minor
        guard !(0...3).contains(lag) else { continue }
        rule =
          lag < 0
          ? "a worker must not be newer than any API server"
          : "a worker may be three minor versions behind an API server at most"
      }
      return "\(other.name) runs \(theirs), and \(rule)"
    }
    guard role == .controlPlane, let own = node(id)?.record, own.hasKubernetes,
      let before = own.kubernetes
    else { return nil }
    // While another API server has the old release, the stored objects are readable for it.
    let isKnown = controlPlane.contains { $0.record.kubernetes?.minor == release.minor }
    if release.minor < before.minor, isKnown { return nil }
    return before.obstacle(to: release).map { "\(own.name) runs \(before), and \($0)" }
  }
}
