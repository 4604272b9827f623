// Copies a running datastore into muster's, and checks that it does not change during the copy.

import Basics
import Datastore
import Membership
package import NodeKit
import Platform

/// What was copied.
package struct DatastoreMigration: Sendable {
  package let export: DatastoreExport
  /// The revision of the new datastore.
  package let revision: UInt64

  /// Copies `source` into `target`.
  /// - Parameters:
  ///   - directory: Where to keep the copy until it is loaded.
  ///   - limit: The bytes that `target` takes.
  ///   - inspect: Called with the copy, before anything is loaded.
  ///   - progress: Called with the number of records that were loaded, and of all.
  package static func run(
    from source: RemoteDatastore, to target: RemoteDatastore, keepingIn directory: DataDirectory,
    limit: Int, replacesKeys: Bool, inspect: (ExportedFile) async throws -> Void = { _ in },
    progress: @escaping (Int, Int) -> Void
  ) async throws -> DatastoreMigration {
    let file = try ReadableFile(unnamedIn: directory)
    let export = try await DatastoreExport.write(source) { try file.append($0) }
    if let excess = SizeExcess(size: export.countedSize, limit: limit) { throw excess.failure }
    if let address = export.apiServer {
      throw Failure(
        "the API server \(address) still uses \(source.name), or ended less than 15 s ago. Stop "
          + "all its API servers, then run the same command again. Nothing was changed here",
        .dangerous)
    }
    try file.rewind()
    let exported = try ExportedFile(checking: file)
    try await inspect(exported)
    var check = SourceCheck(source: source, export: export, checked: export.revision)
    try await check.requireNoChange("Nothing was changed here.")
    let loading = DatastoreImport(exported, into: target, replacesKeys: replacesKeys) {
      progress($0, export.content.records)
    }
    let revision = try await loading.run {
      try await check.requireNoChange(
        "Until a copy is complete, muster's datastore refuses clients.")
    }
    try await check.requireNoChange("The copy lacks these changes, so add --force.")
    return DatastoreMigration(export: export, revision: revision)
  }
}

/// Finds out whether a datastore was written to after it was exported.
private struct SourceCheck {
  let source: RemoteDatastore
  let export: DatastoreExport
  /// The newest revision up to which nothing changed that counts.
  var checked: Revision

  /// - Parameter consequence: What the operator must know for the next attempt.
  /// - Throws: `Failure` with exit code 3 if something changed. The ends of leases do not count,
  ///   because they go on while no API server runs.
  mutating func requireNoChange(_ consequence: String) async throws {
    let newest = try await source.revision()
    guard newest != checked else { return }
    var changed: Key?
    var lasting = 0
    try await source.forEachPage(at: newest) { records in
      for record in records {
        if record.fields.lease == 0 { lasting += 1 }
        if record.id.revision > export.revision { changed = changed ?? record.key }
      }
    }
    guard changed != nil || lasting != export.content.lasting else {
      checked = newest
      return
    }
    let example = changed.map { " (\(quoted(String(decoding: $0, as: UTF8.self))))" } ?? ""
    throw Failure(
      "\(source.name) changed while it was copied\(example): something still writes to it. Stop "
        + "all its API servers, then run the same command again. \(consequence)", .dangerous)
  }
}
