// How the settings, rollouts and users of Kubernetes look as events and as facts.

import Basics
import Membership

extension Setting {
  /// `key=value`, or `no key`. Of a file it shows `sha256:` and twelve digits.
  var words: String {
    escapedForDisplay(
      value.map {
        "\(key)=\(SettingKey.fileDigest(in: $0) == nil ? summary : String($0.prefix(19)))"
      }
        ?? "no \(key)")
  }
}

extension [Setting] {
  var words: String { map(\.words).joined(separator: ", ") }
  fileprivate var document: JSONValue { .object(map { ($0.key, .string($0.value)) }) }
}

extension RolloutPlan {
  fileprivate var machineFields: [(String, JSONValue)] {
    var fields: [(String, JSONValue)] = []
    if let machines { fields.append(("machines", .strings(machines.map(\.name)))) }
    if let release {
      fields.append(("release", .string(release.version)))
      fields.append(("packages", .strings(release.packages.map(\.description))))
    }
    return fields
  }
}

extension SetupEvent {
  func phrase(in cluster: Cluster) -> String {
    switch self {
    case .settingsRecorded(let settings): return settings.words
    case .rolloutBegun(let plan): return plan.task == .set ? plan.changes.words : plan.title
    case .rolloutAdvanced(let position):
      return position.stage.rawValue + (position.step.map { ": \($0.title(in: cluster))" } ?? "")
        + (position.problem.isEmpty ? "" : " (\(position.problem))")
    case .flagsReported(let node, let flags):
      return "\(cluster.name(of: node)) has flags of its own: \(listOrNone(flags.map(\.key)))"
    case .userAdded(let user):
      let scope = user.namespaces.isEmpty ? "" : " in \(shortList(user.namespaces))"
      return "\(user.name) has the role \(user.role.rawValue)\(scope) until \(user.expires.rfc3339)"
    case .userRevoked(let name): return "\(name) has no rights any more"
    case .rangeAssigned(let range):
      return "the pods of \(cluster.name(of: range.node)) have \(cluster.setup.words(for: range)), "
        + "behind \(escapedForDisplay(range.address))"
        + (range.encryption.map { "; encryption: \($0.stage.rawValue)" } ?? "")
    case .failover(let event): return event.phrase(in: cluster)
    case .volume(let event): return event.phrase(in: cluster)
    case .archive(let event): return event.phrase
    case .notified(let record):
      let receiver = record.channel == .url ? "notify.to" : "the hook incident"
      return "\(receiver) got a message; troubles that it knows as open: "
        + listOrNone(record.open.map(String.init))
    }
  }

  var fields: [(String, JSONValue)] {
    switch self {
    case .settingsRecorded(let settings): [("settings", settings.document)]
    case .rolloutBegun(let plan):
      [
        ("task", .string(plan.task.rawValue)), ("settings", plan.changes.document),
        ("components", .strings(plan.components.map(\.rawValue))),
        ("folder", .string(plan.directory)),
        ("forced", .bool(plan.isForced)),
      ] + plan.machineFields
    case .rolloutAdvanced(let position):
      [
        ("after", .number(position.after)), ("stage", .string(position.stage.rawValue)),
        ("node", .string(position.step?.node.description)), ("problem", .string(position.problem)),
        ("component", .string(position.step?.component?.rawValue)),
      ]
    case .flagsReported(let node, let flags):
      [("node", .string(node.description)), ("flags", flags.document)]
    case .userAdded(let user):
      [
        ("name", .string(user.name)), ("role", .string(user.role.rawValue)),
        ("expires", .string(user.expires.rfc3339)),
      ] + (user.namespaces.isEmpty ? [] : [("namespaces", JSONValue.strings(user.namespaces))])
    case .userRevoked(let name): [("name", .string(name))]
    case .rangeAssigned(let range):
      [
        ("node", .string(range.node.description)), ("number", .number(UInt64(range.number ?? 0))),
        ("address", .string(range.address)),
      ] + (range.encryption?.fields ?? [])
    case .failover(let event): event.fields
    case .volume(let event): event.fields
    case .archive(let event): event.fields
    case .notified(let record):
      [
        ("channel", .string(record.channel.rawValue)), ("through", .number(record.through)),
        ("open", .array(record.open.map { .number($0) })),
      ]
    }
  }

  /// Returns the index of the event that led to this one, and what that earlier event did.
  func cause(after setup: KubernetesSetup) -> (index: UInt64?, words: String) {
    switch self {
    case .rolloutAdvanced: (setup.rollout?.index, "began the rollout")
    case .userRevoked(let name): (setup.users[name]?.index, "added the user")
    case .failover(.fenced(let node, _)), .failover(.up(let node, _)):
      (setup.failover.outages[node]?.index, "found the machine down")
    case .volume(.placed(let placement)): (placement.after, "began the move")
    case .volume(.backupEnded(let outcome)): (outcome.after, "began the backup")
    case .archive(.undoEnded(let after, _)): (after, "began the undo")
    case .settingsRecorded, .rolloutBegun, .flagsReported, .userAdded, .rangeAssigned, .failover,
      .volume, .archive, .notified:
      (nil, "")
    }
  }
}

extension NodeEncryption {
  fileprivate var fields: [(String, JSONValue)] {
    [("encryption", .string(stage.rawValue)), ("key", .string(key))]
  }
}

extension KubernetesSetup {
  static let factPatterns = [
    "settings.*", "rollout.task", "rollout.stage", "rollout.step", "nodes.*.ownFlags",
    "nodes.*.podRange", "nodes.*.downSince", "nodes.*.fenced", "addresses.*", "users.*.role",
    "users.*.expires", "volumes.*.node", "volumes.*.movingTo", "volumes.*.backup",
    "nodes.*.encryption",
  ]

  fileprivate func words(for range: NodeRange) -> String {
    let number = range.number ?? 0
    return podRanges.map { $0[number].map(\.description).joined(separator: ",") }
      ?? "range \(number)"
  }

  func facts(in cluster: Cluster) -> [Fact] {
    var facts = failover.facts(in: cluster) + volumes.facts(in: cluster)
    func add(_ path: String, _ value: String, _ index: UInt64) {
      facts.append(Fact(path: path, value: value, origin: .index(index)))
    }
    for (key, setting) in settings {
      add("settings.\(key)", Setting(key, setting.value).summary, setting.index)
    }
    for range in nodeRanges.values where !range.value.address.isEmpty {
      let name = cluster.name(of: range.value.node)
      add("nodes.\(name).podRange", words(for: range.value), range.index)
      if let encryption = range.value.encryption {
        add("nodes.\(name).encryption", encryption.stage.rawValue, range.index)
      }
    }
    if let rollout = openRollout {
      let task = SetupEvent.rolloutBegun(rollout.plan).phrase(in: cluster)
      add("rollout.task", task, rollout.index)
      add("rollout.stage", rollout.position.stage.rawValue, rollout.positionIndex)
      add(
        "rollout.step", rollout.position.step?.title(in: cluster) ?? "none", rollout.positionIndex)
    }
    for (node, flags) in ownFlags {
      add(
        "nodes.\(cluster.name(of: node)).ownFlags", listOrNone(flags.value.map(\.key)), flags.index)
    }
    for (name, user) in users {
      add("users.\(name).role", user.value.role.rawValue, user.index)
      add("users.\(name).expires", user.value.expires.rfc3339, user.index)
    }
    return facts
  }
}
