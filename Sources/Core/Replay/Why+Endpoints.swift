// Explains which API servers workers are told about: since which event each is listed, or is not.

import Membership
import Projections

extension Why {
  static func endpoints(_ history: EventHistory, _ state: Cluster) throws -> Why {
    let serving = Set(state.servingAPIServers.map(\.id))
    let since = try history.listingOrigins(state)
    var verdict: [String] = []
    var citations: [Citation] = [(state.endpointIndex, "the last change of what workers are told")]
    for member in state.controlPlane {
      guard let address = member.record.endpoints.apiserver else {
        verdict.append("\(member.name) has no api server")
        continue
      }
      let isListed = serving.contains(member.id)
      let words = "\(member.name) is \(isListed ? "" : "not ")listed from here on"
      citations.append((since[member.id], words))
      if isListed {
        let alone = member.isSuspected || !member.apiserverReady
        verdict.append(
          "\(address) (\(member.name)) is listed"
            + (alone ? " although it is not fit: no other is" : ""))
        citations.append((member.endpointIndex, "\(member.name) told where it serves"))
      } else if !state.apiServers.contains(where: { $0.id == member.id }) {
        verdict.append(
          "\(address) (\(member.name)) is not listed: it is muster's own, which is for reading, "
            + "and there are Kubernetes API servers")
      } else if member.isSuspected {
        verdict.append("\(address) (\(member.name)) is not listed: it is suspected")
        let found = try history.lastSuspicion(of: member.id, before: state.lastIndex + 1)
        citations.append((found, "put \(member.name) under suspicion"))
      } else {
        verdict.append("\(address) (\(member.name)) is not listed: its api server is not ready")
        citations.append((member.endpointIndex, "\(member.name) told that it does not serve"))
      }
    }
    citations += gone(since, state)
    return try Why(history, verdict: verdict, citing: citations, depth: 1)
  }

  /// Returns the newest nodes that were listed and have left the control plane.
  private static func gone(_ since: [NodeID: UInt64], _ state: Cluster) -> [Citation] {
    let here = Set(state.controlPlane.map(\.id))
    // The nodes of a previous cluster are covered by one sentence.
    let importIndex = state.departed.last { $0.how == .clusterSuperseded }?.index ?? 0
    let gone = since.filter { !here.contains($0.key) && $0.value >= importIndex }.sorted {
      ($0.value, $0.key) > ($1.value, $1.key)
    }
    return gone.prefix(departedLimit).flatMap { id, index -> [Citation] in
      let tombstone = state.departed(id)
      if tombstone?.how == .clusterSuperseded, tombstone?.index == index {
        return [(index, "nobody of the cluster before is listed from here on")]
      }
      let name = state.name(of: id)
      let isReused = state.node(named: name).map { $0.id != id } ?? false
      let label = isReused ? "\(name) (\(id))" : name
      let listing: (UInt64?, String) = (index, "\(label) is not listed from here on")
      guard let tombstone, tombstone.index != index else { return [listing] }
      return [listing, (tombstone.index, "\(label) is no member from here on")]
    }
  }

  /// The number of departed nodes reported, and how many events ago they may have left.
  fileprivate static let departedLimit: Int = 3
  fileprivate static let departedHorizon: UInt64 = 20_000
}

extension EventHistory {
  /// Returns, for each control-plane node, the event since which its API server is listed or not,
  /// if it ever was. Departed nodes that were listed recently are included.
  fileprivate func listingOrigins(_ state: Cluster) throws -> [NodeID: UInt64] {
    let here = Set(state.controlPlane.map(\.id))
    let gone = min(Why.departedLimit, state.departed.count)
    return try lastChanges(
      atOrBefore: state.lastIndex,
      types: EventType.changing(.endpoints), of: { $0.servingAPIServers.map(\.id) },
      where: { before, after in
        before == after ? [] : Array(Set(before).symmetricDifference(after))
      },
      until: { found, index in
        here.allSatisfy { found[$0] != nil }
          && (found.count >= here.count + gone || index + Why.departedHorizon < state.lastIndex)
      }
    ).mapValues(\.index)
  }

  /// Returns the event that last changed the API servers that workers are told about.
  func lastChange(ofListing state: Cluster) throws -> UInt64? {
    try lastChanges(
      atOrBefore: state.endpointIndex, types: EventType.changing(.endpoints),
      of: { EndpointList($0).apiservers }, where: { $0 == $1 ? [] : [0] },
      until: { found, _ in !found.isEmpty }
    )[0]?.index ?? state.endpointIndex
  }
}
