import Basics
import Membership
import Platform
package import UndoFeature

/// What `muster undo` takes back: it follows from the object's changes.
package struct UndoTarget: Sendable {
  package let key: ObjectKey
  /// The moment to which it returns, and the archive's end.
  package private(set) var then: ArchivePosition
  package let now: ArchivePosition
  /// The object at those two moments. `present` is nil if it is deleted.
  package private(set) var past: ObjectChange
  package let present: ObjectChange?
  /// The change that is taken back; nil if a moment was named.
  package private(set) var change: ObjectChange?
  /// The object just after that change, if muster has edited it since. Those edits stay.
  package private(set) var beforeMuster: ObjectChange?
  /// What went with the same command; nil unless the object was deleted.
  package private(set) var together: DeletedTogether?

  /// How many of the object's last changes it looks at.
  private static let searchLimit = 20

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
    query.limit = Self.searchLimit
    let all = try query.run(on: archive).changes
    let changes = Array(all.filter { !$0.change.isEditOfMuster }.dropLast(skipsLast ? 1 : 0))
    self.key = key
    present = try archive.object(key, at: now)
    if let moment {
      then = moment
      if present == nil, changes.last?.change.isDeletion == true {
        let deletion = Self.beginning(ofDeletionIn: changes[...])
        together = try DeletedTogether(with: deletion, in: archive, at: now)
      }
    } else {
      let last = try Self.lastStep(in: changes, of: key, present, archive, option)
      change = last.change
      then = last.position.previous
      if last.change.action == .changed {
        let hasLaterEdit = all.contains { $0.position > last.position && $0.change.isEditOfMuster }
        beforeMuster = hasLaterEdit ? try archive.object(key, at: last.position) : nil
      } else {
        let earlier = try EarlierDeletions(before: last, in: archive)
        if earlier.hasClaim { then = earlier.before }
        together = try DeletedTogether(with: last, in: archive, at: now)
      }
    }
    guard let past = try archive.object(key, at: then) else {
      throw Failure(
        "\(key.arguments) did not exist then. See: muster history \(key.arguments)\(option)",
        .refused)
    }
    self.past = past
  }

  /// Goes back to the moment before an object's last write, unless that would leave out something
  /// that was made or edited since.
  /// - Returns: whether it did.
  package mutating func precedeLastWrite(of other: ObjectKey, in archive: ArchiveReader) throws
    -> Bool
  {
    guard let write = try archive.objects(at: then, where: { $0 == other }).first,
      write.position.incarnation == then.incarnation, write.change.action == .changed,
      archive.catalog.base(for: write.position.previous) != nil,
      let earlier = try archive.object(key, at: write.position.previous)
    else { return false }
    var query = ChangeQuery()
    query.namespace = other.parts.namespace
    query.after = write.position
    let since = try query.run(on: archive).changes.filter { $0.position <= then }.map(\.change)
    let gone = Set(since.filter(\.isDeletion).map(\.key))
    // Helm's hooks leave Jobs and pods.
    guard
      since.allSatisfy({
        gone.contains($0.key) || ["jobs", "pods"].contains($0.key.parts.resource)
      })
    else { return false }
    then = write.position.previous
    past = earlier
    return true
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
    let isDeletion = last.change.isDeletion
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
          + (isNamespace ? wayToContent : wayToRemove(key, present, option)),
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

  /// Helm would go on listing a release whose objects kubectl has deleted.
  private static func wayToRemove(_ key: ObjectKey, _ present: ObjectChange?, _ option: String)
    -> String
  {
    guard let release = present.flatMap({ StoredObject($0.value) })?.helmRelease else {
      return "To remove it: muster kubectl delete \(key.arguments)\(option)"
    }
    let words = [release.name, "-n", release.namespace].map { shellQuotedForDisplay($0) }
    return "To remove it with its whole release: muster helm\(option) uninstall "
      + words.joined(separator: " ")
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

extension ObjectChange {
  /// Such an edit is nobody's mistake, and muster would make it again.
  fileprivate var isEditOfMuster: Bool { action == .changed && author == "muster" }
}
