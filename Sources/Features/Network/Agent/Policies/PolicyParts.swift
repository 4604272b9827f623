import Basics
import Kubernetes
import Membership
import NodeKit
import Platform
import Rules

/// The parts of the NetworkPolicies that this server has last computed for each node. A part is
/// encoded for its version only if it has changed, since a comparison costs a hundredth of that.
final class PolicyParts: Sendable {
  private let latest = Shared<[String: PolicyUpdate]>([:])
  private let encode: @Sendable (NodePolicy) throws -> [UInt8]

  init(encode: @escaping @Sendable (NodePolicy) throws -> [UInt8] = { try JSON.encode($0) }) {
    self.encode = encode
  }

  /// Returns a node's part, with its version.
  func part(of node: String, in cluster: ClusterPolicy) throws -> PolicyUpdate {
    let policy = cluster.part(of: node)
    if let known = latest.withLock({ $0[node] }), known.policy == policy { return known }
    let version = SettingFiles.digest(of: try encode(policy)).description
    let update = PolicyUpdate(version: version, policy: policy)
    latest.withLock { $0[node] = update }
    return update
  }

  /// Forgets the nodes that are no members of a cluster.
  func keepMembers(of cluster: Cluster) {
    latest.withLock { parts in
      guard parts.count > cluster.activeCount else { return }
      parts = parts.filter { cluster.node(named: $0.key)?.isActive == true }
    }
  }
}
