package import Membership
package import NodeKit

/// What an operator should know before a kubelet starts again beside running pods.
package enum KubeletRestart {
  /// From this release on, a kubelet that starts keeps the readiness of its pods.
  private static let mendedMinor = 35

  /// Returns a note for the restart of kubelets with these releases; nil if it harms nothing.
  package static func note(for releases: [KubernetesRelease?]) -> String? {
    guard releases.contains(where: { $0?.minor ?? mendedMinor < mendedMinor }) else { return nil }
    return "note: when a kubelet before 1.\(mendedMinor) starts again, its pods may be unready "
      + "until their next probe, and get no requests. Soon after a restart of an API server or an "
      + "agent, that can last a minute"
  }

  /// Returns a note for a change of one node's components; nil if it harms nothing.
  package static func note(before change: ComponentsChange, of node: ComponentsAnswer) -> String? {
    let startsAgain =
      switch change {
      case .stop, .upgrade: true
      case .restart(let names): names.isEmpty || names.contains(Component.kubelet.rawValue)
      case .start, .stopPods, .stopPodsInPlace, .shutDown: false
      }
    return startsAgain ? note(for: [node.version.flatMap { KubernetesRelease($0) }]) : nil
  }
}
