import Basics
import Membership
package import NodeFiles
import Platform
package import Projections

/// The cluster's own backup at the target: the file of `muster backup`, the programs of Kubernetes
/// and the imported images. With these, a restore needs no other server than the target.
package struct ClusterSnapshot: Sendable {
  private static let file = DataDirectory.transitFolder + "/cluster.backup"
  private static let images = "images/cluster"

  private let repository: ResticRepository
  private let directory: DataDirectory

  package init(in repository: ResticRepository, of directory: DataDirectory) {
    self.repository = repository
    self.directory = DataDirectory(DataDirectory.absolute(directory.path))
  }

  /// Takes a backup on this control-plane node, and saves it.
  package func save(of cluster: String, key: String, _ terms: BackupJobContext) async
    -> VolumeJobResult
  {
    var result = VolumeJobResult()
    do {
      let backup = try await VerifiedBackup(in: repository, of: cluster, terms)
      let sharesDisk = try await repository.sharesDisk(with: directory.path)
      try await VerifiedBackup.thinning([backup]) {
        let label = backup.label(at: Timestamp(milliseconds: terms.time))
        result.saved = [try await backup.save(content(key: key), as: label)]
        result.saved[0].sharesDisk = sharesDisk
        try directory.removeTree(directory.backupInTransit)
      }
    } catch {
      result.problem = "\(error)"
    }
    return result
  }

  private func content(key: String) async throws -> VerifiedBackup.Content {
    try directory.removeTree(directory.backupInTransit)
    try directory.makeFolder(directory.backupInTransit)
    try await BackupProgram.run(
      [Self.file, "--unrecorded", "--key-file", "-"], of: directory,
      .bulk(in: directory.path, limit: BackupProgram.limit, input: key))
    let set = directory.managedPrograms?.split(separator: "/").last.map { "programs/\($0)" }
    let paths = try [Self.file, set, Self.images].compactMap(\.self).filter {
      try PathReader.exists("\(directory.path)/\($0)")
    }
    return .init(
      paths: paths, folder: directory.path,
      options: ["--ignore-inode", "--exclude=*.part", "--exclude=incoming-*"])
  }

  // MARK: Back from the target

  /// Gets a backup.
  /// - Parameter isWhole: whether the programs and images come, too.
  /// - Returns: the path of the file for `muster restore`.
  package func fetch(_ snapshot: String, isWhole: Bool, to folder: String) async throws -> String {
    try await repository.restore(snapshot, only: isWhole ? nil : Self.file, to: folder)
    if isWhole { try await VolumeDirectories.sync(folder) }
    return "\(folder)/\(Self.file)"
  }

  /// Moves the fetched programs and images to where the agent looks for them.
  package func install(from folder: String) throws {
    for kind in ["programs", Self.images] {
      for name in try PathReader.names(in: "\(folder)/\(kind)") {
        let place = "\(directory.path)/\(kind)/\(name)"
        try directory.removeTree(place)
        try directory.move("\(folder)/\(kind)/\(name)", to: place)
      }
    }
  }
}
