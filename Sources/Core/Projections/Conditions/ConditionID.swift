/// Names something that muster keeps true, like `pod-network`. Metrics and JSON have the name, so
/// it is frozen after a release.
///
/// A target declares its own ids. Those below are the ones that several targets read.
package struct ConditionID: Hashable, Sendable, ExpressibleByStringLiteral {
  package let name: String
  /// The `Alert.kind` of its failures, which decides what they mean for `health`.
  package let kind: String

  package init(_ name: String, kind: String) {
    self.name = name
    self.kind = kind
  }

  /// Creates the id of a condition whose failure fails `health`.
  package init(stringLiteral name: String) { self.init(name, kind: Alert.kubernetes) }

  /// Creates the id of the only condition of a kind.
  package init(kind: String) { self.init(kind, kind: kind) }

  package static let components: ConditionID = "components"
  package static let podNetwork: ConditionID = "pod-network"
  package static let localImages: ConditionID = "local-images"
  package static let policyRules: ConditionID = "policy-rules"
  package static let policyUpdates: ConditionID = "policy-updates"
  package static let startProbe: ConditionID = "start-probe"
  package static let networkProbe: ConditionID = "network-probe"
  package static let memberProbeKeeper: ConditionID = "member-probe"
  /// Pods or volumes wait until a machine is known to be off.
  package static let fence: ConditionID = .init("fence", kind: Alert.failover)
  /// The machine of a volume is down.
  package static let volumeReach: ConditionID = .init("volume-reach", kind: Alert.failover)
  /// Pods stay on a machine that is down.
  package static let stayingPods: ConditionID = .init("staying-pods", kind: Alert.failover)
  /// A node can read none of its volumes.
  package static let deadDisk: ConditionID = "dead-disk"
  /// The directory of a volume is lost.
  package static let volumeData: ConditionID = "volume-data"
  /// Kubernetes's controllers are at work, and no pod waits for the cluster.
  package static let workloads: ConditionID = "workloads"

  /// The names of those with which the leader says what waits for a dead machine.
  package static let ofDeadMachine: [String] = [fence, volumeReach, stayingPods].map(\.name)
}
