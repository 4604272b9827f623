// What is fetched only once an operator asks for it.

import Basics
import Glibc
package import Membership
import NodeKit
import Platform
import Projections

extension ProgramSource {
  /// Gets the first of some versions of a tool that the source has, and returns its path.
  package func fetch(oneOf tools: [Tool], progress: FetchProgress.Handler) async throws -> String {
    let name = tools[0].pin.rawValue
    guard !isUnpacked || Self.isFile("\(text)/\(name)") else {
      throw Failure(
        "the binaries came from \(text), which lacks \(name). Put its release "
          + "\(tools[0].version) there")
    }
    let tool = try await offered(tools)
    try await fetch(tool, progress: progress)
    return store.path(of: tool)
  }

  /// If it has none, that is the first, so that the error names the version to add.
  private func offered(_ tools: [Tool]) async throws -> Tool {
    // A directory names no version. Nodes of every release ask each other for the oldest name.
    if isUnpacked || tools.count == 1 { return tools[tools.count - 1] }
    guard isNamed else { return tools[0] }
    for tool in tools where try await !lacks(tool.download.checksum) {
      if tool != tools[0] {
        warn("the source lacks \(tools[0].download.address), so an older version is taken")
      }
      return tool
    }
    return tools[0]
  }

  /// Gets a tool, and verifies it.
  private func fetch(_ tool: Tool, progress: FetchProgress.Handler) async throws {
    let lock = try store.lock()
    defer { close(lock) }
    try store.directory.makeDirectory(staging)
    let name = tool.pin.rawValue
    let program = "\(staging)/\(name)"
    let file = tool.download
    if isUnpacked {
      try await LocalMachine.run(["install", "--", "\(text)/\(name)", staging], .longTimeout)
    } else if file.address.hasSuffix(".bz2") {
      guard LocalMachine.find("bzip2") != nil else {
        let command = PackageInstaller.current.command(installing: [.bzip2])
        throw Failure("\(name) is compressed with bzip2. Run: \(command)")
      }
      try store.directory.move(try await verified(file, showing: progress), to: program + ".bz2")
      try await LocalMachine.run(["bzip2", "-d", "-f", program + ".bz2"], .longTimeout)
    } else {
      try await unpack(file, at: try await verified(file, showing: progress), to: staging)
    }
    try store.install(program, as: store.path(of: tool))
    try store.directory.removeTree(staging)
  }

  /// Keeps the archive from which a set has its four plugins, so that nodes can get all of them.
  func keepPlugins(at path: String, digest: Digest) throws {
    let copy = path + ".kept"
    try store.directory.remove(copy)
    guard link(path, copy) == 0, let size = FileStatus(copy)?.size else {
      throw Failure.system("store", copy)
    }
    let archives = TarballStore(store.directory)
    try store.directory.makeDirectory(archives.root)
    try archives.keep(copy, as: digest)
    let tarball = Tarball(digest: digest, size: size, architectures: [ProgramStore.architecture])
    try store.directory.write(Array(tarball.description.utf8), to: store.pluginNote)
  }

  /// Gets the archive of all CNI plugins, of which a set has four.
  package func fetchPlugins(
    like set: ProgramSet, into archives: TarballStore, progress: FetchProgress.Handler
  ) async throws -> Tarball {
    guard !isUnpacked else {
      throw Failure(
        "the binaries came from \(text), which has only muster's own plugins. Put the others into "
          + "/opt/cni/bin on every node")
    }
    let lock = try store.lock()
    defer { close(lock) }
    try store.directory.makeDirectory(staging)
    let running = try await Companion.plugins.version(in: store.path(of: set))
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

extension ProgramStore {
  fileprivate var pluginNote: String { directory.images + "/.cni-plugins" }

  /// The archive of all CNI plugins that came with the last download; nil if it is not here.
  package var plugins: Tarball? {
    get throws {
      try PathReader.text(of: pluginNote).flatMap { Tarball($0) }.flatMap {
        TarballStore(directory).has($0) ? $0 : nil
      }
    }
  }
}
