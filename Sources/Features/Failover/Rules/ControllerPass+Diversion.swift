// The writes that keep new pods and all traffic off one machine. Its kubelet undoes them when it
// runs again.

import Basics

extension ControllerPass {
  /// The condition comes first, since Kubernetes removes that taint from a Node that is Ready.
  @discardableResult
  mutating func markUnreachable(_ node: Node, because message: String) -> ChangeFailure? {
    guard node.status.conditions.ready?.status != "Unknown" else {
      return update(node, to: "taint the Node \(node.fullName)") { $0.add(.unreachable) }
    }
    let time = situation.wallTime.rfc3339
    return updateStatus(of: node, to: "mark the Node \(node.fullName) as down") {
      $0.status.conditions.setReady(
        "Unknown", reason: "NodeStatusUnknown", message: message, at: time)
    }
  }

  mutating func markUnready(_ pods: [Pod], reason: String) {
    let time = situation.wallTime.rfc3339
    for pod in pods {
      updateStatus(of: pod, to: "mark the pod \(pod.fullName) as not ready") {
        $0.status.conditions.setReady("False", reason: reason, at: time)
      }
    }
  }

  /// Takes a node's endpoints out of service, and returns whether all of them are so already.
  mutating func withdrawEndpoints(on node: String, from slices: ObjectList<EndpointSlice>) -> Bool {
    func leadsThere(_ endpoint: EndpointSlice.Endpoint) -> Bool {
      endpoint.nodeName == node && endpoint.conditions["serving"] != false
    }
    let outdated = slices.filter { $0.endpoints.contains(where: leadsThere) }
    for slice in outdated {
      update(slice, to: "take \(node) out of the EndpointSlice \(slice.fullName)") {
        for place in slice.endpoints.indices where leadsThere(slice.endpoints[place]) {
          $0.endpoints[place].conditions["ready"] = false
          $0.endpoints[place].conditions["serving"] = false
        }
      }
    }
    return outdated.isEmpty
  }
}
