// The events about the Kubernetes that muster runs: its settings, their rollouts, and its users.
// Each is its own command: a node proposes it, and `KubernetesSetup.refusal` judges it.

package import Basics

/// A setting with its value, or a change of it.
package struct Setting: Hashable, Codable, Sendable {
  package var key: String
  /// Nil removes it. A file is named by its digest: see `SettingKey.fileDigest`.
  package var value: String?

  package init(_ key: String, _ value: String?) {
    self.key = key
    self.value = value
  }

  /// Returns the settings sorted by key.
  package static func list(_ values: [String: String]) -> [Setting] {
    values.sorted { $0.key < $1.key }.map { Setting($0, $1) }
  }
}

/// What all nodes are to do, one after another.
package struct RolloutPlan: Hashable, Codable, Sendable {
  package enum Purpose: String, Codable, CaseIterable, Sendable {
    case set, upgrade, restart, reboot
    /// The upgrade of muster itself. `upgrade` is that of Kubernetes.
    case install

    /// Whether its turns are those of whole machines, and not of components.
    package var takesMachines: Bool { self == .reboot || self == .install }
  }

  /// A machine that has a turn.
  package struct Machine: Hashable, Codable, Sendable {
    /// The `NodeID`.
    package var id: UInt64
    package var name: String

    package init(id: UInt64, name: String) {
      self.id = id
      self.name = name
    }

    package init(_ member: Member) { self.init(id: member.id.rawValue, name: member.name) }
  }

  private enum CodingKeys: String, CodingKey {
    case task, components, changes
    case directory = "folder"
    case isForced, machines, release
  }

  package var task: Purpose
  /// Whose turn it is, in this order. Empty if the task takes whole machines.
  package var components: [Component]
  package var changes: [Setting] = []
  /// Where each node has the programs of an upgrade.
  package var directory: String = ""
  /// Whether it leaves out nodes that are down (see `mayLeaveOut`), and goes on where it would wait
  /// or pause for the sake of clients and pods.
  package var isForced: Bool = false
  /// Which whole machines have a turn, in this order. It is never empty. Nil stands for all, in the
  /// order of joining.
  package var machines: [Machine]?
  /// What the task `install` installs.
  package var release: MusterRelease?

  /// How long pods may take to leave a node.
  package static let drainLimit: Duration = .seconds(300)

  package init(_ task: Purpose, of components: [Component] = Component.allCases) {
    self.task = task
    self.components = task.takesMachines ? [] : Component.rolloutOrder.filter(components.contains)
  }

  package init(changing changes: [Setting]) {
    self.init(.set, of: changes.flatMap { SettingKey.components(of: $0.key) })
    self.changes = changes.sorted { $0.key < $1.key }
  }

  /// Whether it has to wait for the first settings, which a cluster without Kubernetes never gets.
  package var needsKubernetes: Bool {
    if task == .install { return false }
    let name = SettingTable.rows.clusterName.name
    return task != .set || changes.isEmpty
      || !changes.allSatisfy { SettingKey.isReceiver($0.key) || $0.key == name }
  }
}

/// One turn in a rollout.
package struct RolloutStep: Hashable, Sendable {
  package var node: NodeID
  /// The node's `joinIndex`, which orders the turns also after it has gone.
  package var joinIndex: UInt64
  /// Nil for the whole machine.
  package var component: Component?

  package init(node: NodeID, joinIndex: UInt64, component: Component?) {
    self.node = node
    self.joinIndex = joinIndex
    self.component = component
  }
}

/// Where a rollout stands.
package struct RolloutPosition: Hashable, Sendable {
  package enum Stage: String, CaseIterable, Sendable {
    case running, paused
    /// The nodes get the earlier settings back, in reverse order.
    case reverting
    case finished, aborted
  }

  /// The index of the rollout's previous event. Of two that follow the same one, only one counts.
  package var after: UInt64
  package var stage: Stage
  /// The turn that is under way; nil before the first and after the last.
  package var step: RolloutStep?
  /// Why it does not go on as planned.
  package var problem: String

  package init(after: UInt64, stage: Stage, step: RolloutStep? = nil, problem: String = "") {
    self.after = after
    self.stage = stage
    self.step = step
    self.problem = problem
  }
}

/// A person with a kubeconfig.
package struct KubernetesUser: Hashable, Sendable {
  package enum Role: String, Codable, CaseIterable, Sendable { case admin, edit, view }

  /// Random. It is in the certificate, so an earlier one for the same name stays revoked.
  package var id: UInt64
  package var name: String
  package var role: Role
  package var expires: Timestamp
  /// The only ones in which the role holds; none for all.
  package var namespaces: [String] = []

  package init(id: UInt64, name: String, role: Role, expires: Timestamp) {
    self.id = id
    self.name = name
    self.role = role
    self.expires = expires
  }

  /// Returns what the log has to hold for this new user, if it has an old one of that name.
  ///
  /// A valid user with the same rights keeps its id, so that its kubeconfig goes on working. Its
  /// end moves only by more than a hundredth of the new lifetime: a script must not fill the log.
  package func renewing(_ old: KubernetesUser?, at now: Timestamp) -> KubernetesUser {
    guard var renewed = old, renewed.expires > now, renewed.role == role,
      renewed.namespaces == namespaces
    else { return self }
    if expires - renewed.expires > (expires - now) / 100 { renewed.expires = expires }
    return renewed
  }

  /// Returns whether this is the same user with a later end.
  func extends(_ old: KubernetesUser) -> Bool {
    var same = old
    same.expires = expires
    return self == same && expires > old.expires
  }
}

/// An event that changes the `KubernetesSetup`.
package enum SetupEvent: Hashable, Sendable {
  /// The first settings: those of a new cluster, or what a cluster without settings runs with.
  case settingsRecorded([Setting])
  case rolloutBegun(RolloutPlan)
  case rolloutAdvanced(RolloutPosition)
  /// What a node's `args/` change. In place of each value there is a short digest of it.
  case flagsReported(NodeID, [Setting])
  case userAdded(KubernetesUser)
  case userRevoked(name: String)
  case rangeAssigned(NodeRange)
  case failover(FailoverEvent)
  case volume(VolumeEvent)
  case archive(ArchiveEvent)
  case notified(DeliveryRecord)

  var type: EventType {
    switch self {
    case .settingsRecorded: .settingsRecorded
    case .rolloutBegun: .rolloutBegun
    case .rolloutAdvanced: .rolloutAdvanced
    case .flagsReported: .flagsReported
    case .userAdded: .userAdded
    case .userRevoked: .userRevoked
    case .rangeAssigned: .rangeAssigned
    case .failover(let event): event.type
    case .volume(let event): event.type
    case .archive(let event): event.type
    case .notified: .incidentNotified
    }
  }

  var nodes: [NodeID] {
    switch self {
    case .rolloutAdvanced(let position): position.step.map { [$0.node] } ?? []
    case .flagsReported(let node, _): [node]
    case .rangeAssigned(let range): [range.node]
    case .failover(let event): event.node.map { [$0] } ?? []
    case .volume(let event): event.nodes
    case .settingsRecorded, .rolloutBegun, .userAdded, .userRevoked, .archive, .notified: []
    }
  }

  var redacted: SetupEvent {
    func redacted(_ settings: [Setting]) -> [Setting] {
      settings.map { Setting($0.key, $0.value.map { _ in Envelope.redactedText }) }
    }
    switch self {
    case .settingsRecorded(let settings): return .settingsRecorded(redacted(settings))
    case .flagsReported(let node, let flags): return .flagsReported(node, redacted(flags))
    case .rolloutBegun(var plan):
      plan.changes = redacted(plan.changes)
      if !plan.directory.isEmpty { plan.directory = Envelope.redactedText }
      return .rolloutBegun(plan)
    case .rolloutAdvanced(var position):
      if !position.problem.isEmpty { position.problem = Envelope.redactedText }
      return .rolloutAdvanced(position)
    case .rangeAssigned(var range):
      range.address = Envelope.redactedText
      return .rangeAssigned(range)
    case .failover(.addressAssigned(var holder)):
      // Each address needs a stand-in of its own, or the events would not follow one another.
      var hash: UInt64 = 0xcbf2_9ce4_8422_2325
      for byte in holder.address.description.utf8 {
        hash = (hash ^ UInt64(byte)) &* 0x100_0000_01b3
      }
      holder.address = .ipv6(high: 0x2001_0db8_ffff_0001, low: hash >> 48)
      return .failover(.addressAssigned(holder))
    case .volume(let event): return .volume(event.redacted)
    case .archive(let event): return .archive(event.redacted)
    case .userAdded, .userRevoked, .failover, .notified: return self
    }
  }
}
