package import Basics
import Glibc
import Kubernetes
import Membership
package import NodeKit
import Platform

/// The directories of this node's volumes. They outlast its cluster, and the package.
package struct VolumeDirectories: Sendable {
  let dataDirectory: DataDirectory
  /// How long a program may take to go through the trash.
  static let limit = Duration.seconds(3600)

  package init(_ dataDirectory: DataDirectory) { self.dataDirectory = dataDirectory.canonical }

  /// Has the directories of deleted volumes, each with the time of its deletion in its name.
  package var trash: String { dataDirectory.volumes + "/trash" }

  /// Why a directory is in the trash. Only a deleted one comes back by itself.
  package enum Removal: String, Sendable { case deleted, moved, replaced }

  /// Returns the path of a volume's directory.
  package func path(of volume: String) throws -> String {
    guard volume.hasPrefix("pvc-"), (5...64).contains(volume.utf8.count),
      volume.dropFirst(4).allSatisfy({ $0.isASCII && $0.isHexDigit || $0 == "-" })
    else { throw Failure("\(quoted(volume)) is no name of a volume", .usage) }
    return "\(dataDirectory.volumes)/\(volume)"
  }

  package func has(_ volume: String) async throws -> Bool {
    try await LocalMachine.status(of: path(of: volume)) != nil
  }

  /// Returns the path of the directory afterwards; an empty one if there is none.
  package func perform(_ request: VolumeRequest, at now: Timestamp) async throws -> String {
    try await LocalMachine.change(path(of: request.name)) { try perform(request, on: $0, at: now) }
  }

  private func perform(_ request: VolumeRequest, on path: String, at now: Timestamp) throws
    -> String
  {
    switch request.action {
    case .make:
      try dataDirectory.makeDirectory(path)
      // Later, the disk may be too full for that.
      try dataDirectory.makeDirectory(trash)
      try closeToUsers()
      // Any user of the pod may write. Only root passes the directory above.
      guard chmod(path, 0o777) == 0 else { throw Failure.system("open up", path) }
    case .trash: try moveToTrash(request.name, because: .deleted, at: now)
    case .find where try !PathReader.exists(path):
      // Kubernetes knows the volume again, as after a restore.
      guard let newest = try deletedDirectory(of: request.name) else { break }
      guard rename(newest, path) == 0 else {
        throw Failure.system("take out of the trash", newest)
      }
    case .look where try !PathReader.exists(path):
      return try deletedDirectory(of: request.name) ?? ""
    case .doubtCopy: PersistentCopies(self).requireFullComparison(of: request.name)
    case .find, .look: break
    }
    // A link to a disk that is not mounted leads to no data.
    return try PathReader.status(of: path, followingLinks: true) != nil ? path : ""
  }

  private func deletedDirectory(of volume: String) throws -> String? {
    try readTrash().filter { $0.volume == volume && $0.reason == .deleted }.max {
      $0.deleted < $1.deleted
    }?
    .path
  }

  /// Moves the directory of a volume to the trash, if there is one.
  package func discard(_ volume: String, because reason: Removal, at now: Timestamp) async throws {
    try await LocalMachine.change(path(of: volume)) { _ in
      try moveToTrash(volume, because: reason, at: now)
    }
  }

  func moveToTrash(_ volume: String, because reason: Removal, at now: Timestamp) throws {
    let path = try path(of: volume)
    guard try PathReader.exists(path) else { return }
    guard rename(path, try placeInTrash(for: volume, reason, at: now)) == 0 else {
      throw Failure.system("move to the trash", path)
    }
  }

  private func placeInTrash(for volume: String, _ reason: Removal, at now: Timestamp) throws
    -> String
  {
    try dataDirectory.makeDirectory(trash)
    func place(_ seconds: Int64) -> String {
      "\(trash)/\(volume).\(seconds)" + (reason == .deleted ? "" : ".\(reason.rawValue)")
    }
    var seconds = now.seconds
    while try PathReader.exists(place(seconds)) { seconds += 1 }
    return place(seconds)
  }

  /// Keeps other users of the machine out. A disk that is mounted there may come with any mode.
  func closeToUsers() throws {
    guard let mode = try PathReader.status(of: dataDirectory.volumes, followingLinks: true)?.mode,
      mode & 0o077 != 0
    else { return }
    guard chmod(dataDirectory.volumes, 0o700) == 0 else {
      throw Failure.system("close to other users", dataDirectory.volumes)
    }
  }

  func remove(_ path: String) async throws {
    try await LocalMachine.run(["rm", "-rf", "--one-file-system", path], .init(limit: Self.limit))
  }

  /// Makes all that was written to the disk of a directory durable.
  static func sync(_ directory: String) async throws {
    try await LocalMachine.run(["sync", "--file-system", directory], .bulk())
  }
}
