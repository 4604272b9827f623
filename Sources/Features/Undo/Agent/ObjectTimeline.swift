package import Basics
import Membership
package import NodeKit
import Replay

extension ArchiveReader {
  /// Opens the archive of a node's cluster; nil if it has none.
  /// - Parameter files: those that it should have; nil for those that are there.
  package static func of(_ directory: DataDirectory, files: [Segment]? = nil) throws
    -> ArchiveReader?
  {
    guard let cluster = try NodeFile.load(directory)?.cluster else { return nil }
    let path = "\(directory.objectHistory)/\(cluster)"
    if let files { return ArchiveReader(directory: path, Catalog(files)) }
    return directory.exists(path) ? try ArchiveReader(directory: path) : nil
  }

  /// Returns the newest changes for the history page, without values and without Secrets.
  /// - Parameter known: the position up to which the page has them.
  package func timeline(after known: ArchivePosition? = nil) throws -> JSONValue {
    var query = ChangeQuery()
    query.after = known
    query.hidesSecrets = true
    query.limit = 1000
    let found = try query.run(on: self)
    let changes = found.changes.map(\.change).map { change -> JSONValue in
      .object([
        ("t", .number(change.time.milliseconds)), ("a", .string(change.author ?? "unknown")),
        ("c", .string(change.action.rawValue)), ("o", .string(change.key.arguments)),
      ])
    }
    let gaps = found.gaps.map {
      JSONValue.array([.number($0.from.milliseconds), .number($0.until.milliseconds)])
    }
    return .object([
      ("changes", .array(changes)), ("gaps", .array(gaps)), ("whole", .bool(known == nil)),
      ("cut", .bool(found.isCut)),
    ])
  }
}
