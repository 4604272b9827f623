// Lists and empties the trash.

package import Basics
import Glibc
import Membership
import NodeKit
import Platform

extension VolumeDirectories {
  /// A directory that muster has put into the trash.
  package struct TrashEntry: Equatable, Sendable {
    package let path: String
    package let volume: String
    package let deleted: Timestamp
    let reason: Removal
  }

  /// The place of a directory while it is being deleted. There, it is never taken for a volume
  /// again.
  private var doomed: String { trash + "/expired.0" }

  /// Lists the volumes that left the trash early.
  package var record: String { dataDirectory.volumes + "/deleted-early.log" }

  /// Returns the directories in the trash, sorted by name.
  package func trashEntries() async throws -> [TrashEntry] {
    try await LocalMachine.read(trash) { _ in try readTrash() }
  }

  func readTrash() throws -> [TrashEntry] {
    try PathReader.names(in: trash).compactMap { name in
      let parts = name.split(separator: ".").map(String.init)
      guard (2...3).contains(parts.count), let deleted = Int64(parts[1]),
        let reason = parts.count == 2 ? .deleted : Removal(rawValue: parts[2])
      else { return nil }
      return TrashEntry(
        path: "\(trash)/\(name)", volume: parts[0], deleted: Timestamp(seconds: deleted),
        reason: reason)
    }
  }

  /// Returns whether the deletion of an entry has begun already.
  package func isHalfDeleted(_ entry: TrashEntry) -> Bool { entry.path == doomed }

  /// Deletes an entry for good.
  package func delete(_ entry: TrashEntry) async throws {
    if !isHalfDeleted(entry) {
      try await remove(doomed)
      try await LocalMachine.change(entry.path) { path in
        guard rename(path, doomed) == 0 else { throw Failure.system("delete", path) }
      }
    }
    try await remove(doomed)
  }

  /// Adds a volume to the `record`.
  package func recordEarlyDeletion(of volume: String, at now: Timestamp) async throws {
    let line = "\(now.rfc3339) \(escapedForDisplay(volume))\n"
    try await LocalMachine.change(record) { path in
      try dataDirectory.write((try dataDirectory.read(path) ?? []) + line.utf8, to: path)
    }
  }

  /// Returns what the trash takes of its disk.
  package func trashSize() async throws -> DiskAmount {
    let bytes = try await sizes(of: [trash], within: Self.limit)
    let inodes = try await sizes(of: [trash], inInodes: true, within: Self.limit)
    return DiskAmount(bytes: bytes.values.reduce(0, +), inodes: inodes.values.reduce(0, +))
  }
}
