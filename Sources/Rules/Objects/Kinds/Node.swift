/// A machine as Kubernetes knows it.
package struct Node: APIObject {
  package struct Spec: OmittedIfEmpty, Sendable {
    package var unschedulable: Bool = false
    package var taints: [Taint] = []
    package var podCIDR: String?
    package var podCIDRs: [String] = []

    package init() {}
  }

  package struct Status: OmittedIfEmpty, Sendable {
    package var conditions: [ObjectCondition] = []
    package var addresses: [TypedAddress] = []
    var images: [Image] = []

    package init() {}
  }

  struct Image: Codable, Equatable, Sendable {
    var names: [String]
  }

  package struct TypedAddress: Codable, Equatable, Sendable {
    package var type: String
    package var address: String

    package init(type: String, address: String) {
      self.type = type
      self.address = address
    }
  }

  package static let kind: ObjectKind = .init("Node", resource: "nodes")
  package static var mattersByVersion: Bool { false }

  package var metadata: ObjectMetadata = .init()
  package var spec: Spec = .init()
  package var status: Status = .init()

  package init() {}

  /// Its first IP address.
  package var address: String? { status.addresses.first { $0.type.hasSuffix("IP") }?.address }

  package var isReady: Bool { status.conditions.ready?.status == "True" }

  /// Returns whether its kubelet lists an image of that full name.
  func has(image: String) -> Bool { status.images.contains { $0.names.contains(image) } }

  /// Returns whether it has a taint with that key, value and effect.
  package func has(_ taint: Taint) -> Bool { spec.taints.contains(where: taint.matches) }

  /// Adds a taint, in place of one that differs only in its value.
  package mutating func add(_ taint: Taint) {
    guard !has(taint) else { return }
    spec.taints.removeAll { $0.key == taint.key && $0.effect == taint.effect }
    spec.taints.append(taint)
  }

  /// Removes a taint if it has it.
  package mutating func remove(_ taint: Taint) { spec.taints.removeAll(where: taint.matches) }
}

/// A mark that keeps pods off a Node.
package struct Taint: Codable, Equatable, Sendable {
  package var key: String
  package var value: String
  package var effect: String
  var timeAdded: String?

  package init(key: String, value: String = "", effect: String) {
    self.key = key
    self.value = value
    self.effect = effect
  }

  func matches(_ other: Taint) -> Bool {
    key == other.key && value == other.value && effect == other.effect
  }
}
