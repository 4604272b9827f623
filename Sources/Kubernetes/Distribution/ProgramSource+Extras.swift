// What is fetched only once an operator asks for it.

import Glibc
package import Membership
import NodeFiles
import Platform

extension ProgramStore {
  /// Where Helm is, once it has been fetched.
  package var helm: String { "\(directory.programs)/helm-\(Download.helmVersion)" }

  /// Tells this release's restic for this processor from others.
  package static var resticName: String { "restic-\(Download.resticVersion)-\(architecture)" }
  /// Where restic is, once it has been fetched.
  package var restic: String { "\(directory.programs)/\(Self.resticName)" }

  /// Returns a part of restic for another node.
  package func chunk(ofRestic name: String, at offset: Int64) throws -> [UInt8] {
    guard name == Self.resticName, directory.exists(restic) else { throw Failure("it lacks it") }
    return try ChunkedFile.chunk(of: restic, at: offset)
  }

  /// Gets restic from a control-plane node, which has verified it.
  package func fetchRestic(from read: TarballStore.Reader) async throws {
    let lock = try lock()
    defer { close(lock) }
    let part = restic + ".part"
    try directory.remove(part)
    try await ChunkedFile.receive(into: part, limit: Self.fileLimit, from: read)
    try install(part, as: restic)
  }
}

extension ProgramSource {
  /// Gets Helm, and verifies it.
  package func fetchHelm(progress: FetchProgress.Handler) async throws {
    let lock = try store.lock()
    defer { close(lock) }
    try store.directory.makeFolder(staging)
    if isUnpacked {
      guard Self.isFile(text + "/helm") else {
        throw Failure(
          "the programs came from \(text), which lacks helm. Put it there, or into PATH")
      }
      try await LocalMachine.run(["install", "--", text + "/helm", staging], .patient)
    } else {
      let file = Download.helm(for: ProgramStore.architecture)
      try await unpack(file, at: try await verified(file, showing: progress), to: staging)
    }
    try store.install(staging + "/helm", as: store.helm)
    try store.directory.removeTree(staging)
  }

  /// Gets restic, and verifies it.
  package func fetchRestic(progress: FetchProgress.Handler) async throws {
    let lock = try store.lock()
    defer { close(lock) }
    try store.directory.makeFolder(staging)
    let program = staging + "/restic"
    if isUnpacked {
      guard Self.isFile(text + "/restic") else {
        throw Failure(
          "the programs came from \(text), which lacks restic. Put its release "
            + "\(Download.resticVersion) there")
      }
      try await LocalMachine.run(["install", "--", text + "/restic", staging], .patient)
    } else {
      guard LocalMachine.find("bzip2") != nil else {
        throw Failure("restic is compressed with bzip2. Run: apt-get install bzip2")
      }
      let path = try await verified(.restic(for: ProgramStore.architecture), showing: progress)
      try store.directory.move(path, to: program + ".bz2")
      try await LocalMachine.run(["bzip2", "-d", "-f", program + ".bz2"], .patient)
    }
    try store.install(program, as: store.restic)
    try store.directory.removeTree(staging)
  }

  /// Gets the archive of all CNI plugins, of which a set has four.
  package func fetchPlugins(
    like set: ProgramSet, into archives: TarballStore, progress: FetchProgress.Handler
  ) async throws -> Tarball {
    guard !isUnpacked else {
      throw Failure(
        "the programs came from \(text), which has only muster's own plugins. Put the others into "
          + "/opt/cni/bin on every node")
    }
    let lock = try store.lock()
    defer { close(lock) }
    try store.directory.makeFolder(staging)
    let running = try await Companion.plugins.version(in: store.folder(of: set))
    let version = running ?? Companion.plugins.versions[0]
    let file = Download.of(.plugins, version, for: ProgramStore.architecture)
    let path = try await verified(file, showing: progress)
    return try archives.adopt(path, for: [ProgramStore.architecture])
  }

  private func verified(_ file: Download, showing progress: FetchProgress.Handler) async throws
    -> String
  {
    try await verified(file) {
      progress(FetchProgress(name: file.name, done: 0, total: 1, bytes: $0))
    }.path
  }
}
