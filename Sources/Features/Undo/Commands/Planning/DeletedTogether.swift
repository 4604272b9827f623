import Basics
import Membership
package import UndoFeature

/// What the same author deleted just before and after an object, in any namespace or in none, and
/// what is still deleted.
package struct DeletedTogether: Sendable {
  package private(set) var keys: Set<ObjectKey> = []
  /// The moment before all of them.
  package private(set) var before: ArchivePosition

  init(with deletion: ArchivedChange, in archive: ArchiveReader, at now: ArchivePosition) throws {
    before = deletion.position.previous
    var query = ChangeQuery()
    query.since = deletion.change.time - .seconds(120)
    query.until = deletion.change.time + .seconds(120)
    let rows = try query.run(on: archive).changes
    var time = deletion.change.time
    for row in rows.reversed() where row.position < deletion.position {
      // At an earlier moment, that object would be missing or older.
      let isEdit = !row.change.isDeletion && keys.contains(row.change.key)
      guard !isEdit, time <= row.change.time + EarlierDeletions.gap else { break }
      guard row.change.mayBePart(of: deletion.change) else { continue }
      keys.insert(row.change.key)
      before = row.position.previous
      time = row.change.time
    }
    time = deletion.change.time
    for row in rows where row.position > deletion.position {
      guard row.change.time <= time + EarlierDeletions.gap else { break }
      guard row.change.mayBePart(of: deletion.change) else { continue }
      keys.insert(row.change.key)
      time = row.change.time
    }
    guard !keys.isEmpty else { return }
    keys = Set(try archive.objects(at: before, where: keys.contains).map(\.change.key))
    keys.subtract(try archive.objects(at: now, where: keys.contains).map(\.change.key))
  }
}

extension ObjectChange {
  var isDeletion: Bool { [.deleting, .deleted].contains(action) }

  /// Returns whether the command that made a deletion may have made this change.
  func mayBePart(of deletion: ObjectChange) -> Bool {
    isDeletion && (deletion.author == nil || [nil, deletion.author].contains(author))
  }
}
