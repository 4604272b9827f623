import KubernetesObjects
package import ObjectArchive
package import PlainText
import Platform

/// Takes an object back to an earlier version, by an ordinary update.
package struct EditUndo: Sendable {
  /// The object as it is to be. It names the version that it replaces.
  package let object: JSONValue
  package let changes: [FieldChange]

  /// Returns the path at which an API server has an object, in the version of `past`.
  package static func path(of key: ObjectKey, like past: JSONValue) -> String {
    let version = past["apiVersion"].text
    let parts = key.parts
    let scope = parts.namespace.isEmpty ? [] : ["namespaces", parts.namespace]
    let names = scope + [String(parts.resource.prefix { $0 != "." }), parts.name]
    return (version.contains("/") ? "/apis/" : "/api/") + version
      + names.map { "/" + percentEncoded($0) }.joined()
  }

  /// The status, and the metadata except labels and annotations, stay as they are.
  package init(from present: JSONValue, to past: JSONValue) {
    var metadata = present["metadata"].fields
    for name in ["labels", "annotations"] { metadata[name] = past["metadata"].fields[name] }
    let rollout = ObjectChange.rolloutAnnotation
    if let number = present["metadata"]["annotations"].fields[rollout] {
      metadata["annotations", default: [:]][rollout] = number
    }
    var fields = past.fields
    fields["metadata"] = JSONValue(fields: metadata)
    fields["status"] = present.fields["status"]
    object = JSONValue(fields: fields)
    changes = FieldChange.between(present, object)
  }
}
