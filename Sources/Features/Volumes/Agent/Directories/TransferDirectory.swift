import Basics
import Glibc
import Membership
import NodeKit
import Platform
import Projections

/// What a node keeps of one volume during its transfer: the data that arrives, or the memory of
/// what it has sent. The data outlasts the agent and a power cut, since a group has to be put in
/// place whole.
package struct TransferDirectory: Sendable {
  package let volume: String
  package let group: UInt64
  private let directories: VolumeDirectories
  private let home: String

  package init(of volume: String, in group: UInt64, _ directories: VolumeDirectories) throws {
    self.volume = volume
    self.group = group
    self.directories = directories
    home = try directories.path(of: volume)
  }

  /// Returns those that a node has.
  package static func all(in directories: VolumeDirectories) async throws -> [Self] {
    var names = Set(
      try await LocalMachine.names(in: directories.dataDirectory.volumes + "/transfers"))
    names.formUnion(try await LocalMachine.names(in: manifests(of: directories.dataDirectory)))
    return try names.sorted().compactMap { name in
      let parts = name.split(separator: ".")
      guard parts.count == 2, let group = UInt64(parts[1]) else { return nil }
      return try Self(of: String(parts[0]), in: group, directories)
    }
  }

  /// Returns the directory for what a node has sent. It is in /run, since a move may leave a disk
  /// that is full or read-only, and since no memory counts after a boot. Only root can write there.
  private static func manifests(of dataDirectory: DataDirectory) -> String {
    geteuid() == 0
      ? "/run/muster/sent" + dataDirectory.volumes : dataDirectory.volumes + "/transfers"
  }

  private var dataDirectory: DataDirectory { directories.dataDirectory }
  private var manifests: String { "\(Self.manifests(of: dataDirectory))/\(volume).\(group)" }
  private var path: String { "\(dataDirectory.volumes)/transfers/\(volume).\(group)" }
  private var data: String { path + "/data" }
  /// Has the number of the last pass, unless a later one has begun.
  private var passFile: String { path + "/pass" }
  /// Exists once the data is whole and durable.
  private var wholeMark: String { path + "/whole" }

  package var isWhole: Bool {
    get async throws { try await LocalMachine.status(of: wholeMark) != nil }
  }

  package func remove() async throws {
    // Without root, the memories are in the directory itself, and go with it.
    if manifests != path {
      try await LocalMachine.change(manifests) { try dataDirectory.removeTree($0) }
    }
    try await directories.remove(path)
  }

  private func make() async throws {
    try await LocalMachine.change(path) {
      try dataDirectory.makeDirectory($0)
      try directories.closeToUsers()
    }
  }

  // MARK: On the node that has the volume

  /// Runs `body` with what has changed since a pass; with all, if that pass is not the last one.
  package func send(
    since: UInt64, as pass: UInt64, isLast: Bool, _ body: (DirectoryPipe) async throws -> Void
  ) async throws {
    let copy = DirectoryCopy(
      from: home, to: DirectoryCopy.pipe, memory: "\(manifests)/sent-\(pass)", isLast: isLast)
    try await LocalMachine.change(manifests) {
      try dataDirectory.makeDirectory($0)
      guard rename("\($0)/sent-\(since)", "\($0)/sent-\(pass)") == 0 || errno == ENOENT else {
        throw Failure.system("rename", $0)
      }
    }
    try await DirectoryPipe.copying(copy, body)
  }

  // MARK: On the node that gets it

  /// Takes one pass from the other node, and makes it durable.
  package func receive(
    _ pull: (_ since: UInt64, _ pass: UInt64, DirectoryPipe) async throws -> Void
  )
    async throws
  {
    try await make()
    let since = UInt64(try await LocalMachine.text(of: passFile) ?? "") ?? 0
    let pass = Random.number() >> 2
    try await LocalMachine.change(passFile) { try dataDirectory.remove($0) }
    try await DirectoryPipe.copying(DirectoryCopy(from: DirectoryCopy.pipe, to: data)) {
      try await pull(since, pass, $0)
    }
    try await VolumeDirectories.sync(path)
    try await LocalMachine.change(passFile) {
      try dataDirectory.write(Array("\(pass)".utf8), to: $0)
    }
  }

  /// Notes that it is whole, if it has the digest of the original, without contents.
  package func verify(against digest: @escaping @Sendable () async throws -> String) async throws {
    async let expected = digest()
    guard try await DirectoryDigest.inChild(of: data) == expected else {
      throw Failure("the copy differs from the original", .damaged)
    }
    try await markWhole()
  }

  /// Gets the data from a backup. restic verifies all that it reads.
  package func restore(_ snapshot: String, from repository: ResticRepository) async throws {
    try await remove()
    try await make()
    do { try await repository.restore(snapshot, to: path) } catch let error as Failure {
      throw Failure(VolumeTransfer.naming(repository.name, in: error.message), error.exitCode)
    }
    try await VolumeDirectories.sync(path)
    try await LocalMachine.change("\(path)/\(repository.name)") {
      try dataDirectory.move($0, to: data)
    }
    try await markWhole()
  }

  /// Whatever would keep the directory from its place has to show now, while the group can go back.
  private func markWhole() async throws {
    try await LocalMachine.change(wholeMark) {
      guard let new = try PathReader.status(of: data), new.kind == .directory else {
        throw Failure("the data is no directory")
      }
      if let old = try PathReader.status(of: home), old.kind == .directory, old.device != new.device
      {
        throw Failure("a disk is mounted at \(home), so that directory cannot be replaced")
      }
      try dataDirectory.makeDirectory(directories.trash)
      try dataDirectory.write([], to: $0)
    }
  }

  /// Puts the directories of a group in place, also after a crash in the midst of that. All old
  /// directories go to the trash first. No pod starts without a directory, so none ever gets an old
  /// and a new one.
  package static func install(_ group: [Self]) async throws {
    var waiting: [Self] = []
    for transfer in group {
      guard try await transfer.isWhole else { throw Failure("\(transfer.path) is missing") }
      if try await LocalMachine.status(of: transfer.data) != nil { waiting.append(transfer) }
    }
    // A late step could come after the pods have started, so these wait long.
    for transfer in waiting {
      try await LocalMachine.change(transfer.home, within: VolumeDirectories.limit) {
        try transfer.directories.moveToTrash(transfer.volume, because: .replaced, at: .now)
        if let step = FileSystem.syncDirectory(transfer.dataDirectory.volumes) {
          throw Failure.system(step, $0)
        }
      }
    }
    for transfer in waiting {
      try await LocalMachine.change(transfer.data, within: VolumeDirectories.limit) {
        try transfer.dataDirectory.move($0, to: transfer.home)
      }
    }
  }
}
