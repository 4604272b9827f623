// Finds the event that set each field of a node's record. Events repeat unchanged fields, so the
// search goes back until the value differs.

import Membership

/// A field of a node's record that events repeat.
enum RecordField: CaseIterable {
  case address, datastoreAddress, apiserverAddress, apiserverReady, extraAddresses, version,
    failureDomain
}

/// The fields of a node's record that an event sets; nil for the others.
private struct RecordUpdate {
  var node: NodeID
  var endpoints: Endpoints?
  var versionField: String?
  var isReady: Bool?
}

extension RecordUpdate {
  fileprivate init?(_ event: Event) {
    switch event {
    case .endpointRefreshed(let refreshed):
      self.init(
        node: refreshed.node, endpoints: refreshed.endpoints, versionField: refreshed.version,
        isReady: refreshed.apiserverReady)
    // The node was a worker, whose API server is not ready yet.
    case .nodePromoted(let promoted):
      self.init(node: promoted.node, endpoints: promoted.endpoints, isReady: false)
    case .nodeDemoted(let demoted):
      self.init(node: demoted.node, endpoints: demoted.endpoints, isReady: false)
    case .nodeLeft(let left): self.init(node: left.node, isReady: false)
    default:
      guard let newcomer = event.newcomer else { return nil }
      self.init(
        node: newcomer.id, endpoints: newcomer.endpoints, versionField: newcomer.versionField,
        isReady: false)
    }
  }

  /// Whether the event sets a field to its current value; nil if it does not set the field.
  fileprivate func agrees(_ field: RecordField, _ now: Member) -> Bool? {
    let current = now.record.endpoints
    return switch field {
    case .address: endpoints.map { $0.cluster == current.cluster }
    case .datastoreAddress: endpoints.map { $0.datastore == current.datastore }
    case .apiserverAddress: endpoints.map { $0.apiserver == current.apiserver }
    case .extraAddresses: endpoints.map { $0.extra == current.extra }
    case .version: versionField.map { NodeVersion(field: $0).text == now.record.version }
    case .failureDomain:
      versionField.map { field in
        var earlier = now.record
        earlier.versionField = field
        return earlier.failureDomain == now.record.failureDomain
      }
    case .apiserverReady:
      // This fact exists only where there is an API server.
      if let endpoints, (endpoints.apiserver == nil) != (current.apiserver == nil) {
        false
      } else {
        isReady.map { $0 == now.apiserverReady }
      }
    }
  }
}

extension EventHistory {
  /// Returns, for each field of the members' records, the event that set its current value.
  func recordOrigins(
    of members: [Member], atOrBefore index: UInt64
  ) throws -> [NodeID: [RecordField: UInt64]] {
    var origins: [NodeID: [RecordField: UInt64]] = [:]
    var pending: [NodeID: (member: Member, fields: Set<RecordField>)] = [:]
    for member in members { pending[member.id] = (member, Set(RecordField.allCases)) }
    // The sieve looks for each node in turn, so it saves time only for few.
    let nodes = members.count == 1 ? members.map(\.id) : nil
    try readBackwards(from: index, types: EventType.changing(.endpoints), nodes: nodes) { events in
      for recorded in events.reversed() {
        guard let update = RecordUpdate(recorded.envelope.event),
          let (member, fields) = pending[update.node]
        else { continue }
        for field in fields {
          switch update.agrees(field, member) {
          case true?: origins[update.node, default: [:]][field] = recorded.index
          case false?: pending[update.node]?.fields.remove(field)
          case nil: break
          }
        }
        if recorded.index == member.joinIndex || pending[update.node]?.fields.isEmpty == true {
          pending[update.node] = nil
        }
      }
      return !pending.isEmpty
    }
    return origins
  }
}
