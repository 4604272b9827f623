import AgentAPI
import Distribution
package import Membership
import NodeFiles
import NodeOptions
package import NodeRuntime
import Platform

/// The archives of a node, as `ArchiveKeeper` needs them.
package protocol ArchiveSource: Sendable {
  /// This machine's processor.
  var architecture: String { get }
  /// Whether this node hands archives to others, and so keeps them after their use.
  var servesOthers: Bool { get }
  /// The paths of all that it has, also of what is not whole.
  var files: [String] { get }

  /// Returns where an archive is, or will be.
  func path(of archive: StoredArchive) -> String
  /// Gets an archive, unless it is there.
  func fetch(_ archive: StoredArchive) async throws
  /// Returns the names of the images in an archive that is there.
  func images(in archive: StoredArchive) async throws -> [String]
  /// Deletes one of the `files`.
  func delete(_ file: String) throws
}

/// Brings the cluster's archives to this node, and hands them to others.
package struct NodeArchives: NodeOperation, ArchiveSource {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  private var store: ArchiveStore { ArchiveStore(directory) }

  package var architecture: String { ProgramStore.architecture }
  package var servesOthers: Bool { file.role != .worker }
  package var files: [String] { store.files }

  package func path(of archive: StoredArchive) -> String { store.path(of: archive.digest) }
  package func delete(_ file: String) throws { try directory.remove(file) }

  package func images(in archive: StoredArchive) async throws -> [String] {
    try await ImageArchive(at: path(of: archive)).names.map(\.description)
  }

  package func fetch(_ archive: StoredArchive) async throws {
    let readers = Random.shuffled(otherServers).map { server -> ArchiveStore.Reader in
      { offset in
        let route = API.archive.of("\(archive.digest)").query("offset=\(offset)")
        return try await client.send(
          route, to: server.preferring(settings.peers), timeout: .seconds(60))
      }
    }
    try await store.fetch(archive, from: readers)
  }

  /// Returns a part of an archive for another member.
  package func chunk(of digest: Digest, at offset: Int64) throws -> [UInt8] {
    try store.chunk(of: digest, at: offset)
  }

  /// Checks that there is room for an archive, for containerd's copy, and for the unpacked files.
  func prepare(_ archive: StoredArchive, fetches: Bool) async throws {
    guard servesOthers || archive.architectures.contains(architecture) else { return }
    try store.requireRoom(for: archive.size * (store.has(archive) ? 2 : 3))
    if fetches { try await fetch(archive) }
  }
}
