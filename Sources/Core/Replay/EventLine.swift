// One event as a line of JSON, as `muster events -o json` prints it and the API streams it.
//
// Keys are stable; ids and digests are in hex, times in RFC 3339. Nothing here is secret: tokens
// appear only as the SHA-256 of their secrets.

package import Basics
package import Membership

/// An event with its hash and a description of its effect.
package struct EventLine: Sendable {
  package var recorded: RecordedEvent
  /// The chain hash at this index, in hex.
  package var hash: String
  /// What the event changed, in words; nil if the state before it is unknown.
  package var effect: String?
  /// The name of the acting node, if the event records only its id.
  package var actorName: String?

  package init(
    _ recorded: RecordedEvent, hash: String, effect: String? = nil, actorName: String? = nil
  ) {
    self.recorded = recorded
    self.hash = hash
    self.effect = effect
    self.actorName = actorName
  }

  /// Creates a line from the states before and after the event.
  init(_ recorded: RecordedEvent, hash: String, before: Cluster, after: Cluster) {
    self.init(
      recorded, hash: hash, effect: recorded.effect(from: before, to: after),
      actorName: NodeID(recorded.envelope.actor).map { after.name(of: $0) })
  }

  /// Who acted, by name if the event records only a node's id.
  var actor: String { actorName ?? recorded.envelope.actor }

  /// The event, with its keys in alphabetical order.
  package var document: JSONValue {
    let envelope = recorded.envelope
    var fields: [(String, JSONValue)] = [
      ("actor", .string(envelope.actor)), ("commandId", .string(envelope.command.description)),
      ("data", envelope.event.document),
    ]
    if let effect { fields.append(("effect", .string(effect))) }
    fields += [("hash", .string(hash)), ("index", .number(recorded.index))]
    if !envelope.reason.isEmpty { fields.append(("reason", .string(envelope.reason))) }
    fields += [
      ("term", .number(recorded.term)), ("time", .string(envelope.time.rfc3339)),
      ("type", .string(envelope.event.type.name)),
    ]
    return .object(fields)
  }
}

extension NodeJoined {
  var fields: [(String, JSONValue)] {
    node.fields + [("token", .string(token.description))]
      + (bundle.map { [("bundle", .string($0.description))] } ?? [])
  }
}

extension NodeReplaced {
  var fields: [(String, JSONValue)] {
    let moved = RoleAssigned(assignments: assignments, cause: .departure, joint: joint).fields
    return joined.fields + [("replaces", .string(node.description))]
      + (assignments.isEmpty ? [] : moved.filter { $0.0 == "assignments" || $0.0 == "joint" })
  }
}

extension ClusterImported {
  var fields: [(String, JSONValue)] {
    [
      ("cluster", .string(cluster.description)), ("sourceCluster", .string(source.description)),
      ("sourceIndex", .number(sourceIndex)), ("sourceHash", .string(sourceHash.description)),
      ("sourceFile", .string(file?.description)),
    ] + first.fields
  }
}

extension ClusterRecovered {
  var fields: [(String, JSONValue)] {
    [
      ("incarnation", .number(incarnation)), ("node", .string(voter.description)),
      ("followers", .strings(followers.map(\.description))),
      ("lost", .strings(lost.map(\.description))), ("upTo", .number(index)),
    ]
  }
}

extension CARotation {
  var fields: [(String, JSONValue)] {
    [
      ("stage", .string(stage.name)), ("certificate", .string(certificate.description)),
      ("previous", .string(previous.description)), ("expires", .string(expires.rfc3339)),
    ]
  }
}

extension NodeRecord {
  var fields: [(String, JSONValue)] {
    endpoints.fields + [
      ("node", .string(id.description)), ("name", .string(name)), ("role", .string(role.name)),
      ("key", .string(key.description)), ("failureDomain", .string(failureDomain)),
      ("version", .string(version)),
    ]
  }
}

extension Endpoints {
  var fields: [(String, JSONValue)] {
    var fields: [(String, JSONValue)] = [("clusterAddress", .string(cluster.description))]
    if let datastore { fields.append(("datastoreAddress", .string(datastore.description))) }
    if let apiserver { fields.append(("apiserverAddress", .string(apiserver.description))) }
    if !extra.isEmpty { fields.append(("extraAddresses", .strings(extra.map(\.description)))) }
    return fields
  }
}

extension TokenIssued {
  var fields: [(String, JSONValue)] {
    let secrets = JSONValue.objects(secrets) {
      [("roles", .strings($0.roles.map(\.name))), ("sha256", .string($0.hash.description))]
    }
    return [("token", .string(id.description)), ("uses", .number(uses)), ("secrets", secrets)]
      + (expires.map { [("expires", .string($0.rfc3339))] } ?? [])
  }
}

extension RoleAssigned {
  var fields: [(String, JSONValue)] {
    let roles = JSONValue.objects(assignments) {
      [("node", .string($0.node.description)), ("role", .string($0.role?.name ?? "none"))]
    }
    var fields = [("assignments", roles), ("cause", .string(cause.name)), ("joint", .bool(joint))]
    if let departing {
      fields += [
        ("departing", .string(departing.node.description)),
        ("how", .string(departing.kind.name)),
        ("forced", .bool(departing.forced)),
      ]
    }
    return fields
  }
}

extension PolicyChanged {
  /// The settings that change.
  var fields: [(String, JSONValue)] {
    let numbers: [(String, UInt32?)] = [
      ("voters", voters), ("standbys", standbys), ("suspectAfterMilliseconds", suspectAfter),
      ("recoverAfterMilliseconds", recoverAfter), ("datastoreLimitMebibytes", datastoreLimit),
    ]
    return numbers.compactMap { name, value in value.map { (name, .number(UInt64($0))) } }
      + (spread.map { [("spread", .bool($0))] } ?? [])
  }
}
