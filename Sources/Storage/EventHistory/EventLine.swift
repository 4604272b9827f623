// One event as a line of JSON, as `muster events -o json` prints it and the API streams it.
//
// Keys are stable; ids and digests are in hex, times in RFC 3339. Nothing here is secret: tokens
// appear only as the SHA-256 of their secrets.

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
  package var document: Document {
    let envelope = recorded.envelope
    var fields: [(String, Document)] = [
      ("actor", .text(envelope.actor)), ("commandId", .text(envelope.command.description)),
      ("data", envelope.event.document),
    ]
    if let effect { fields.append(("effect", .text(effect))) }
    fields += [("hash", .text(hash)), ("index", .number(recorded.index))]
    if !envelope.reason.isEmpty { fields.append(("reason", .text(envelope.reason))) }
    fields += [
      ("term", .number(recorded.term)), ("time", .text(envelope.time.rfc3339)),
      ("type", .text(envelope.event.type.name)),
    ]
    return .object(fields)
  }
}

extension NodeJoined {
  var fields: [(String, Document)] {
    node.fields + [("token", .text(token.description))]
      + (bundle.map { [("bundle", .text($0.description))] } ?? [])
  }
}

extension NodeReplaced {
  var fields: [(String, Document)] {
    let moved = RoleAssigned(assignments: assignments, cause: .departure, joint: joint).fields
    return joined.fields + [("replaces", .text(node.description))]
      + (assignments.isEmpty ? [] : moved.filter { $0.0 == "assignments" || $0.0 == "joint" })
  }
}

extension ClusterImported {
  var fields: [(String, Document)] {
    [
      ("cluster", .text(cluster.description)), ("sourceCluster", .text(source.description)),
      ("sourceIndex", .number(sourceIndex)), ("sourceHash", .text(sourceHash.description)),
      ("sourceFile", .text(file?.description)),
    ] + first.fields
  }
}

extension ClusterRecovered {
  var fields: [(String, Document)] {
    [
      ("incarnation", .number(incarnation)), ("node", .text(voter.description)),
      ("followers", .texts(followers.map(\.description))),
      ("lost", .texts(lost.map(\.description))), ("upTo", .number(index)),
    ]
  }
}

extension AuthorityRotation {
  var fields: [(String, Document)] {
    [
      ("stage", .text(stage.name)), ("certificate", .text(certificate.description)),
      ("previous", .text(previous.description)), ("expires", .text(expires.rfc3339)),
    ]
  }
}

extension NodeRecord {
  var fields: [(String, Document)] {
    endpoints.fields + [
      ("node", .text(id.description)), ("name", .text(name)), ("role", .text(role.name)),
      ("key", .text(key.description)), ("failureDomain", .text(failureDomain)),
      ("version", .text(version)),
    ]
  }
}

extension Endpoints {
  var fields: [(String, Document)] {
    var fields: [(String, Document)] = [("clusterAddress", .text(cluster.description))]
    if let datastore { fields.append(("datastoreAddress", .text(datastore.description))) }
    if let apiserver { fields.append(("apiserverAddress", .text(apiserver.description))) }
    if !extra.isEmpty { fields.append(("extraAddresses", .texts(extra.map(\.description)))) }
    return fields
  }
}

extension TokenIssued {
  var fields: [(String, Document)] {
    let secrets = Document.objects(secrets) {
      [("roles", .texts($0.roles.map(\.name))), ("sha256", .text($0.hash.description))]
    }
    return [("token", .text(id.description)), ("uses", .number(uses)), ("secrets", secrets)]
      + (expires.map { [("expires", .text($0.rfc3339))] } ?? [])
  }
}

extension RoleAssigned {
  var fields: [(String, Document)] {
    let roles = Document.objects(assignments) {
      [("node", .text($0.node.description)), ("role", .text($0.role?.name ?? "none"))]
    }
    var fields = [("assignments", roles), ("cause", .text(cause.name)), ("joint", .bool(joint))]
    if let departing {
      fields += [
        ("departing", .text(departing.node.description)),
        ("how", .text(departing.kind.name)),
        ("forced", .bool(departing.forced)),
      ]
    }
    return fields
  }
}

extension PolicyChanged {
  /// The settings that change.
  var fields: [(String, Document)] {
    let numbers: [(String, UInt32?)] = [
      ("voters", voters), ("standbys", standbys), ("suspectAfterMilliseconds", suspectAfter),
      ("recoverAfterMilliseconds", recoverAfter), ("datastoreLimitMebibytes", datastoreLimit),
    ]
    return numbers.compactMap { name, value in value.map { (name, .number(UInt64($0))) } }
      + (spread.map { [("spread", .bool($0))] } ?? [])
  }
}
