package import Basics
package import Datastore
import Membership

/// One change of one object, or an object's value in a base.
package struct ObjectChange: Equatable, Sendable {
  /// What happened. The order is part of the files' format.
  package enum Action: String, CaseIterable, Codable, Sendable {
    case created, changed
    /// Only what controllers report has changed.
    case status
    /// The deletion began. Finalizers or a grace period keep the object for a while.
    case deleting
    case deleted
  }

  /// Completes "its value is ...".
  package static let reasonsToWithhold: String =
    "forgotten, stored without encryption, or beyond its share of the archive"

  package var key: ObjectKey
  package var revision: Revision
  package var action: Action
  package var time: Timestamp = .init(milliseconds: 0)
  /// False if no node noted the time, as just before a power cut. It was then `time` or later.
  package var isTimeExact: Bool = true
  /// Nil if that is not certain.
  package var author: String?
  /// Whether Kubernetes derives the object from others.
  package var isDerived: Bool = false
  /// Whether the archive lacks the value on purpose.
  package var isWithheld: Bool = false
  /// Empty for a deletion, and until it is loaded.
  package var value: ArraySlice<UInt8> = []

  package init(_ action: Action, of key: ObjectKey, at revision: Revision) {
    self.action = action
    self.key = key
    self.revision = revision
  }

  /// Whether people look for it without asking for its kind.
  package var isNotable: Bool { action != .status && !isDerived }

  mutating func withhold() {
    isWithheld = action != .deleted
    value = []
  }

  /// Takes a value. A Secret that is stored plain is left out.
  mutating func keep(_ stored: ArraySlice<UInt8>) {
    value = stored
    if key.isTooLong || key.isSecret && StoredObject.encryption(of: stored) == nil { withhold() }
  }
}

extension ObjectChange {
  private static let derivedResources: Set = [
    "events", "endpoints", "endpointslices", "ipaddresses",
  ]
  /// The kinds whose generation does not follow their spec.
  private static let judgedBySpec: Set = [
    "services", "nodes", "namespaces", "pods", "persistentvolumes", "persistentvolumeclaims",
    "horizontalpodautoscalers", "resourcequotas", "certificatesigningrequests", "volumeattachments",
  ]
  /// Kubernetes writes those that begin with one of these while it finds a volume for a claim.
  private static let bindingAnnotations = [
    "pv.kubernetes.io/", "volume.kubernetes.io/", "volume.beta.kubernetes.io/",
  ]
  /// A controller writes it after each edit.
  package static let rolloutAnnotation: String = "deployment.kubernetes.io/revision"

  /// Describes a record of the datastore.
  /// - Parameter previous: the value that it replaces.
  init(_ record: Record, of key: ObjectKey, after previous: ArraySlice<UInt8>?) {
    let resource = key.parts.resource
    let old = previous.flatMap(StoredObject.init)
    let new = StoredObject(record.value)
    var action = record.isDeletion ? Action.deleted : .changed
    if record.fields.version == 1 {
      action = .created
    } else if let old, let new {
      action = Self.action(from: old, to: new, of: resource)
    }
    self.init(action, of: key, at: record.id.revision)
    isDerived = Self.derivedResources.contains(resource) || (new ?? old)?.hasController == true
    keep(record.value)
  }

  private static func action(from old: StoredObject, to new: StoredObject, of resource: String)
    -> Action
  {
    if new.isEnding { return old.isEnding ? .status : .deleting }
    let isClaim = resource == "persistentvolumeclaims"
    if isClaim, old.volumeName.isEmpty, !new.volumeName.isEmpty { return .status }
    func annotations(_ object: StoredObject) -> [String: String] {
      (object.metadata.annotations ?? [:]).filter { name, _ in
        name != rolloutAnnotation
          && !(isClaim && bindingAnnotations.contains(where: name.hasPrefix))
      }
    }
    guard old.metadata.labels == new.metadata.labels, annotations(old) == annotations(new) else {
      return .changed
    }
    if judgedBySpec.contains(resource) {
      return old.message[2].bytes == new.message[2].bytes ? .status : .changed
    }
    let generation = new.metadata.generation
    return generation != nil && generation == old.metadata.generation ? .status : .changed
  }
}

/// The changes of some revisions, as a datastore has them. They lack times and authors.
package struct ChangeBatch: Sendable {
  /// A batch ends with the revision that reaches one of these.
  private static let limit = (count: 2000, bytes: Block.usualSize)

  package var changes: [ObjectChange] = []
  /// The last revision that was looked at.
  package private(set) var through: Revision

  /// Reads the revisions after one, which must not be compacted.
  package init(of store: Store, after: Revision, upTo last: Revision) throws {
    var records: [(ObjectKey, Record)] = []
    var bytes = 0
    var through = max(after, last)
    try store.forEachRecord(from: RecordID(after + 1)) { fields, key, value in
      let revision = fields.id.revision
      guard revision <= last else { return false }
      if records.count >= Self.limit.count || bytes >= Self.limit.bytes,
        revision != records.last?.1.id.revision
      {
        through = revision - 1
        return false
      }
      guard let name = ObjectKey(archiving: key.array) else { return true }
      records.append((name, Record(fields: fields, key: [], value: value.array[...])))
      bytes += value.count
      return true
    }
    self.through = through
    changes = try records.map { key, record in
      ObjectChange(record, of: key, after: try store.previous(of: record.fields)?.value)
    }
  }
}
