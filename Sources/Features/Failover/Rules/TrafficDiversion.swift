// Kubernetes computes endpoints from pods, so the pods are marked. The EndpointSlices are edited,
// too, since their controller may have run on that machine. If the leader changes before it has
// taken a mark back, the pod's kubelet does that within ten seconds.

import Basics
import Membership

/// Steers the traffic of Services away from machines that are missing, and back again.
struct TrafficDiversion: Sendable {
  private static let reasons = (away: "NodeMissing", back: "NodeReturned")
  private static let lookInterval = Duration.milliseconds(250)
  /// How long a write may still arrive after a machine has returned.
  private static let aftermath = Duration.seconds(10)

  /// The machines whose pods may have the mark, and until when.
  private var watched: [NodeID: Instant] = [:]

  mutating func plan(_ pass: inout ControllerPass) {
    guard pass.situation.isLeading, pass.cluster.setup.failsOver else {
      watched = [:]
      return
    }
    // To list them takes seconds in a large cluster, in which requests would fail.
    if pass.cluster.activeCount > 1 { pass.prefetch(EndpointSlice.allOfPods) }
    let outages = pass.cluster.setup.failover.outages
    let missing = pass.situation.signs.missing.all(at: pass.now)
    for id in missing { watched[id] = pass.now + Self.aftermath }
    // `OutageHandler` takes over once a machine is down.
    watched = watched.filter { $1 > pass.now && outages[$0] == nil }
    guard !watched.isEmpty else { return }
    pass.wake(at: pass.now + Self.lookInterval)

    let members = watched.keys.sorted().compactMap(pass.cluster.node)
    let lists = members.compactMap { pass.listIfKnown(Pod.on(node: $0.name)) }
    guard let slices = pass.listIfKnown(EndpointSlice.allOfPods) else { return }
    let lost = Set(missing.union(outages.keys).map(pass.cluster.name))
    let spared = Self.dispensablePods(in: slices, on: lost)
    // For each pod whose readiness is muster's doing: whether it is to get traffic.
    var serves: [String: Bool] = [:]
    for pod in lists.joined() {
      let reason = pod.status.conditions.ready?.reason
      let isMarked = reason == Self.reasons.away || reason == Self.reasons.back
      guard isMarked || pod.isReady && spared.contains(pod.fullName) else { continue }
      let isReady = !spared.contains(pod.fullName)
      if !isReady || !pod.metadata.isEnding { serves[pod.fullName] = isReady }
      if isReady != pod.isReady { mark(pod, isReady: isReady, &pass) }
    }
    let nodes = Set(members.map(\.name))
    for slice in slices where slice.hasEndpoint(on: nodes) { update(slice, serves, &pass) }
  }

  /// Returns the pods on lost machines that every one of their Services can do without.
  private static func dispensablePods(in slices: ObjectList<EndpointSlice>, on lost: Set<String>)
    -> Set<String>
  {
    func isLost(_ endpoint: EndpointSlice.Endpoint) -> Bool {
      endpoint.nodeName.map(lost.contains) ?? false
    }
    let hit = slices.unsorted.filter { $0.hasEndpoint(on: lost) }
    let services = Set(hit.map(\.service))
    let serving = slices.unsorted.filter { slice in
      services.contains(slice.service) && slice.endpoints.contains { $0.isReady && !isLost($0) }
    }
    let served = Set(serving.map(\.destination))
    var spared = Set<String>()
    var needed = Set<String>()
    for slice in hit {
      for endpoint in slice.endpoints where isLost(endpoint) {
        guard let pod = slice.pod(of: endpoint) else { continue }
        // A name of its own in DNS has no other endpoint.
        if served.contains(slice.destination), endpoint.hostname == nil {
          spared.insert(pod)
        } else {
          needed.insert(pod)
        }
      }
    }
    return spared.subtracting(needed)
  }

  private func mark(_ pod: Pod, isReady: Bool, _ pass: inout ControllerPass) {
    let time = pass.situation.wallTime.rfc3339
    let action = "steer traffic \(isReady ? "back to" : "away from") the pod \(pod.fullName)"
    pass.updateStatus(of: pod, to: action) {
      $0.status.conditions.setReady(
        isReady ? "True" : "False", reason: isReady ? Self.reasons.back : Self.reasons.away,
        at: time)
    }
  }

  private func update(
    _ slice: EndpointSlice, _ serves: [String: Bool], _ pass: inout ControllerPass
  ) {
    var edited = slice
    for (place, endpoint) in slice.endpoints.enumerated() {
      guard let isReady = slice.pod(of: endpoint).flatMap({ serves[$0] }),
        isReady != (endpoint.conditions["serving"] ?? true)
      else { continue }
      edited.endpoints[place].conditions["ready"] = isReady
      edited.endpoints[place].conditions["serving"] = isReady
    }
    pass.update(slice, to: "steer the traffic of the EndpointSlice \(slice.fullName)") {
      $0 = edited
    }
  }
}

extension EndpointSlice {
  /// Returns the full name of an endpoint's pod. A slice speaks only for its own namespace.
  fileprivate func pod(of endpoint: Endpoint) -> String? {
    guard endpoint.targetRef["namespace"] == metadata.namespace else { return nil }
    return endpoint.targetRef["name"].map { "\(metadata.namespace)/\($0)" }
  }

  fileprivate func hasEndpoint(on nodes: Set<String>) -> Bool {
    endpoints.contains { $0.nodeName.map(nodes.contains) ?? false }
  }

  fileprivate var service: String { metadata.labels[Self.serviceLabel] ?? fullName }

  /// Slices that agree in this can stand in for each other.
  fileprivate var destination: [String] {
    [metadata.namespace, service, addressType] + ports.map(\.name).sorted()
  }
}

extension EndpointSlice.Endpoint {
  fileprivate var isReady: Bool { conditions["ready"] != false && conditions["serving"] != false }
}
