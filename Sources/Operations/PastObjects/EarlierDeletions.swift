import Basics
import Membership
package import ObjectArchive

/// What the same author deleted in a namespace just before an object, as `kubectl delete -f` and
/// `helm uninstall` do.
package struct EarlierDeletions: Sendable {
  /// The longest time between two deletions of one command.
  private static let gap = Duration.seconds(3)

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
      if isMarkOfUninstall(change), time <= change.time + Self.gap {
        before = row.position.previous
        time = change.time
        continue
      }
      // An earlier moment would lack what was made or edited since.
      guard [.deleting, .deleted].contains(change.action),
        time <= change.time + Self.gap
      else { break }
      guard [nil, deletion.change.author].contains(change.author) || deletion.change.author == nil
      else { continue }
      if !keys.contains(change.key) { keys.append(change.key) }
      before = row.position.previous
      time = change.time
    }
  }

  /// Helm notes an uninstall in the release's Secret before it deletes anything. A release that
  /// came back with that note could be neither upgraded nor installed.
  private func isMarkOfUninstall(_ change: ObjectChange) -> Bool {
    change.action == .changed && change.key.isSecret && keys.contains(change.key)
      && change.key.parts.name.hasPrefix("sh.helm.release.")
  }

  /// Whether the application would come back without its data, were these left out.
  var hasClaim: Bool { keys.contains(where: \.isClaim) }
}
