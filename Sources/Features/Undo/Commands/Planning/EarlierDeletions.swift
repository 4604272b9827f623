import Basics
import Membership
package import UndoFeature

/// What the same author deleted in a namespace just before an object, as `kubectl delete -f` and
/// `helm uninstall` do.
package struct EarlierDeletions: Sendable {
  /// The longest time between two deletions of one command.
  static let gap = Duration.seconds(3)

  package private(set) var keys: [ObjectKey] = []
  /// The moment before all of them.
  package private(set) var before: ArchivePosition

  init(before deletion: ArchivedChange, in archive: ArchiveReader) throws {
    let parts = deletion.change.key.parts
    before = deletion.position.previous
    var query = ChangeQuery()
    query.namespace = parts.resource == "namespaces" ? parts.name : parts.namespace
    query.until = deletion.change.time
    query.since = deletion.change.time - .seconds(120)
    query.limit = 5000
    guard query.namespace != "" else { return }
    var time = deletion.change.time
    for row in try query.run(on: archive).changes.reversed() where row.position < deletion.position
    {
      let change = row.change
      // An earlier moment would lack what was made or edited since.
      guard change.isDeletion, time <= change.time + Self.gap else { break }
      guard change.mayBePart(of: deletion.change) else { continue }
      if !keys.contains(change.key) { keys.append(change.key) }
      before = row.position.previous
      time = change.time
    }
  }

  /// Whether the application would come back without its data, were these left out.
  var hasClaim: Bool { keys.contains(where: \.isClaim) }
}
