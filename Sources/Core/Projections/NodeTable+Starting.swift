// Tells a node whose Kubernetes is stopped, or still starting, from one that has a fault.

import Basics
import Membership

extension NodeTable {
  /// Marks the nodes that are in contact, and report that an operator has stopped Kubernetes.
  mutating func markStopped(by alerts: [Alert]) {
    for (position, row) in rows.enumerated()
    where row.agentStatus == .ready && [.ready, .notReady, .unknown].contains(row.state) {
      rows[position].isStopped = alerts.contains { $0.saysStopped(row.name) }
    }
  }

  /// Marks the nodes that are in contact, got their role a moment ago, and are not Ready yet.
  /// - Parameter roleChanges: when nodes were last promoted or demoted.
  mutating func markStarting(in cluster: Cluster, now: Timestamp, roleChanges: [NodeID: Timestamp])
  {
    for (position, row) in rows.enumerated() {
      guard let reason = row.reason, let member = cluster.node(row.id), row.kubernetes != nil,
        !row.isStopped,
        [.notReady, .unknown, .joining].contains(row.state)
      else { continue }
      // Without muster's network, the Node waits until the operator installs a plugin.
      if NodeRow.isLackOfNetwork(reason), !cluster.setup.has(.network) { continue }
      let since = roleChanges[row.id] ?? member.joined
      // A recorded time that is far ahead of this clock must not hide a fault.
      rows[position].isStarting = (now - since).magnitude < Trouble.startTime
    }
    // An observer that is starting cannot see the other Nodes yet, which says nothing about them.
    guard rows.contains(where: { $0.isHere && $0.isStarting }) else { return }
    for (position, row) in rows.enumerated() where !row.isHere && row.status == .unknown {
      rows[position].isStarting = false
      rows[position].reason = nil
    }
  }

  /// Like `reasons`, but nodes that are starting share one sentence that says so.
  var statusSentences: [String] {
    var others = self
    others.rows.removeAll(where: \.isStarting)
    let starting = rows.filter(\.isStarting).map(\.name)
    return others.reasons + (starting.isEmpty ? [] : [Self.sentence(starting, are: "starting")])
  }
}
