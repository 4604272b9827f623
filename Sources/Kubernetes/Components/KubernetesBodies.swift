// The objects and patches that muster sends to an API server.

/// The metadata of a new object, or the part of it that a patch changes.
struct ObjectHead: Encodable {
  var name: String?
  var resourceVersion: String?
  /// In a patch, nil removes a label or an annotation.
  var labels: [String: String?]?
  var annotations: [String: String?]?

  static func managed(_ name: String) -> ObjectHead {
    ObjectHead(name: name, labels: ["app.kubernetes.io/managed-by": "muster"])
  }
}

struct ClusterRole: Encodable {
  struct Rule: Encodable {
    var apiGroups = [""]
    var resources: [String]
    var verbs: [String]
    var resourceNames: [String]?
  }
  var metadata: ObjectHead
  var rules: [Rule]
}

struct ClusterRoleBinding: Encodable {
  struct Reference: Encodable {
    var apiGroup = "rbac.authorization.k8s.io"
    var kind: String
    var name: String
  }
  var metadata: ObjectHead
  var roleRef: Reference
  var subjects: [Reference]
}

/// A merge patch for a Node.
struct NodePatch: Encodable {
  struct Taint: Codable, Equatable {
    var key: String
    var value: String?
    var effect: String
    var timeAdded: String?

    static let leaving = Taint(key: NodeAccess.leavingTaint, effect: "NoExecute")
  }
  struct Spec: Codable {
    var unschedulable: Bool?
    var taints: [Taint]?
    var podCIDR: String?
    var podCIDRs: [String]?
  }
  struct Status: Encodable {
    struct Address: Encodable { var type, address: String }
    var addresses: [Address]
  }
  var metadata: ObjectHead?
  var spec: Spec?
  var status: Status?
}

struct Eviction: Encodable {
  var apiVersion = "policy/v1"
  var kind = "Eviction"
  var metadata: ObjectHead
}

/// A step of a JSON patch (RFC 6902).
struct PatchStep: Encodable {
  var op, path: String
  var value: String?
  /// In place of `value`.
  var flag: Bool?

  func encode(to encoder: any Encoder) throws {
    enum Key: CodingKey { case op, path, value }
    var object = encoder.container(keyedBy: Key.self)
    try object.encode(op, forKey: .op)
    try object.encode(path, forKey: .path)
    try object.encodeIfPresent(value, forKey: .value)
    try object.encodeIfPresent(flag, forKey: .value)
  }
}

/// An object as text. With PATCH, the server applies it.
struct YAMLBody: Encodable {
  var text: String
}
