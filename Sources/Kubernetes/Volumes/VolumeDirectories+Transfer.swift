// The two ends of a transfer without a group. A directory arrives beside the volumes, and gets its
// name only when it is whole and durable.

import Basics
import Membership
import NodeFiles
import Platform

extension VolumeDirectories {
  /// Runs `body` with the archive of a volume.
  package func pack(_ volume: String, _ body: (DirectoryPipe) async throws -> Void) async throws {
    try await DirectoryPipe.packing(try path(of: volume), body)
  }

  package func digest(of volume: String, readsContent: Bool, countsAliases: Bool) async throws
    -> String
  {
    try await DirectoryDigest.inChild(
      of: try path(of: volume), readsContent: readsContent, countsAliases: countsAliases)
  }

  /// Unpacks a volume from another node, and verifies it.
  /// - Parameters:
  ///   - archive: passes the archive to tar.
  ///   - digest: returns that of the directory on the other node.
  ///   - confirm: throws if the directory must not be put in place any more.
  package func receive(
    _ volume: String, archive: (DirectoryPipe) async throws -> Void,
    digest: @escaping @Sendable () async throws -> String, confirm: () async throws -> Void
  ) async throws {
    try await arrive(volume, confirm: confirm) { work in
      async let expected = digest()
      try await DirectoryPipe.unpacking(into: work, archive)
      async let synced: Void = VolumeDirectories.sync(work)
      guard try await DirectoryDigest.inChild(of: "\(work)/\(volume)") == expected else {
        throw Failure("the copy differs from the original", .damaged)
      }
      try await synced
    }
  }

  /// Gets a volume from a backup. restic verifies all that it reads.
  package func restore(
    _ volume: String, from repository: ResticRepository, snapshot: String,
    confirm: () async throws -> Void
  ) async throws {
    try await arrive(volume, confirm: confirm) { work in
      try await repository.restore(snapshot, to: work)
      try await VolumeDirectories.sync(work)
    }
  }

  private func arrive(
    _ volume: String, confirm: () async throws -> Void, fill: (String) async throws -> Void
  ) async throws {
    _ = try path(of: volume)
    try await withWorkDirectory { work in
      try await fill(work)
      try await confirm()
      // A late swap could come after the pods have started, so this waits long.
      try await LocalMachine.change("\(work)/\(volume)", within: Self.limit) {
        try install($0, as: volume, at: .now)
      }
    }
  }
}
