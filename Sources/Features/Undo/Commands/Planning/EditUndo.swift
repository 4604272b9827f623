package import Basics
import Platform
import Rules
package import UndoFeature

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

  /// Returns an object whose fields belong to those who had them in an earlier version; nil if they
  /// do so already, or nobody applies it. An update gives the fields that it changes to its sender,
  /// and the next server-side apply of Helm or of another tool would conflict with that.
  package static func withManagers(of past: JSONValue, _ present: JSONValue) -> JSONValue? {
    let before = past["metadata"]["managedFields"].elements
    let now = present["metadata"]["managedFields"].elements
    func isOfStatus(_ entry: JSONValue) -> Bool { entry["subresource"].text == "status" }
    let wanted = before.filter { !isOfStatus($0) }
    guard wanted.contains(where: { $0["operation"].text == "Apply" }),
      wanted != now.filter({ !isOfStatus($0) })
    else { return nil }
    var object = present
    object["metadata"]["managedFields"] = .array(wanted + now.filter(isOfStatus))
    return object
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
