// A change of this node's cluster, role or keys, as a value. `ChangePlan.swift` has the steps of
// each, and `ChangeRunner` carries them out.

package import Basics
package import Membership
package import NodeKit
import Platform
import Replay
package import Transport

/// Everything that changes node.json, or replaces the node's log or its Kubernetes CA.
package enum NodeChange {
  /// The first start in an empty data directory.
  case firstStart(NodeFile)
  /// A stopped node begins a new cluster: from a backup, a history, or under a new name. `fill`
  /// writes `log.new` and `identity.new`, except node.json.
  case restore(NodeFile, fill: () throws -> Void)
  /// The cluster has admitted this node; also one that succeeds a worker's cluster.
  case join(JoinIntent, JoinAnswer)
  /// This node has departed, and becomes the first node of a cluster of its own.
  /// `farewell` is for its hooks.
  case leave(LeaveIntent, becoming: NodeFile, farewell: HookTrigger?)
  /// Others have removed this node.
  case removal(NodeFile.DepartureRecord, farewell: HookTrigger)
  case promotion(JoinAnswer)
  /// `since` is the index of the event that made it a worker.
  case demotion(EndpointsAnswer, since: UInt64)
  /// On a worker, this takes effect with its promotion.
  case arbiter(Bool)
  /// The node has fetched the cluster's programs into that directory.
  case programs(String)
  /// This node agrees to a recovery into that incarnation, and to no other one up to it.
  case promise(UInt64, current: UInt64)
  /// This node recovers the cluster.
  case recovery(RecoveredLog)
  /// Another node has recovered the cluster, and this one is still a member.
  case following(RecoveryMark, JoinAnswer)
  case newCA(KubernetesCA, CARotation.Stage)
  /// Saves the address and the ports, for later starts without these options.
  case address

  /// Returns the change that finishes a leave.
  /// - Parameters:
  ///   - before: the old cluster's state for hooks; nil if unknown.
  ///   - notifiesHooks: whether hooks are told of a departure.
  package static func leave(
    _ intent: LeaveIntent, _ file: NodeFile, _ settings: AgentSettings, before: JSONValue? = nil,
    notifiesHooks: Bool = true
  ) -> NodeChange {
    let farewell = HookContext(file, settings.dataDirectory).departure(
      .left, index: intent.index, actor: settings.name, before: before)
    return .leave(
      intent, becoming: NodeFile(firstNodeWith: settings), farewell: notifiesHooks ? farewell : nil)
  }

  /// Returns the change that a crash interrupted after the cluster had decided it; nil if there is
  /// none. Its plan removes the intent as its last step.
  package static func interrupted(_ file: NodeFile, _ settings: AgentSettings) throws -> NodeChange?
  {
    if let intent = try LeaveIntent.load(settings.dataDirectory), intent.departed {
      return .leave(intent, file, settings)
    }
    return try JoinIntent.load(settings.dataDirectory).flatMap { intent in
      intent.answer.map { .join(intent, $0) }
    }
  }

  /// Returns node.json after the change. It is applied to the file as it is at that moment, so that
  /// no change overwrites another one's fields.
  /// - Parameter keptRevision: the last revision of the objects that a recovery has kept.
  func applied(to old: NodeFile, _ settings: AgentSettings, keptRevision: UInt64? = nil) throws
    -> NodeFile
  {
    var file = old
    switch self {
    case .firstStart(let new), .restore(let new, _), .leave(_, let new, _): return new
    case .join(let intent, let answer):
      file.cluster = answer.cluster
      file.node = intent.node ?? old.node
      file.role = intent.worker ? .worker : .controlPlane
      file.isArbiter = intent.arbiter
      file.joinedBy = try JoinString(parsing: intent.connection).digest
      file.departed = nil
      file.roleIndex = nil
      file.promisedIncarnation = nil
      file.ownRecovery = nil
      file.adopt(answer)
      if let name = intent.name, name != old.name {
        file.earlierName = old.name
        file.name = name
      }
      // After a leave or a second new name, agent.yaml still has the name from `muster init`.
      if let configured = settings.options.name?.lowercased(), configured != file.name {
        file.earlierName = configured
      }
    case .removal(let departure, _): file.departed = departure
    case .promotion(let answer):
      file.role = .controlPlane
      file.roleIndex = answer.index
      file.adopt(answer)
    case .demotion(_, let index):
      file.role = .worker
      file.roleIndex = index
      file.isArbiter = nil
    case .arbiter(let isArbiter): file.isArbiter = isArbiter ? true : nil
    case .promise(let incarnation, let current):
      guard incarnation > max(current, old.promisedIncarnation ?? 0), incarnation < 1 << 62 else {
        throw Failure(
          "another node recovers the cluster at this moment. See: muster status", .dangerous)
      }
      file.promisedIncarnation = incarnation
    case .recovery(let log):
      // Lost nodes learn the revision when they are turned away.
      file.ownRecovery = keptRevision.map { .init(index: log.index, revision: $0) }
    case .following(_, let answer):
      file.adopt(answer)
      file.ownRecovery = nil
      // The event that gave it its role may be lost, and its index used again.
      file.roleIndex = answer.index
    case .newCA, .programs: break
    case .address: file.takeAddress(of: settings)
    }
    return file
  }
}

extension NodeFile {
  /// Creates the file of a new cluster's first node, with new ids.
  package init(firstNodeWith settings: AgentSettings) {
    self.init(
      cluster: ClusterID(Random.number()).description, node: NodeID(Random.number()).description,
      name: settings.name, role: .controlPlane, address: "", clusterPort: 0, datastorePort: 0,
      apiserverPort: 0)
    takeAddress(of: settings)
  }

  fileprivate mutating func takeAddress(of settings: AgentSettings) {
    address = settings.address.description
    isAddressChosen = settings.isAddressChosen
    clusterPort = settings.clusterPort
    datastorePort = settings.datastorePort
    apiserverPort = settings.apiserverPort
  }

  /// The ids in the file, which the log must have, too.
  func identity() throws(Failure) -> (cluster: ClusterID, node: NodeID) {
    guard let clusterID, let nodeID else {
      throw Failure("cannot begin a log: node.json names no cluster")
    }
    return (clusterID, nodeID)
  }
}
