/// A condition of a Node, a pod or a Service.
package struct ObjectCondition: Codable, Equatable, Sendable {
  package var type: String
  /// `True`, `False` or `Unknown`.
  package var status: String = ""
  package var reason: String?
  package var message: String?
  package var lastTransitionTime: String?
  var lastHeartbeatTime: String?
  var lastProbeTime: String?
  var observedGeneration: Int?

  package init(type: String, status: String = "", message: String? = nil) {
    self.type = type
    self.status = status
    self.message = message
  }
}

extension [ObjectCondition] {
  /// The condition Ready.
  package var ready: ObjectCondition? { first { $0.type == "Ready" } }

  /// Sets the condition Ready, and keeps the others.
  /// - Parameter time: as RFC 3339 writes it.
  package mutating func setReady(
    _ status: String, reason: String, message: String? = nil, at time: String
  ) {
    if ready == nil { append(ObjectCondition(type: "Ready")) }
    for place in indices where self[place].type == "Ready" {
      self[place].status = status
      self[place].reason = reason
      self[place].message = message
      self[place].lastTransitionTime = time
    }
  }
}
