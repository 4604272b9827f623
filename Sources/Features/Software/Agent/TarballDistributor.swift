import Basics
package import FeatureKit
import Kubernetes
package import Membership
import NodeKit
import Platform

/// The tarballs of a node, as `SharedImageKeeper` needs them.
protocol TarballSource: Sendable {
  /// This machine's processor.
  var architecture: String { get }
  /// Whether this node hands tarballs to others, and so keeps them after their use.
  var servesOthers: Bool { get }
  /// The paths of all that it has, also of what is not whole.
  var files: [String] { get throws }

  /// Returns where a tarball is, or will be.
  func path(of tarball: Tarball) -> String
  /// Gets a tarball, unless it is there.
  func fetch(_ tarball: Tarball) async throws
  /// Returns the names of the images in a tarball that is there.
  func images(in tarball: Tarball) async throws -> [String]
  /// Deletes one of the `files`.
  func delete(_ file: String) throws
}

/// Brings the cluster's tarballs to this node, and hands them to others.
package struct TarballDistributor: FeatureOperation, TarballSource {
  package let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  private var store: TarballStore { TarballStore(directory) }

  var architecture: String { ProgramStore.architecture }
  var servesOthers: Bool { file.role != .worker }
  var files: [String] { get throws { try store.files } }

  func path(of tarball: Tarball) -> String { store.path(of: tarball.digest) }
  func delete(_ file: String) throws { try directory.remove(file) }

  func images(in tarball: Tarball) async throws -> [String] {
    try await ImageTarball(at: path(of: tarball)).names.map(\.description)
  }

  func fetch(_ tarball: Tarball) async throws {
    let readers = agent.otherServers.map { server -> TarballStore.Reader in
      { offset in
        let route = API.tarball.of("\(tarball.digest)").with(.offset, UInt64(offset))
        return try await agent.call(route, at: server, timeout: .seconds(60))
      }
    }
    try await store.fetch(tarball, from: readers)
  }

  /// Returns a part of a tarball for another member.
  func chunk(of digest: Digest, at offset: Int64) async throws -> [UInt8] {
    try await LocalMachine.read(store.path(of: digest)) { _ in
      try store.chunk(of: digest, at: offset)
    }
  }

  /// Checks that there is room for a tarball, for containerd's copy, and for the unpacked files.
  package func prepare(_ tarball: Tarball, fetches: Bool) async throws {
    guard servesOthers || tarball.architectures.contains(architecture) else { return }
    try store.requireRoom(for: tarball.size * (store.has(tarball) ? 2 : 3))
    if fetches { try await fetch(tarball) }
  }
}
