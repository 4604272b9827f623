// An old Service can be edited to ask for any port, so addresses do not go by age. A condition in
// its status, which only controllers write, says since when it has had its present ports.

import Basics
import Membership

extension Service {
  /// What has become of its request for addresses.
  enum AddressState: String {
    case served = "Served"
    /// No node is fit for it just now, as while its pods restart. It keeps its place.
    case idle = "NoNode"
    /// Another load balancer sets its addresses. This ends once it has none.
    case yielded = "AnotherLoadBalancer"
    case refused
  }

  private static let conditionType = "muster/Address"

  private var condition: ObjectCondition? {
    guard let found = status.conditions.first(where: { $0.type == Self.conditionType }) else {
      return nil
    }
    // Kubernetes removes the addresses with the type LoadBalancer, and leaves the condition.
    return found.reason == AddressState.idle.rawValue || !addresses.isEmpty ? found : nil
  }

  var isYielded: Bool { condition?.reason == AddressState.yielded.rawValue }

  /// Since when it has been served as it is now; nil if it is new, or was edited.
  var tenure: String? { condition?.message == terms ? condition?.lastTransitionTime : nil }

  /// The ports with which the Service was served. Release 0.4.0 gives addresses without a
  /// condition.
  var heldPorts: Set<String> {
    guard let message = condition?.message else { return addresses.isEmpty ? [] : ports }
    return ports.intersection(
      message.utf8.prefix { $0 != UInt8(ascii: ";") }.split(separator: UInt8(ascii: " ")).map {
        String(Substring($0))
      })
  }

  /// The lowest is served first: holders before others, and unchanged ones before edited ones.
  var rank: (Int, String, String) {
    (
      (addresses.isEmpty ? 2 : 0) + (tenure == nil ? 1 : 0), tenure ?? "",
      metadata.creationTimestamp
    )
  }

  /// Writes its addresses and its tenure into its status.
  mutating func record(_ hosts: [Host], _ state: AddressState, at now: Timestamp) {
    var record = ObjectCondition(type: Self.conditionType)
    record.status = state == .served ? "True" : "False"
    record.reason = state.rawValue
    record.message = terms
    record.lastTransitionTime = tenure ?? now.rfc3339
    let isKept = state == .idle ? tenure != nil : state != .refused
    if !isKept || !status.conditions.contains(record) {
      status.conditions.removeAll { $0.type == Self.conditionType }
      if isKept { status.conditions.append(record) }
    }
    if hosts != addresses { status.loadBalancer.ingress = hosts.map { .init(ip: $0.description) } }
  }
}
