import Basics
import Membership
package import NodeKit
import Platform
package import Projections

/// The cluster's own backup at the target: the file of `muster backup`, the programs of Kubernetes
/// and the imported images. With these, a restore needs no other server than the target.
package struct ClusterSnapshot: Sendable {
  private static let file = DataDirectory.transitDirectory + "/cluster.backup"
  private static let images = "images/cluster"

  private let repository: ResticRepository
  private let dataDirectory: DataDirectory

  package init(in repository: ResticRepository, of dataDirectory: DataDirectory) {
    self.repository = repository
    self.dataDirectory = DataDirectory(DataDirectory.absolute(dataDirectory.path))
  }

  /// Takes a backup on this control-plane node, and saves it.
  package func save(of cluster: String, key: String, _ terms: BackupJobContext) async
    -> VolumeJobResult
  {
    var result = VolumeJobResult()
    do {
      let backup = try await VerifiedBackup(in: repository, of: cluster, terms)
      let sharesDisk = try await repository.sharesDisk(with: dataDirectory.path)
      try await VerifiedBackup.thinning([backup]) {
        let label = backup.label(at: terms.time)
        result.saved = [try await backup.save(content(key: key), as: label)]
        result.saved[0].sharesDisk = sharesDisk
        try dataDirectory.removeTree(dataDirectory.backupInTransit)
      }
    } catch {
      result.problem = "\(error)"
    }
    return result
  }

  private func content(key: String) async throws -> VerifiedBackup.Content {
    try dataDirectory.removeTree(dataDirectory.backupInTransit)
    try dataDirectory.makeDirectory(dataDirectory.backupInTransit)
    try await BackupProgram.run(
      [Self.file, "--unrecorded", "--key-file", "-"], of: dataDirectory,
      .bulk(in: dataDirectory.path, limit: BackupProgram.limit, input: key))
    let set = dataDirectory.managedPrograms?.split(separator: "/").last.map { "programs/\($0)" }
    let paths = try [Self.file, set, Self.images].compactMap(\.self).filter {
      try PathReader.exists("\(dataDirectory.path)/\($0)")
    }
    return .init(
      paths: paths, directory: dataDirectory.path,
      options: ["--ignore-inode", "--exclude=*.part", "--exclude=incoming-*"])
  }

  // MARK: Back from the target

  /// Gets a backup.
  /// - Parameter isWhole: whether the programs and images come, too.
  /// - Returns: the path of the file for `muster restore`.
  package func fetch(_ snapshot: String, isWhole: Bool, to directory: String) async throws -> String
  {
    try await repository.restore(snapshot, only: isWhole ? nil : Self.file, to: directory)
    if isWhole { try await VolumeDirectories.sync(directory) }
    return "\(directory)/\(Self.file)"
  }

  /// Moves the fetched programs and images to where the agent looks for them.
  package func install(from directory: String) throws {
    for kind in ["programs", Self.images] {
      for name in try PathReader.names(in: "\(directory)/\(kind)") {
        let place = "\(dataDirectory.path)/\(kind)/\(name)"
        try dataDirectory.removeTree(place)
        try dataDirectory.move("\(directory)/\(kind)/\(name)", to: place)
      }
    }
  }
}
