// Explains the cluster's settings: which event last changed the value of each. An event that sets a
// value again is not cited.

import Basics
import Membership

extension Why {
  static func policy(_ history: EventHistory, _ state: Cluster) throws -> Why {
    let origins = try history.policyOrigins(state)
    var verdict: [String] = []
    var citations: [Citation] = []
    for fact in Facts.settings(state.policy) {
      let words = "\(fact.path.dropFirst("policy.".count)) is \(fact.value)"
      guard let index = origins[fact.path] else {
        verdict.append(words + ", as in a new cluster")
        continue
      }
      let envelope = try history.event(at: index).envelope
      verdict.append(
        words + " since index \(index) (\(envelope.time.rfc3339)) by \(envelope.actor)")
      citations.append((index, words + " from here on"))
    }
    if citations.isEmpty {
      citations.append((1, "the settings of a new cluster hold from here on"))
    }
    return try Why(history, verdict: verdict, citing: citations, depth: 0)
  }
}

extension EventHistory {
  /// Returns, by path, the event that last changed each setting. Settings that never changed are
  /// missing.
  func policyOrigins(_ state: Cluster) throws -> [String: UInt64] {
    // Values before the first event held here are unknown.
    guard state.policyIndex > 1, first == 1 else { return [:] }
    var changes: [(index: UInt64, change: PolicyChanged)] = []
    try readBackwards(from: state.policyIndex, types: [.policyChanged]) { events in
      for recorded in events.reversed() {
        guard case .policyChanged(let change) = recorded.envelope.event else { continue }
        changes.append((recorded.index, change))
      }
      return true
    }
    var origins: [String: UInt64] = [:]
    var policy = Policy()
    for (index, change) in changes.reversed() {
      let next = policy.changed(by: change)
      for (before, after) in zip(Facts.settings(policy), Facts.settings(next))
      where before != after {
        origins[after.path] = index
      }
      policy = next
    }
    return origins
  }
}
