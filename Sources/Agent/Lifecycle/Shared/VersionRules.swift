import Basics
import Membership
import NodeKit

/// Which versions of muster and Kubernetes may join, or take another role. In each rule, `action`
/// is the rest of the message "cannot ...".
enum VersionRules {
  /// Refuses a node whose release precedes `OldestPeer`.
  static func requireCurrentRelease(_ version: String, of name: String, to action: String)
    throws(APIError)
  {
    guard NodeVersion(field: version).isOutdated else { return }
    throw APIError(
      "cannot \(action): \(OldestPeer.problem(with: name)). First \(OldestPeer.advice)",
      code: .version, .refused)
  }

  /// Refuses a node that writes its events in another format.
  /// - Parameter subject: how the message names the node.
  static func requireSameFormat(_ format: Int, of subject: String, to action: String)
    throws(APIError)
  {
    guard format != EventType.formatVersion else { return }
    throw APIError(
      "cannot \(action): \(subject) understands events of format \(format), this cluster writes "
        + "\(EventType.formatVersion); use the same version of muster", code: .version, .refused)
  }

  /// Refuses a control-plane node that cannot read all events of the log.
  /// - Parameter format: the newest event schema that it reads; nil for the first.
  static func requireReadableLog(
    of cluster: Cluster, by name: String, reading format: Int?, to action: String
  ) throws(APIError) {
    guard (format ?? 1) < cluster.eventFormat else { return }
    throw APIError(
      "cannot \(action): \(name) runs a version of muster before "
        + "\(EventType.releases[cluster.eventFormat - 1]), which cannot read this cluster's log. "
        + "Install a newer one there and try again", code: .version, .refused)
  }

  /// Refuses a node whose Kubernetes does not fit that of the others.
  /// - Parameter runsKubernetesHere: whether muster runs Kubernetes on the node that decides.
  static func requireFittingKubernetes(
    of record: NodeRecord, as role: NodeRole, in cluster: Cluster, runsKubernetesHere: Bool,
    to action: String
  ) throws(APIError) {
    guard let release = record.kubernetes else { return }
    // Its API server would have other objects or keys than those in the same list.
    if !runsKubernetesHere, !cluster.runsKubernetes,
      let other = cluster.controlPlane.first(where: \.record.hasKubernetes)
    {
      throw APIError(
        "cannot \(action): \(other.name) has a Kubernetes that muster does not run. Start the "
          + "agent of \(record.name) without --kubernetes", code: .otherKubernetes, .refused)
    }
    guard let violation = cluster.skewViolation(of: release, on: record.id, as: role) else {
      return
    }
    throw APIError(
      "cannot \(action): \(record.name) has Kubernetes \(release), but \(violation). Give it a "
        + "release that fits: muster kubernetes upgrade --from DIRECTORY", code: .version, .refused)
  }
}
