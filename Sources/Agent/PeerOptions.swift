// Warns of unused `--peer NAME=ADDRESS` options. This node may not know the named node yet, so no
// name is refused; but an unknown name is most likely a typing error.

import Basics
import Logging
import Membership
import NodeKit

extension RunningNode {
  /// Warns of each `--peer` option without a matching control-plane node.
  func warnOfUnusedPeerOptions() async {
    guard !settings.peers.isEmpty, let nodes = await knownNodes() else { return }
    for (name, host) in settings.peers.sorted(by: { $0.key < $1.key }) {
      guard let reason = unusedReason(of: name, nodes) else { continue }
      logger.warning("--peer \(name)=\(host) is not used: \(reason)")
    }
  }

  /// Returns the names and roles of the other nodes; nil if this node does not know the cluster
  /// yet.
  private func knownNodes() async -> [String: NodeRole]? {
    switch mode {
    case .controlPlane(let node):
      let cluster = await node.cluster()
      guard cluster.isFormed else { return nil }
      let others = cluster.nodes.filter { $0.isActive && $0.id != file.nodeID }
      return Dictionary(others.map { ($0.name, $0.record.role) }) { first, _ in first }
    case .worker(let worker):
      return Dictionary(worker.knownServers.map { ($0, .controlPlane) }) { first, _ in first }
    case .starting, .departed: return nil
    }
  }

  private func unusedReason(of name: String, _ nodes: [String: NodeRole]) -> String? {
    if name == settings.name { return "this node itself is \(name)" }
    switch nodes[name] {
    case .controlPlane: return nil
    case .worker: return "\(name) is a worker, and only servers are dialled"
    case nil:
      let names = nodes.filter { $0.value == .controlPlane }.keys.sorted()
      return "this node knows no \(quoted(name)); "
        + (names.isEmpty
          ? "it knows no other server" : "it knows \(joinedList(names, "and"))")
    }
  }
}
