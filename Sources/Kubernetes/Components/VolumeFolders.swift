package import AgentAPI
import Glibc
package import Membership
package import NodeFiles
import Platform

/// The folders of this node's volumes. They outlast its cluster, and the package.
package struct VolumeFolders: Sendable {
  private let directory: DataDirectory
  /// How long a deleted volume stays in the trash.
  private static let keptSeconds: Int64 = 7 * 86_400
  /// The name of a folder while it is being deleted.
  private static let doomedName = "expired"
  /// How long a program may take to go through the trash.
  private static let limit = Duration.seconds(3600)

  package init(_ directory: DataDirectory) { self.directory = directory.canonical }

  /// Has the folders of deleted volumes, each with the time of its deletion in its name.
  package var trash: String { directory.volumes + "/trash" }

  /// Returns the path of the folder afterwards; an empty one if there is none.
  package func perform(_ request: VolumeRequest, at now: Timestamp) throws -> String {
    guard request.name.hasPrefix("pvc-"), (5...64).contains(request.name.utf8.count),
      request.name.dropFirst(4).allSatisfy({ $0.isASCII && $0.isHexDigit || $0 == "-" })
    else { throw Failure("\(quoted(request.name)) is no name of a volume", .usage) }
    let path = "\(directory.volumes)/\(request.name)"
    switch request.action {
    case .make:
      try directory.makeFolder(path)
      try closeToUsers()
      // Any user of the pod may write. Only root passes the folder above.
      guard chmod(path, 0o777) == 0 else { throw Failure.system("open up", path) }
    case .trash where directory.exists(path):
      try directory.makeFolder(trash)
      guard rename(path, "\(trash)/\(request.name).\(now.milliseconds / 1000)") == 0 else {
        throw Failure.system("move to the trash", path)
      }
    case .find where !directory.exists(path):
      // Kubernetes knows the volume again, as after a restore.
      let copies = entries.filter { $0.volume == request.name }
      guard let newest = copies.max(by: { $0.deleted < $1.deleted }) else { break }
      guard rename(newest.path, path) == 0 else {
        throw Failure.system("take out of the trash", newest.path)
      }
    case .trash, .find: break
    }
    return directory.exists(path) ? path : ""
  }

  /// Keeps other users of the machine out. A disk that is mounted there may come with any mode.
  package func closeToUsers() throws {
    guard let mode = FileStatus(directory.volumes, followingLinks: true)?.mode, mode & 0o077 != 0
    else { return }
    guard chmod(directory.volumes, 0o700) == 0 else {
      throw Failure.system("close to other users", directory.volumes)
    }
  }

  // MARK: The trash

  /// What muster has put there. The time is in seconds since 1970.
  private var entries: [(path: String, volume: String, deleted: Int64)] {
    FileSystem.names(in: trash).compactMap { name in
      let parts = name.split(separator: ".")
      guard parts.count == 2, let deleted = Int64(parts[1]) else { return nil }
      return ("\(trash)/\(name)", String(parts[0]), deleted)
    }
  }

  /// Lists the volumes that left the trash early.
  package var record: String { directory.volumes + "/deleted-early.log" }

  /// Deletes what has been in the trash for a week.
  package func emptyTrash(at now: Timestamp) async throws {
    for entry in entries where entry.deleted < now.milliseconds / 1000 - Self.keptSeconds {
      try await delete(entry.path)
    }
  }

  /// Deletes the oldest volume in the trash, and adds it to the `record`.
  /// - Returns: its name; nil if the trash is empty.
  package func deleteOldest(at now: Timestamp) async throws -> String? {
    guard let oldest = entries.min(by: { $0.deleted < $1.deleted }) else { return nil }
    // In this order, since a full disk may have no room for the record before.
    try await delete(oldest.path)
    let line = "\(now.rfc3339) \(escapedForDisplay(oldest.volume))\n"
    try directory.write((try directory.read(record) ?? []) + line.utf8, to: record)
    return oldest.volume
  }

  private func delete(_ path: String) async throws {
    // Under another name, a half deleted folder is never taken for a volume again.
    let doomed = "\(trash)/\(Self.doomedName).0"
    if path != doomed {
      try await remove(doomed)
      guard rename(path, doomed) == 0 else { throw Failure.system("delete", path) }
    }
    try await remove(doomed)
  }

  private func remove(_ path: String) async throws {
    try await ChildProcess.tool(["rm", "-rf", "--one-file-system", path], .init(limit: Self.limit))
  }

  /// The folders in the trash, sorted.
  package var trashContent: [String] { entries.map(\.path).sorted() }

  /// Returns the bytes that the trash takes on its disk.
  package func trashSize() async throws -> Int {
    let command = ["du", "--summarize", "--one-file-system", "--block-size=1", trash]
    let line = try await ChildProcess.tool(command, .init(limit: Self.limit))
    guard let size = Int(line.prefix(while: \.isNumber)) else {
      throw Failure("du gives no size for \(trash)")
    }
    return size
  }
}
