// A state as a list of facts, each with a path and a value, for `diff`, `blame`, `bisect` and
// `show`. Facts are sorted by path, so equal states have equal lists on every machine.

package import Basics
package import Membership
package import Projections

/// One fact about the cluster at some index.
package struct Fact: Hashable, Sendable {
  /// For example `nodes.n2.datastoreRole` or `ha.canLose`.
  package var path: String
  package var value: String
  var origin: FactOrigin
}

/// Where `Blame` finds the event that set a fact.
enum FactOrigin: Hashable, Sendable {
  /// The state has its index.
  case index(UInt64)
  /// It is the newest event of these types.
  case newest(Set<EventType>)
  /// It is the newest event that changed the value.
  case availability, memberCount, listing, setting
  case aspect(NodeAspect, NodeID)
  case record(RecordField, NodeID)
}

/// All facts about a state, sorted by path.
package struct Facts: Hashable, Sendable {
  package private(set) var all: [Fact] = []

  /// All possible paths; `*` stands for a name or an id.
  package static let pathPatterns: [String] =
    groups.flatMap { group, names in names.map { "\(group).\($0)" } } + KubernetesSetup.factPatterns

  private static let groups: [(String, [String])] = [
    ("cluster", ["id", "incarnation", "formed"]),
    ("leader", ["name", "term"]),
    ("datastore", ["since"]),
    ("ca", ["certificate", "stage"]),
    (
      "ha",
      [
        "highAvailability", "canLose", "quorumHeld", "voters", "healthyVoters", "standbys",
        "critical",
      ]
    ),
    ("endpoints", ["apiservers", "index"]),
    ("nodes", ["count"]),
    ("change", ["since", "outgoing"]),
    ("departure", ["node", "kind", "since"]),
    ("policy", ["voters", "standbys", "suspectAfter", "recoverAfter", "spread", "datastoreLimit"]),
    (
      "nodes.*",
      [
        "id", "role", "datastoreRole", "state", "suspectedSince", "lostSince", "maintenance",
        "voteLentTo", "address", "datastoreAddress", "apiserverAddress", "apiserverReady",
        "extraAddresses", "failureDomain", "version", "key", "joined", "token",
      ]
    ),
    ("nodes.*", CertificateUse.allCases.map { $0.rawValue + "Certificate" }),
    ("departed.*", ["name", "how", "index", "actor", "reason"]),
    ("tokens.*", ["roles", "usesLeft", "expires", "issuer", "admitted", "revoked"]),
  ]

  /// - Parameters:
  ///   - past: what held then; nil for what the state alone says.
  ///   - path: only the facts at or below it are needed; all if it is empty.
  package init(_ cluster: Cluster, past: PastAvailability? = nil, under path: String = "") {
    guard cluster.isFormed else { return }
    let parts = path.split(separator: ".").map(String.init)
    func isNeeded(_ group: String) -> Bool { parts.first.map { $0 == group } ?? true }
    addWholeCluster(cluster)
    if isNeeded("ha") { all += Self.availability(cluster, past: past) }
    if isNeeded("nodes") {
      add("nodes.count", cluster.nodes.count { $0.isActive }, .memberCount)
      for member in cluster.nodes where parts.count < 2 || member.name.hasPrefix(parts[1]) {
        add(member, cluster)
      }
    }
    if isNeeded("departed") {
      let id = parts.count < 2 ? nil : NodeID(parts[1])
      for gone in cluster.departed where id == nil || gone.node == id { add(gone) }
    }
    if isNeeded("tokens") {
      let id = parts.count < 2 ? nil : TokenID(parts[1])
      for token in cluster.tokens where id == nil || token.id == id { add(token) }
    }
    if isNeeded("policy") { all += Self.settings(cluster.policy) }
    if parts.isEmpty || KubernetesSetup.factPatterns.contains(where: { $0.hasPrefix(parts[0]) }) {
      all += cluster.setup.facts(in: cluster)
    }
    all = under(path).sorted { $0.path < $1.path }
  }

  /// Adds the few facts that every cluster has, and those of a change that is under way.
  private mutating func addWholeCluster(_ cluster: Cluster) {
    let beginning: FactOrigin =
      cluster.incarnation == 1 ? .index(1) : .newest([.clusterFormed, .clusterImported])
    add("cluster.id", cluster.id, beginning)
    add(
      "cluster.incarnation", cluster.incarnation,
      cluster.recovery.map { .index($0.index) } ?? beginning)
    add("cluster.formed", cluster.formed.rfc3339Milliseconds, beginning)
    let election = FactOrigin.newest([.leaderElected, .clusterImported, .clusterRecovered])
    add("leader.name", cluster.leader.map { cluster.name(of: $0) } ?? "none", election)
    add("leader.term", cluster.term, election)
    add(
      "endpoints.apiservers", listOrNone(EndpointList(cluster).apiservers.map(\.description)),
      .listing)
    add("endpoints.index", cluster.endpointIndex, .index(cluster.endpointIndex))
    if let joint = cluster.joint {
      add("change.since", joint.index, .index(joint.index))
      add(
        "change.outgoing", listOrNone(joint.outgoing.map { cluster.name(of: $0) }),
        .index(joint.index))
    }
    if let departure = cluster.departure {
      let origin = FactOrigin.index(departure.index)
      add("departure.node", cluster.name(of: departure.node), origin)
      add("departure.kind", departure.kind.name, origin)
      add("departure.since", departure.index, origin)
    }
    if let datastore = cluster.datastore {
      add("datastore.since", datastore.index, .index(datastore.index))
    }
    if let rotation = cluster.rotation {
      let origin = FactOrigin.newest([.kubernetesCARotated])
      add("ca.certificate", rotation.certificate, origin)
      add("ca.stage", rotation.stage.name, origin)
    }
  }

  /// The value at a path; nil if there is none.
  package subscript(_ path: String) -> String? {
    var low = 0
    var high = all.count
    while low < high {
      let middle = (low + high) / 2
      if all[middle].path < path { low = middle + 1 } else { high = middle }
    }
    return low < all.count && all[low].path == path ? all[low].value : nil
  }

  /// Returns a typed path with the names of nodes in lower case, as they are recorded. The last
  /// part may be a field, which begins in lower case.
  static func normalized(_ path: String) -> String {
    var parts = path.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
    guard parts.count > 1, parts[0] == "nodes" else { return path }
    for i in 1..<parts.count where i < parts.count - 1 || parts[i].first?.isUppercase == true {
      parts[i] = parts[i].lowercased()
    }
    return parts.joined(separator: ".")
  }

  /// Returns the facts at or below a path; all for an empty path.
  package func under(_ path: String) -> [Fact] {
    path.isEmpty ? all : all.filter { $0.path == path || $0.path.hasPrefix(path + ".") }
  }

  /// The facts as lines of `path = value`.
  package var text: String { all.map { "\($0.path) = \($0.value)\n" }.joined() }

  package var document: JSONValue { .object(all.map { ($0.path, .string($0.value)) }) }

  private mutating func add(
    _ path: String, _ value: some CustomStringConvertible, _ origin: FactOrigin
  ) {
    all.append(Fact(path: path, value: value.description, origin: origin))
  }

  /// Returns the facts about availability: the same paths in the same order for every state.
  static func availability(_ cluster: Cluster, past: PastAvailability? = nil) -> [Fact] {
    func word(_ value: Bool?) -> String { value.map { $0 ? "yes" : "no" } ?? "unknown" }
    let (available, critical) = HighAvailability.recorded(cluster, past?.observation)
    let isKnown = past?.doubt == nil
    let facts: [(String, String)] = [
      ("highAvailability", past?.answer ?? word(available.isHighlyAvailable)),
      ("canLose", isKnown || available.canLose == 0 ? "\(available.canLose)" : "unknown"),
      ("quorumHeld", word(past.map(\.quorumHeld) ?? available.quorumHeld)),
      ("voters", "\(cluster.voters.count)"),
      ("healthyVoters", isKnown ? "\(available.healthy.count)" : "unknown"),
      ("standbys", "\(cluster.nodes(.standby).count)"),
      ("critical", isKnown ? listOrNone(critical) : "unknown"),
    ]
    return facts.map { Fact(path: "ha.\($0)", value: $1, origin: .availability) }
  }

  /// Returns the facts about the settings: the same paths in the same order for every policy.
  static func settings(_ policy: Policy) -> [Fact] {
    // The leader's version determines a delay that nobody has set.
    func time(_ milliseconds: UInt32?) -> String {
      milliseconds.map { formattedDuration(.milliseconds($0)) } ?? "default"
    }
    let facts: [(String, String)] = [
      ("voters", "\(policy.voters)"), ("standbys", "\(policy.standbys)"),
      ("suspectAfter", time(policy.suspectAfter)), ("recoverAfter", time(policy.recoverAfter)),
      ("spread", policy.spread ? "yes" : "no"),
      ("datastoreLimit", SizeText.of(mebibytes: policy.datastoreLimit)),
    ]
    return facts.map { Fact(path: "policy.\($0)", value: $1, origin: .setting) }
  }

  private mutating func add(_ member: Member, _ cluster: Cluster) {
    let path = "nodes.\(member.name)."
    let record = member.record
    let join = FactOrigin.index(member.joinIndex)
    // A worker that was never in the control plane has had no datastore role since it joined.
    func aspect(_ aspect: NodeAspect) -> FactOrigin {
      member.isControlPlane || member.roleIndex != member.joinIndex
        ? .aspect(aspect, member.id) : join
    }
    // A node that reported nothing since it joined still has the record it joined with.
    func report(_ field: RecordField) -> FactOrigin {
      member.endpointIndex != member.joinIndex || !member.isActive
        ? .record(field, member.id) : join
    }
    add(path + "id", member.id, join)
    add(path + "role", record.role.name, .index(member.roleIndex))
    add(path + "datastoreRole", member.datastoreRole?.name ?? "none", aspect(.role))
    if case .left(let index, _) = member.state {
      add(path + "state", "left", .index(index))
    } else {
      add(path + "state", "active", join)
    }
    add(
      path + "suspectedSince", member.suspectedSince?.rfc3339Milliseconds ?? "no",
      aspect(.suspicion))
    add(path + "lostSince", member.replicaLostSince?.rfc3339Milliseconds ?? "no", aspect(.loss))
    if let maintenance = member.maintenance {
      add(
        path + "maintenance", maintenance.until?.rfc3339Milliseconds ?? "until it is ended",
        .index(maintenance.index))
    }
    if let successor = member.voteLentTo {
      add(path + "voteLentTo", cluster.name(of: successor), aspect(.role))
    }
    add(path + "address", record.endpoints.cluster, report(.address))
    if let address = record.endpoints.datastore {
      add(path + "datastoreAddress", address, report(.datastoreAddress))
    }
    if let address = record.endpoints.apiserver {
      add(path + "apiserverAddress", address, report(.apiserverAddress))
      add(path + "apiserverReady", member.apiserverReady ? "yes" : "no", report(.apiserverReady))
    }
    if !record.endpoints.extra.isEmpty {
      let addresses = listOrNone(record.endpoints.extra.map(\.description))
      add(path + "extraAddresses", addresses, report(.extraAddresses))
    }
    add(path + "failureDomain", record.failureDomain, report(.failureDomain))
    add(path + "version", record.version, report(.version))
    add(path + "key", record.key, join)
    add(path + "joined", member.joined.rfc3339Milliseconds, join)
    if let token = member.token { add(path + "token", token, join) }
    for use in CertificateUse.allCases {
      guard let certificate = member.certificate(use) else { continue }
      add(
        path + "\(use.rawValue)Certificate", certificate.expires.rfc3339Milliseconds,
        .index(certificate.index))
    }
  }

  private mutating func add(_ gone: DepartedNode) {
    let path = "departed.\(gone.node)."
    let origin = FactOrigin.index(gone.index)
    add(path + "name", gone.name, origin)
    add(path + "how", gone.how.words, origin)
    add(path + "index", gone.index, origin)
    add(path + "actor", gone.actor, origin)
    if !gone.reason.isEmpty { add(path + "reason", gone.reason, origin) }
  }

  private mutating func add(_ token: Token) {
    let path = "tokens.\(token.id)."
    let issue = FactOrigin.index(token.index)
    let redemption = FactOrigin.index(token.redemptions.last?.index ?? token.index)
    add(path + "roles", token.roles.map(\.name).joined(separator: ","), issue)
    add(path + "usesLeft", token.remaining.map(String.init) ?? "any", redemption)
    add(path + "expires", token.issued.expires?.rfc3339Milliseconds ?? "never", issue)
    add(path + "issuer", token.actor, issue)
    add(path + "admitted", listOrNone(token.redemptions.map(\.name)), redemption)
    add(
      path + "revoked", token.revocation?.time.rfc3339Milliseconds ?? "no",
      .index(token.revocation?.index ?? token.index))
  }
}

extension EventHistory {
  /// Returns the facts about the state at an index.
  package func facts(at index: UInt64) throws -> Facts {
    Facts(try state(at: index))
  }
}

extension DepartedNode.DepartureKind {
  /// `left`, `removed`, `removed by force`, `replaced by …`, `left behind` or `lost in a recovery`.
  package var words: String {
    switch self {
    case .left: "left"
    case .removed(let forced): forced ? "removed by force" : "removed"
    case .replaced(let by): "replaced by \(by)"
    case .clusterSuperseded: "left behind"
    case .lostInRecovery: "lost in a recovery"
    }
  }
}

/// A fact that differs between two states.
package struct FactChange: Hashable, Sendable {
  package var path: String
  /// The values in the two states; nil where the fact does not exist.
  package var before: String?
  package var after: String?

  /// Returns the differences, sorted by path.
  package static func between(_ a: Facts, _ b: Facts) -> [FactChange] {
    var changes: [FactChange] = []
    var i = 0
    var j = 0
    while i < a.all.count || j < b.all.count {
      if j == b.all.count || (i < a.all.count && a.all[i].path < b.all[j].path) {
        changes.append(FactChange(path: a.all[i].path, before: a.all[i].value, after: nil))
        i += 1
      } else if i == a.all.count || b.all[j].path < a.all[i].path {
        changes.append(FactChange(path: b.all[j].path, before: nil, after: b.all[j].value))
        j += 1
      } else {
        if a.all[i].value != b.all[j].value {
          changes.append(
            FactChange(path: a.all[i].path, before: a.all[i].value, after: b.all[j].value))
        }
        i = i + 1
        j = j + 1
      }
    }
    return changes
  }

  /// `ha.canLose: 1 → 0`, `+ path: value`, `- path: value`.
  package var text: String {
    switch (before, after) {
    case (let before?, let after?): "~ \(path): \(before) → \(after)"
    case (nil, let after?): "+ \(path): \(after)"
    case (let before?, nil): "- \(path): \(before)"
    case (nil, nil): "  \(path)"
    }
  }

  package var document: JSONValue {
    .object([("path", .string(path)), ("before", .string(before)), ("after", .string(after))])
  }
}
