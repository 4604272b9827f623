package import AgentAPI
import CLinux
import Components
import Glibc
package import Membership
package import NodeFiles
import Platform

/// The folders of this node's volumes. They outlast its cluster, and the package.
package struct VolumeFolders: Sendable {
  let directory: DataDirectory
  /// How long a deleted volume stays in the trash.
  private static let keptSeconds: Int64 = 7 * 86_400
  /// The name of a folder while it is being deleted.
  private static let doomedName = "expired"
  /// How long a program may take to go through the trash.
  static let limit = Duration.seconds(3600)

  package init(_ directory: DataDirectory) { self.directory = directory.canonical }

  /// Has the folders of deleted volumes, each with the time of its deletion in its name.
  package var trash: String { directory.volumes + "/trash" }

  /// Why a folder is in the trash. Only a deleted one comes back by itself.
  package enum Removal: String, Sendable { case deleted, moved, replaced }

  /// Returns the path of a volume's folder.
  package func path(of volume: String) throws -> String {
    guard volume.hasPrefix("pvc-"), (5...64).contains(volume.utf8.count),
      volume.dropFirst(4).allSatisfy({ $0.isASCII && $0.isHexDigit || $0 == "-" })
    else { throw Failure("\(quoted(volume)) is no name of a volume", .usage) }
    return "\(directory.volumes)/\(volume)"
  }

  package func has(_ volume: String) throws -> Bool { directory.exists(try path(of: volume)) }

  /// Returns the path of the folder afterwards; an empty one if there is none.
  package func perform(_ request: VolumeRequest, at now: Timestamp) throws -> String {
    let path = try path(of: request.name)
    switch request.action {
    case .make:
      try directory.makeFolder(path)
      try closeToUsers()
      // Any user of the pod may write. Only root passes the folder above.
      guard chmod(path, 0o777) == 0 else { throw Failure.system("open up", path) }
    case .trash: try discard(request.name, because: .deleted, at: now)
    case .find where !directory.exists(path):
      // Kubernetes knows the volume again, as after a restore.
      guard let newest = deletedFolder(of: request.name) else { break }
      guard rename(newest, path) == 0 else {
        throw Failure.system("take out of the trash", newest)
      }
    case .look where !directory.exists(path): return deletedFolder(of: request.name) ?? ""
    case .find, .look: break
    }
    return directory.exists(path) ? path : ""
  }

  private func deletedFolder(of volume: String) -> String? {
    entries.filter { $0.volume == volume && $0.reason == .deleted }.max { $0.deleted < $1.deleted }?
      .path
  }

  /// Moves the folder of a volume to the trash, if there is one.
  package func discard(_ volume: String, because reason: Removal, at now: Timestamp) throws {
    let path = try path(of: volume)
    guard directory.exists(path) else { return }
    guard rename(path, try placeInTrash(for: volume, reason, at: now)) == 0 else {
      throw Failure.system("move to the trash", path)
    }
  }

  /// Makes a whole folder the volume. What was there goes to the trash in the same moment.
  func install(_ folder: String, as volume: String, at now: Timestamp) throws {
    let path = try path(of: volume)
    guard FileStatus(folder)?.kind == .folder else { throw Failure("the data is no folder") }
    guard directory.exists(path) else { return try directory.move(folder, to: path) }
    // By way of the trash, since the folder for work is deleted after a crash.
    let place = try placeInTrash(for: volume, .replaced, at: now)
    try directory.move(folder, to: place)
    guard clinux_exchange(place, path) == 0 else { throw Failure.system("replace", path) }
    if let step = FileSystem.syncFolder(directory.volumes) { throw Failure.system(step, path) }
  }

  private func placeInTrash(for volume: String, _ reason: Removal, at now: Timestamp) throws
    -> String
  {
    try directory.makeFolder(trash)
    func place(_ seconds: Int64) -> String {
      "\(trash)/\(volume).\(seconds)" + (reason == .deleted ? "" : ".\(reason.rawValue)")
    }
    var seconds = now.milliseconds / 1000
    while directory.exists(place(seconds)) { seconds += 1 }
    return place(seconds)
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
  var entries: [(path: String, volume: String, deleted: Int64, reason: Removal)] {
    FileSystem.names(in: trash).compactMap { name in
      let parts = name.split(separator: ".").map(String.init)
      guard (2...3).contains(parts.count), let deleted = Int64(parts[1]),
        let reason = parts.count == 2 ? .deleted : Removal(rawValue: parts[2])
      else { return nil }
      return ("\(trash)/\(name)", parts[0], deleted, reason)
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

  func remove(_ path: String) async throws {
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
