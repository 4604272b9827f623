import Basics
import Membership
package import ObjectArchive
import Platform

/// What `muster undo` takes back: it follows from the object's changes.
package struct UndoTarget: Sendable {
  package let key: ObjectKey
  /// The moment to which it returns, and the archive's end.
  package let then: ArchivePosition
  package let now: ArchivePosition
  /// The object at those two moments. `present` is nil if it is deleted.
  package let past: ObjectChange
  package let present: ObjectChange?
  /// The change that is taken back; nil if a moment was named.
  package private(set) var change: ObjectChange?
  /// What was deleted from a namespace just before `then`, and so does not come back.
  package private(set) var leftOut: EarlierDeletions?

  /// - Parameters:
  ///   - moment: nil for the one before the last deletion or edit.
  ///   - option: what commands need to find this node.
  ///   - skipsLast: whether the object's last change is known to be no edit.
  package init(
    _ key: ObjectKey, at moment: ArchivePosition?, of archive: ArchiveReader, option: String = "",
    skipsLast: Bool = false
  ) throws {
    guard let now = archive.catalog.runs.last?.end else {
      throw Failure("the archive is empty", .refused)
    }
    self.now = now
    var query = ChangeQuery()
    query.resource = key.parts.resource
    query.name = key.parts.name
    query.namespace = key.parts.namespace
    query.limit = skipsLast ? 4 : 3
    let changes = Array(try query.run(on: archive).changes.dropLast(skipsLast ? 1 : 0))
    self.key = key
    present = try archive.object(key, at: now)
    if let moment {
      then = moment
    } else {
      let last = try Self.lastStep(in: changes, of: key, present, archive, option)
      change = last.change
      let earlier =
        last.change.action == .changed ? nil : try EarlierDeletions(before: last, in: archive)
      if let earlier, earlier.hasClaim {
        then = earlier.before
      } else {
        then = last.position.previous
        if key.parts.resource == "namespaces", earlier?.keys.isEmpty == false { leftOut = earlier }
      }
    }
    guard let past = try archive.object(key, at: then) else {
      throw Failure(
        "\(key.arguments) did not exist then. See: muster history \(key.arguments)\(option)",
        .refused)
    }
    self.past = past
  }

  /// Returns the last edit of an object that exists, or else the beginning of its deletion.
  private static func lastStep(
    in changes: [ArchivedChange], of key: ObjectKey, _ present: ObjectChange?,
    _ archive: ArchiveReader, _ option: String
  ) throws -> ArchivedChange {
    let name = key.arguments
    let isNamespace = key.parts.resource == "namespaces"
    let wayToContent =
      "To bring back what was deleted from it, find a time before that with `muster history -n "
      + "\(key.parts.name)\(option)`, and add --at TIME"
    guard let last = changes.last else {
      throw Failure(
        "\(name) has not changed in the archive's time. "
          + (isNamespace ? wayToContent : archive.reach), .refused)
    }
    let isDeletion = [.deleting, .deleted].contains(last.change.action)
    if present == nil, !isDeletion {
      throw Failure(
        "\(name) vanished in a gap of the archive. To bring back its last known version: muster "
          + "undo \(name) --at revision:\(last.change.revision)\(option)", .refused)
    }
    if isDeletion { return beginning(ofDeletionIn: changes[...]) }
    if last.change.action == .changed { return last }
    let earlier = changes.dropLast()
    guard earlier.last?.change.action == .deleted else {
      throw Failure(
        "\(name) has not changed since it was made, at \(last.change.time.rfc3339). "
          + (isNamespace ? wayToContent : "To remove it: muster kubectl delete \(name)\(option)"),
        .refused)
    }
    let before = try EarlierDeletions(before: beginning(ofDeletionIn: earlier), in: archive).before
    let command = "muster undo \(name) --at revision:\(before.revision)\(option)"
    let old = try archive.object(key, at: before)?.value
    let uids = [old, present?.value].map { $0.flatMap(StoredObject.init)?.uid }
    // The UID of a Secret is encrypted.
    if !isNamespace, old == present?.value || uids[0] != nil && uids[0] == uids[1] {
      // It has come back, but some of what it owned may be missing.
      return beginning(ofDeletionIn: earlier)
    }
    let others = key.parts.resource == "persistentvolumeclaims" ? " with all that uses it" : ""
    let way =
      isNamespace
      ? "To bring back what it lacks of the earlier one: \(command)"
      : "To get the earlier one, delete this one\(others), and then type: \(command)"
    throw Failure(
      "\(name) was deleted, and exists again since \(last.change.time.rfc3339). undo never "
        + "overwrites that. \(way)", .refused)
  }

  private static func beginning(ofDeletionIn changes: ArraySlice<ArchivedChange>) -> ArchivedChange
  {
    changes.suffix(2).first { $0.change.action == .deleting } ?? changes[changes.endIndex - 1]
  }

  /// Whether an object can matter to the plan.
  package func concerns(_ other: ObjectKey) -> Bool {
    guard !other.isEvent else { return false }
    let own = key.parts
    let namespace = own.resource == "namespaces" ? own.name : own.namespace
    let parts = other.parts
    return namespace.isEmpty || [namespace, ""].contains(parts.namespace)
      || parts.resource == "services"
  }
}
