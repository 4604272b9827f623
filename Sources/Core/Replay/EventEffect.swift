// An event's effect in words, with what it changed about the quorum.

import Basics
package import Membership
import Projections

extension RecordedEvent {
  /// Returns what the event did, as in `n4 standby · voters 3 → 4, can lose 1`.
  package func effect(from before: Cluster, to after: Cluster) -> String {
    let words = EventPhraser(before: before, after: after)
    return [words.phrase(envelope.event), words.quorumChange].compactMap { $0 }
      .joined(separator: " · ")
  }
}

extension CARotation {
  var summary: String {
    let new = certificate.description.prefix(12)
    let old = previous.description.prefix(12)
    return switch stage {
    case .trusted: "the Kubernetes CA \(new) is trusted beside \(old)"
    case .signing: "the Kubernetes CA \(new) signs, and \(old) is still trusted"
    case .finished: "only the Kubernetes CA \(new) is trusted, \(old) is retired"
    }
  }
}

/// Words for an event between two states. `phrase` has those of each type.
struct EventPhraser {
  let before: Cluster
  let after: Cluster

  func name(_ id: NodeID) -> String {
    after.node(id)?.name ?? before.node(id)?.name ?? after.name(of: id)
  }

  /// All that an election of an older release says about the time before it.
  var quietPeriod: String {
    let gap = after.lastTime - before.lastTime
    guard before.leader != nil, gap >= .seconds(10) else { return "" }
    return " · the first event after \(Age(gap))"
  }

  func importPhrase(_ event: ClusterImported) -> String {
    let members = before.nodes.filter(\.isActive).map(\.name)
    let revoked = after.tokens.count { $0.revocation?.index == after.lastIndex }
    return "cluster \(event.cluster) with \(event.first.name) \(event.first.endpoints.cluster), "
      + "imported from cluster \(event.source) at index \(event.sourceIndex)"
      + (members.isEmpty ? "" : "; left behind: \(members.joined(separator: " "))")
      + (revoked == 0 ? "" : "; \(counted(revoked, "join token")) revoked")
  }

  func recoveryPhrase(_ event: ClusterRecovered) -> String {
    func list(_ label: String, _ nodes: [NodeID]) -> String {
      nodes.isEmpty ? "" : "; \(label): \(nodes.map(name).sorted().joined(separator: " "))"
    }
    let revoked = after.tokens.count { $0.revocation?.index == after.lastIndex }
    return "\(name(event.voter)) decides alone in incarnation \(event.incarnation)"
      + list("following", event.followers) + list("lost", event.lost)
      + (revoked == 0 ? "" : "; \(counted(revoked, "join token")) revoked")
  }

  func invitation(_ token: TokenIssued) -> String {
    let roles = Token(issued: token, index: 0, time: after.lastTime, actor: "").roles
    return "for \(NodeRole.plural(of: roles)), "
      + (token.uses == 0 ? "any number of uses" : counted(Int(token.uses), "use")) + ", "
      + (token.expires.map { "until \($0.rfc3339)" } ?? "never expires")
  }

  func joinPhrase(_ event: NodeJoined) -> String {
    "\(event.node.name) \(event.node.role.name) \(event.node.endpoints.cluster) by token"
      + " \(event.token)"
      + (after.token(event.token)?.remaining.map { " (\(counted($0, "use")) left)" } ?? "")
  }

  func maintenancePhrase(_ event: MaintenanceEntered) -> String {
    func until(_ end: Timestamp?) -> String {
      end.map { "until \($0.rfc3339)" } ?? "until it is told to be back"
    }
    guard let earlier = before.node(event.node)?.maintenance else {
      return "\(name(event.node)) may be away \(until(event.until))"
    }
    return "\(name(event.node)) may stay away \(until(event.until)) instead of "
      + until(earlier.until)
  }

  func removal(_ event: NodeRemoved) -> String {
    if before.node(event.node)?.isActive == false {
      return "the record of \(name(event.node)), which had left, is closed"
    }
    return "\(name(event.node)) removed\(event.forced ? " by force" : "")"
  }

  func endpointPhrase(_ event: EndpointRefreshed) -> String {
    var parts: [String] = []
    let old = before.node(event.node)
    let previous = old?.record.endpoints
    let current = event.endpoints
    if previous?.cluster != current.cluster {
      parts.append("now at \(current.cluster)")
    } else {
      if previous?.datastore != current.datastore, let address = current.datastore {
        parts.append("datastore now at \(address)")
      }
      if previous?.apiserver != current.apiserver, let address = current.apiserver {
        parts.append("api server now at \(address)")
      }
      if previous?.extra != current.extra {
        parts.append(
          current.extra.isEmpty
            ? "no further addresses"
            : "further addresses \(current.extra.map(\.description).joined(separator: " "))")
      }
    }
    if old?.apiserverReady != event.apiserverReady {
      parts.append("api server \(event.apiserverReady ? "ready" : "not ready")")
    }
    let new = after.node(event.node)?.record
    if let version = new?.version, old?.record.version != version {
      parts.append("version \(version)")
    }
    if let domain = new?.failureDomain, old?.record.failureDomain != domain {
      parts.append("failure domain \(quoted(domain))")
    }
    return "\(name(event.node)) \(parts.joined(separator: ", "))"
  }

  func roles(_ event: RoleAssigned) -> String {
    let list = event.assignments.map { "\(name($0.node)) \($0.role?.name ?? "out")" }
    return list.joined(separator: ", ") + " (\(event.cause.name))"
  }

  /// How the event changed the quorum; nil if it did not.
  var quorumChange: String? {
    let voters = (before.voters.count, after.voters.count)
    let tolerance = (Facts.canLose(before), Facts.canLose(after))
    var parts: [String] = []
    if voters.0 != voters.1 { parts.append("voters \(voters.0) → \(voters.1)") }
    if tolerance.0 != tolerance.1 {
      parts.append("can lose \(tolerance.0) → \(tolerance.1)")
    } else if !parts.isEmpty {
      parts.append("can lose \(tolerance.1)")
    }
    return parts.isEmpty ? nil : parts.joined(separator: ", ")
  }
}

extension RoleAssigned.Cause {
  package var name: String {
    switch self {
    case .joined: "joined"
    case .shortage: "shortage"
    case .surplus: "surplus"
    case .replaced: "replaced"
    case .spread: "spread"
    case .departure: "departure"
    case .maintenance: "maintenance"
    }
  }
}

extension PolicyChanged {
  /// The changed settings: `voters 5, standbys 2`.
  package var summary: String {
    let words = [
      voters.map { "voters \($0)" }, standbys.map { "standbys \($0)" },
      suspectAfter.map { "suspect after \(formattedDuration(.milliseconds($0)))" },
      recoverAfter.map { "recover after \(formattedDuration(.milliseconds($0)))" },
      spread.map { $0 ? "spread over domains" : "no spreading over domains" },
      datastoreLimit.map { "datastore limit \(SizeText.of(mebibytes: $0))" },
    ].compactMap { $0 }
    return words.isEmpty ? "nothing" : words.joined(separator: ", ")
  }
}
