/// An object of Kubernetes, with the fields that muster reads or writes.
///
/// An update sends only the fields that differ, so a type may leave fields out. But an update
/// replaces an array as a whole: the elements of an array that muster changes need all fields.
package protocol APIObject: OmittedIfEmpty, Sendable {
  /// Where the API has such objects.
  static var kind: ObjectKind { get }
  /// Its name, version, labels and annotations.
  var metadata: ObjectMetadata { get set }
  /// Whether a change of a field that the type leaves out may matter, as for a Secret's content.
  static var mattersByVersion: Bool { get }
}

extension APIObject {
  package static var mattersByVersion: Bool { true }

  /// Returns whether a controller may decide otherwise than with an earlier version.
  package func isNews(after earlier: Self?) -> Bool {
    guard var earlier, !Self.mattersByVersion else { return true }
    earlier.metadata.resourceVersion = metadata.resourceVersion
    return earlier != self
  }

  /// Creates an object that has only a name.
  package init(named name: String, in namespace: String = "") {
    self.init()
    metadata.name = name
    metadata.namespace = namespace
  }

  /// Returns a new object with the label that marks it as muster's.
  package static func managed(_ name: String, in namespace: String = "") -> Self {
    var object = Self(named: name, in: namespace)
    object.metadata.labels = ObjectMetadata.managedLabel
    return object
  }

  /// Returns such an object, which `allManaged(for:)` finds.
  package static func managed(_ name: String, in namespace: String, for purpose: String) -> Self {
    var object = managed(name, in: namespace)
    object.metadata.labels[ObjectMetadata.purposeLabel] = purpose
    return object
  }

  /// The name with its namespace, like `default/web`; just the name if it has no namespace.
  package var fullName: String {
    metadata.namespace.isEmpty ? metadata.name : "\(metadata.namespace)/\(metadata.name)"
  }
}

/// A kind of objects, as `kubectl api-resources` lists it.
package struct ObjectKind: Hashable, Sendable {
  /// Like `StorageClass`.
  package let name: String
  /// Like `storageclasses`.
  package let resource: String
  /// Like `storage.k8s.io/v1`.
  package let apiVersion: String
  /// Whether lists and watches leave out all other fields, which are large or secret.
  package let hasOnlyMetadata: Bool

  init(_ name: String, resource: String, apiVersion: String = "v1", onlyMetadata: Bool = false) {
    hasOnlyMetadata = onlyMetadata
    self.name = name
    self.resource = resource
    self.apiVersion = apiVersion
  }
}

/// What every object has.
package struct ObjectMetadata: OmittedIfEmpty, Sendable {
  package struct Owner: Codable, Equatable, Sendable {
    var kind: String

    package init(kind: String) { self.kind = kind }
  }

  static let managedLabel = ["app.kubernetes.io/managed-by": "muster"]
  static let purposeLabel = "muster/purpose"

  package var name: String = ""
  package var namespace: String = ""
  package var uid: String = ""
  package var resourceVersion: String = ""
  package var creationTimestamp: String = ""
  package var deletionTimestamp: String?
  package var deletionGracePeriodSeconds: Int?
  package var labels: [String: String] = [:]
  package var annotations: [String: String] = [:]
  package var ownerReferences: [Owner] = []
  package var finalizers: [String] = []

  package init() {}

  /// Returns whether muster made the object for a purpose.
  package func isManaged(for purpose: String) -> Bool {
    isManaged && labels[Self.purposeLabel] == purpose
  }

  /// Whether muster made the object.
  package var isManaged: Bool { Self.managedLabel.allSatisfy { labels[$0.key] == $0.value } }

  /// Whether it was deleted, and waits for its grace period or a finalizer.
  package var isEnding: Bool { deletionTimestamp != nil }

  /// Returns whether an owner has that kind, like `StatefulSet`.
  package func isOwned(by kind: String) -> Bool { ownerReferences.contains { $0.kind == kind } }
}

/// Names another object.
package struct ObjectReference: OmittedIfEmpty, Sendable {
  package var apiVersion: String = ""
  package var kind: String = ""
  package var namespace: String = ""
  package var name: String = ""
  package var uid: String = ""

  package init() {}

  package init<Object: APIObject>(to object: Object) {
    apiVersion = Object.kind.apiVersion
    kind = Object.kind.name
    namespace = object.metadata.namespace
    name = object.metadata.name
    uid = object.metadata.uid
  }
}
