package import Membership

/// A condition that fails, as `status`, `health` and `doctor` report it.
package struct Alert: Codable, Hashable, Sendable {
  /// Two agents run as one member, for example after its disk was copied.
  package static let duplicateAgents = "duplicate-agents"
  /// A member is refused, because its release precedes `OldestPeer`.
  package static let outdatedNode: String = "outdated-node"
  /// Another cluster was started from this one's history.
  package static let successor = "successor"
  /// Machines of the preceding cluster still run as its members.
  package static let predecessor = "predecessor"
  /// A node that a recovery turned away still runs a control plane.
  package static let rival: String = "rival"
  /// The Kubernetes datastore has a problem: see `DatastoreCondition`.
  package static let datastore = "datastore"
  /// A Kubernetes component that muster runs has a problem.
  package static let kubernetes: String = "kubernetes"
  /// Kubernetes has NetworkPolicies that muster's network does not enforce.
  package static let networkPolicy: String = "network-policy"
  /// Pods wait for a fence, or a floating address or a Service for a node.
  package static let failover: String = "failover"
  /// An Ingress is not served as it is written, or has no certificate yet.
  package static let ingress: String = "ingress"

  /// The subject of a condition that is about no single node or object.
  package static let wholeCluster: String = "cluster"

  fileprivate static let senderMark = " (reported by "

  /// One of the kinds above; a newer node may send others.
  package var kind: String
  /// The name of its `ConditionID`, and its subject.
  package var condition: String?
  package var subject: String?
  /// The affected node's id, if any.
  package var node: String?
  /// What was detected, in a sentence without a full stop.
  package var text: String
  /// How to fix it.
  package var fix: String
  /// The probe that has failed, if one has found this.
  package var probe: FailedProbe?
  /// For how long it is known to have failed. Only the node that has found it knows that.
  package var age: Duration = .zero

  private enum CodingKeys: CodingKey { case kind, condition, subject, node, text, fix, probe }

  package init(
    _ id: ConditionID, of subject: String = wholeCluster, node: String? = nil, text: String,
    fix: String
  ) {
    kind = id.kind
    condition = id.name
    self.subject = subject
    self.node = node
    self.text = text
    self.fix = fix
  }

  /// Creates an alert that `muster health` has found.
  init(health condition: String = Trouble.health, of subject: String = wholeCluster, _ text: String)
  {
    self.init(ConditionID(stringLiteral: condition), of: subject, text: text, fix: "muster health")
  }

  /// The key of its trouble in the log.
  var key: Trouble.Key { Trouble.Key(condition ?? kind, of: subject ?? Self.wholeCluster) }

  /// Returns the alert of a node on which an operator has stopped Kubernetes.
  package static func stopped(on node: String) -> Alert {
    Alert(
      .components, of: node, text: "Kubernetes was stopped on \(node)",
      fix: "on \(node): muster start")
  }

  /// Returns whether it is that alert, also as a worker sends it.
  package func saysStopped(_ node: String) -> Bool {
    let sentence = Self.stopped(on: node).text
    return text == sentence || text == "\(sentence)\(Self.senderMark)\(node))"
  }

  /// Returns whether it is the failure of one of some conditions.
  package func isOne(of ids: ConditionID...) -> Bool { ids.contains { $0.name == condition } }

  /// Returns it as the statement of a worker, which speaks only for itself. The doctor of another
  /// node would advise to open its firewall for a probe's source.
  package func reported(by worker: Member, podRanges: [AddressRange]) -> Alert {
    var alert = self
    alert.text = "\(String(text.unicodeScalars.prefix(1700)))\(Self.senderMark)\(worker.name))"
    if let probe {
      let isFromPods = probe.source.map(podRanges.map(\.description).contains) ?? true
      if probe.from != worker.name || probe.port != nil || !isFromPods { alert.probe = nil }
    }
    // The node of a probe's alert is its other end.
    if alert.probe == nil, node != worker.id.description { alert.node = nil }
    return alert
  }

  package var isAboutKubernetes: Bool {
    [Self.kubernetes, Self.networkPolicy, Self.failover, Self.ingress].contains(kind)
  }
}

extension [Alert] {
  /// The alerts without duplicates from several nodes.
  package var distinct: [Alert] {
    var seen: Set<[String?]> = []
    return filter { alert in
      let end = alert.text.firstRange(of: Alert.senderMark)?.lowerBound ?? alert.text.endIndex
      return seen.insert([alert.kind, alert.node, String(alert.text[..<end]), alert.fix]).inserted
    }
  }
}
