// The input of hooks: a JSON object. It is created when the trigger occurs and stored as text, so
// that late and repeated runs receive the same input.

package import Basics
package import Membership
package import Projections
import Replay

/// The kinds of triggers.
package enum HookName: String, Codable, CaseIterable, Sendable {
  case formed, joined, left, removed
  case roleChanged = "role-changed"
  case endpointsChanged = "endpoints-changed"
  case quorumLost = "quorum-lost"
  case quorumBack = "quorum-back"
  case incident

  /// Whether this node observed the trigger itself. No log records it.
  var isObserved: Bool { self == .quorumLost || self == .quorumBack }
}

/// A reason to run the hooks.
package struct HookTrigger: Codable, Equatable, Sendable {
  package var hook: HookName
  /// The index in the log of `cluster` or of a worker's server list; nil without one.
  var index: UInt64?
  package var cluster: String
  /// The names of the nodes that it is about.
  var about: [String]
  /// Whether this node is among them.
  var isAboutSelf: Bool
  /// The input of the hooks: a line of JSON.
  var input: String
  /// Further variables for the hooks.
  var variables: [String: String]?

  /// Identifies the trigger in the ledger.
  var key: String { "\(hook.rawValue)@\(cluster)/\(index.map(String.init) ?? "-")" }
  var isAboutQuorum: Bool { hook.isObserved }
  /// Whether this node's membership ends.
  var isDeparture: Bool { isAboutSelf && (hook == .left || hook == .removed) }
}

/// The node that hooks run on, as described in their input.
package struct HookContext: Sendable {
  var cluster: String
  package var id: String
  var name: String
  var role: String
  var directory: DataDirectory

  package init(_ file: NodeFile, _ data: DataDirectory) {
    cluster = file.cluster
    id = file.node
    name = file.name
    role = file.role.rawValue
    self.directory = data
  }

  var nodeID: NodeID? { NodeID(id) }

  /// Returns a trigger with the input for its hooks.
  /// - Parameters:
  ///   - about: the affected nodes, as returned by `subject`.
  ///   - event: the event in the format of `muster events -o json`.
  ///   - before, after: the states as returned by `view`; nil if unknown.
  ///   - fields: further fields of the input.
  package func trigger(
    _ hook: HookName, index: UInt64?, about: [(name: String, id: String, document: JSONValue)],
    event: JSONValue? = nil, before: JSONValue?, after: JSONValue?,
    adding fields: [(String, JSONValue)] = []
  ) -> HookTrigger {
    let common: [(String, JSONValue)] = [
      ("schemaVersion", .number(1)), ("hook", .string(hook.rawValue)),
      ("observed", .bool(hook.isObserved)), ("cluster", .string(cluster)),
      ("node", ownDocument), ("about", .array(about.map(\.document))),
      ("aboutSelf", .bool(about.contains { $0.id == id })),
      ("index", index.map { .number($0) } ?? .null), ("event", event ?? .null),
      ("before", before ?? .null), ("after", after ?? .null),
      ("dataDirectory", .string(directory.path)), ("received", .string(directory.received)),
    ]
    return HookTrigger(
      hook: hook, index: index, cluster: cluster, about: about.map(\.name),
      isAboutSelf: about.contains { $0.id == id }, input: JSONValue.object(common + fields).line)
  }

  /// This node, for triggers about itself.
  package var ownSubject: [(name: String, id: String, document: JSONValue)] {
    [(name, id, ownDocument)]
  }

  private var ownDocument: JSONValue {
    .object([("id", .string(id)), ("name", .string(name)), ("role", .string(role))])
  }

  /// Returns a member in the form that `trigger` takes.
  static func subject(_ member: Member) -> (name: String, id: String, document: JSONValue) {
    (member.name, member.id.description, document(member))
  }

  static func document(_ member: Member) -> JSONValue {
    let endpoints = member.record.endpoints
    return .object([
      ("id", .string(member.id.description)), ("name", .string(member.name)),
      ("role", .string(member.record.role.name)),
      ("datastoreRole", .string(member.datastoreRole?.name)),
      ("state", .string(member.isActive ? "active" : "left")),
      ("clusterAddress", .string(endpoints.cluster.description)),
      ("datastoreAddress", .string(endpoints.datastore?.description)),
      ("apiserverAddress", .string(endpoints.apiserver?.description)),
    ])
  }

  /// Returns the part of a state that hooks receive: this node, the availability and the API
  /// servers.
  package func view(_ state: Cluster, observedHealth: ObservedHealth? = nil) -> JSONValue {
    guard state.isFormed else { return .null }
    let availability = HighAvailability(state, observedHealth: observedHealth)
    let own = nodeID.flatMap { state.node($0) }
    return .object([
      ("node", own.map(Self.document) ?? .null),
      (
        "highAvailability",
        .object([
          ("highAvailability", .bool(availability.isHighlyAvailable)),
          ("canLose", .number(availability.canLose)),
          ("quorumHeld", .bool(availability.quorumHeld)),
          ("leader", .string(state.leader.map { state.name(of: $0) })),
          ("voters", .strings(state.nodes(.voter).map(\.name))),
          ("standbys", .strings(state.nodes(.standby).map(\.name))),
        ])
      ),
      ("controlPlane", .strings(state.controlPlane.map(\.name))),
      ("endpoints", .strings(EndpointList(state).apiservers.map(\.description))),
    ])
  }

  /// Returns a trigger if a worker's new server list has other API servers; otherwise nil.
  func endpointsChanged(_ known: EndpointsAnswer, _ latest: EndpointsAnswer) -> HookTrigger? {
    guard latest.index > known.index, latest.addresses != known.addresses else { return nil }
    return trigger(
      .endpointsChanged, index: latest.index, about: [], before: known.view, after: latest.view)
  }

  /// Returns the environment of a hook: some variables of the agent, and the trigger.
  func environment(_ trigger: HookTrigger, inherited: [String: String]) -> [String] {
    var variables = [
      "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/snap/bin"
    ]
    for name in [
      "PATH", "HOME", "USER", "LOGNAME", "LANG", "TZ", "TMPDIR", "MUSTER_HOOK_SETTINGS",
    ] {
      if let value = inherited[name] { variables[name] = value }
    }
    variables["MUSTER_HOOK"] = trigger.hook.rawValue
    variables["MUSTER_NODE"] = name
    variables["MUSTER_ROLE"] = role
    variables["MUSTER_CLUSTER"] = trigger.cluster
    variables["MUSTER_INDEX"] = trigger.index.map(String.init) ?? ""
    variables["MUSTER_ABOUT"] = trigger.about.joined(separator: " ")
    variables["MUSTER_ABOUT_SELF"] = trigger.isAboutSelf ? "yes" : "no"
    variables["MUSTER_DATA_DIR"] = directory.path
    variables["MUSTER_RECEIVED"] = directory.received
    variables.merge(trigger.variables ?? [:]) { _, own in own }
    return variables.map { "\($0)=\($1)" }.sorted()
  }
}

// MARK: Events

extension HookContext {
  /// Returns the triggers of an event, in the order in which their hooks run. Compares roles and
  /// endpoints instead of relying on the event's type, so that no change is missed.
  func triggers(
    _ recorded: RecordedEvent, before: Cluster, after: Cluster, hash: () throws -> String
  ) rethrows -> [HookTrigger] {
    let event = recorded.envelope.event
    let isNewCluster = [.clusterFormed, .clusterImported].contains(event.type)
    var found: [(HookName, [(name: String, id: String, document: JSONValue)])] = []
    if isNewCluster {
      found.append((.formed, after.nodes.filter(\.isActive).map(Self.subject)))
    } else {
      if !event.type.changes.isDisjoint(with: [.members, .datastoreRoles]) {
        found += members(event.type, before, after)
      }
      if before.endpointIndex != after.endpointIndex,
        EndpointList(before).apiservers != EndpointList(after).apiservers
      {
        found.append((.endpointsChanged, []))
      }
    }
    // This node's own departure is stored in the ledger instead, since the node gives up this log.
    found.removeAll { hook, about in
      [.left, .removed].contains(hook) && about.contains { $0.id == id }
    }
    guard !found.isEmpty else { return [] }
    let line = EventLine(
      recorded, hash: try hash(),
      effect: recorded.effect(from: before, to: after)
    ).document
    let old = view(before)
    let new = view(after)
    return found.map { hook, about in
      trigger(hook, index: recorded.index, about: about, event: line, before: old, after: new)
    }
  }

  private func members(
    _ type: EventType, _ before: Cluster, _ after: Cluster
  ) -> [(HookName, [(name: String, id: String, document: JSONValue)])] {
    var found: [(HookName, [(name: String, id: String, document: JSONValue)])] = []
    func add(_ hook: HookName, _ members: [Member]) {
      if !members.isEmpty { found.append((hook, members.map(Self.subject))) }
    }
    func isActive(_ id: NodeID, _ state: Cluster) -> Bool { state.node(id)?.isActive == true }
    let activeMembers = after.nodes.filter(\.isActive)
    if type == .nodeReplaced { add(.removed, before.nodes.filter { after.node($0.id) == nil }) }
    add(.joined, activeMembers.filter { !isActive($0.id, before) })
    let departed = before.nodes.filter { $0.isActive && !isActive($0.id, after) }
    switch type {
    case .nodeLeft, .clusterRecovered: add(.left, departed)
    case .nodeRemoved: add(.removed, before.nodes.filter { after.node($0.id) == nil })
    default: break
    }
    add(
      .roleChanged,
      activeMembers.filter { member in
        guard let old = before.node(member.id), old.isActive else { return false }
        return old.record.role != member.record.role || old.datastoreRole != member.datastoreRole
      })
    return found
  }
}

extension EndpointsAnswer {
  /// A server list as a worker's hooks receive it.
  fileprivate var view: JSONValue {
    .object([
      ("controlPlane", .strings(servers.map(\.name))), ("endpoints", .strings(addresses)),
    ])
  }
}
