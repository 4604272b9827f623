import Basics
import Rules

/// A pod, as far as it tells whether its creator chose its node. Kubernetes lists the fields that a
/// creator has set, and the scheduler's choice is not among them.
struct PodOrigin: APIObject {
  private struct Wire: Decodable {
    struct Metadata: Decodable { var managedFields: [FieldSet]? }
    struct FieldSet: Decodable { var fieldsV1: JSONValue? }

    var metadata: Metadata
  }

  static let kind = Pod.kind

  var metadata = ObjectMetadata()
  var namesItsNode = false

  init() {}

  init(from decoder: any Decoder) throws {
    let fields = try Wire(from: decoder).metadata.managedFields?.compactMap(\.fieldsV1) ?? []
    namesItsNode = fields.contains { $0["f:spec"]["f:nodeName"] != .null }
  }
}
