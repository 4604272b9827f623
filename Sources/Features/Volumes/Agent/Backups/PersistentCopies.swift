package import Basics
import Membership
import NodeKit
import Platform

/// The local copies from which volumes are saved. Each stays from one round to the next, so that a
/// round costs only what has changed. They are only a cache, and are deleted when the disk fills.
package struct PersistentCopies: Sendable {
  /// What this process knows about a copy after its last pass.
  private struct Seal {
    /// With another one, something else has written to the copy.
    let stamp: DirectoryStamp?
    /// The round whose backup has exactly this copy; nil until restic has saved it.
    var round: UInt64?
    /// Whether the next pass compares all, although nothing seems to have changed.
    var isDoubted = false
  }

  /// How often a job looks at the disk while it uses copies.
  private static let lookInterval = Duration.seconds(1)
  /// A copy that no backup has used for this long is deleted.
  private static let idleLimit = Duration.seconds(8 * 86_400)
  /// The holders of the copies that are in use.
  private static let used = Shared<Set<String>>([])
  /// The copies whose manifest this process has written. After a power cut, a file may have new
  /// data and its old ctime, so no earlier manifest counts.
  private static let seals = Shared<[String: Seal]>([:])

  let directories: VolumeDirectories

  package init(_ directories: VolumeDirectories) { self.directories = directories }

  private var dataDirectory: DataDirectory { directories.dataDirectory }
  private var root: String { dataDirectory.volumes + "/copies" }

  /// Returns the directory in which a volume's copy has the volume's name.
  func holder(of volume: String) -> String { "\(root)/\(volume)" }
  private func path(of volume: String) -> String { "\(holder(of: volume))/\(volume)" }
  /// Returns the holders of all copies.
  func holders() async throws -> [String] { try await LocalMachine.names(in: root).map(holder) }
  /// Exists only while all that it lists is durable in the copy.
  private func manifest(of volume: String) -> String { holder(of: volume) + "/memory" }
  private func draftManifest(of volume: String) -> String { manifest(of: volume) + ".draft" }

  // MARK: One user at a time

  private func take(_ volumes: [String]) -> Bool {
    Self.used.withLock { used in
      guard used.isDisjoint(with: volumes.map(holder)) else { return false }
      used.formUnion(volumes.map(holder))
      return true
    }
  }

  private func release(_ volumes: [String]) {
    Self.used.withLock { $0.subtract(volumes.map(holder)) }
  }

  /// Runs `body` with some copies, after their other users. If the disk fills meanwhile, it cancels
  /// `body`, and deletes the copies.
  /// - Throws: `PausedCopy.Obstacle` in that case.
  func using(_ volumes: [String], _ body: @escaping @Sendable () async throws -> Void) async throws
  {
    while !take(volumes) { try await Task.sleep(for: .milliseconds(200)) }
    defer { release(volumes) }
    let shortage = try await withThrowingTaskGroup(of: String?.self) { tasks in
      defer { tasks.cancelAll() }
      tasks.addTask {
        try await body()
        return nil
      }
      tasks.addTask { try await awaitShortage() }
      return try await tasks.next() ?? nil
    }
    guard let shortage else { return }
    try await tryAll(volumes, remove)
    throw PausedCopy.Obstacle(reason: shortage)
  }

  /// Returns why the copies have to go, once they have to.
  private func awaitShortage() async throws -> String {
    while true {
      try await Task.sleep(for: Self.lookInterval)
      do {
        if try await directories.space().isFull(for: .copyInUse) {
          return DirectoryCopy.NoRoom.message
        }
      } catch {
        try Task.checkCancellation()
        return "the room for a copy is not known: \(error)"
      }
    }
  }

  // MARK: Passes

  /// Returns the pass for a volume. `close` has to follow, or else the next round compares all
  /// files.
  func open(_ volume: String) async throws -> DirectoryCopy {
    let isIntact = try await isIntact(volume)
    let seal = Self.seals.withLock { $0.removeValue(forKey: holder(of: volume)) }
    let isTrusted = isIntact && seal?.isDoubted == false
    try await LocalMachine.change(holder(of: volume)) {
      try dataDirectory.makeDirectory($0)
      try directories.closeToUsers()
      try dataDirectory.remove(draftManifest(of: volume))
      if !isTrusted {
        try dataDirectory.remove(manifest(of: volume))
      } else if try PathReader.exists(manifest(of: volume)) {
        try dataDirectory.move(manifest(of: volume), to: draftManifest(of: volume))
      }
    }
    return DirectoryCopy(
      from: try directories.path(of: volume), to: path(of: volume),
      memory: draftManifest(of: volume))
  }

  func close(_ volumes: [String]) async throws {
    try await VolumeDirectories.sync(root)
    for volume in volumes {
      try await LocalMachine.change(draftManifest(of: volume)) {
        if try PathReader.exists($0) { try dataDirectory.move($0, to: manifest(of: volume)) }
      }
      let seal = Seal(stamp: try await stamp(of: volume))
      Self.seals.withLock { $0[holder(of: volume)] = seal }
    }
  }

  // MARK: What a copy proves

  private func stamp(of volume: String) async throws -> DirectoryStamp? {
    try await LocalMachine.read(path(of: volume), within: VolumeDirectories.limit) {
      try DirectoryStamp.of($0)
    }
  }

  /// Returns whether a copy is as its last pass has left it.
  func isIntact(_ volume: String) async throws -> Bool {
    guard let seal = Self.seals.value[holder(of: volume)] else { return false }
    return try await stamp(of: volume) == seal.stamp
  }

  /// Has the next pass compare all of a copy.
  func requireFullComparison(of volume: String) {
    Self.seals.withLock { $0[holder(of: volume)]?.isDoubted = true }
  }

  /// Notes that the backups of a round have exactly these copies.
  func noteSaved(_ volumes: [String], in round: UInt64?) {
    Self.seals.withLock { seals in
      for volume in volumes { seals[holder(of: volume)]?.round = round }
    }
  }

  /// Returns whether some volumes are known to have had no writes since their backups of a round.
  /// It reads no file's content, and pauses no pod.
  package func areUnchanged(_ volumes: [String], since round: UInt64) async throws -> Bool {
    guard take(volumes) else { return false }
    defer { release(volumes) }
    for volume in volumes {
      guard Self.seals.value[holder(of: volume)]?.round == round else { return false }
      var pass = DirectoryCopy(
        from: try directories.path(of: volume), to: path(of: volume), memory: manifest(of: volume))
      pass.onlyCompares = true
      guard try await pass.runInChild(.bulk()).isUnchanged == true else { return false }
    }
    return true
  }

  // MARK: Giving way

  func remove(_ volume: String) async throws {
    guard try await LocalMachine.status(of: holder(of: volume)) != nil else { return }
    try await LocalMachine.change(manifest(of: volume)) { try dataDirectory.remove($0) }
    try await directories.remove(holder(of: volume))
  }

  /// Returns the bytes or the inodes that `reclaimSpace` would free.
  func spareSize(inInodes: Bool = false) async throws -> Int64 {
    let holders = try await holders().filter { !Self.used.value.contains($0) }
    guard !holders.isEmpty else { return 0 }
    // du also counts the blocks that a copy shares with its volume.
    let kind = try await LocalMachine.run(["stat", "--file-system", "--format=%T", "--", root])
    if !inInodes, ["xfs\n", "btrfs\n"].contains(where: kind.hasSuffix) { return 0 }
    let sizes = try await directories.sizes(
      of: holders, inInodes: inInodes, within: .seconds(300), needsAll: false)
    return sizes.values.reduce(0, +)
  }

  /// Deletes other copies if that makes room for some bytes. A backup that is consistent is worth
  /// more than one that is cheap.
  func makeRoom(for bytes: Int64) async throws {
    let room = try await directories.space().room(for: .copyInUse).bytes
    guard room < bytes, try await room + spareSize() >= bytes else { return }
    for volume in try await LocalMachine.names(in: root) where take([volume]) {
      defer { release([volume]) }
      guard try await directories.space().room(for: .copyInUse).bytes < bytes else { return }
      try await remove(volume)
    }
  }

  /// Deletes all unused copies.
  /// - Returns: whether others are in use. Their jobs delete them if the disk goes on filling.
  package func reclaimSpace() async throws -> Bool {
    for volume in try await LocalMachine.names(in: root) where take([volume]) {
      defer { release([volume]) }
      try await remove(volume)
    }
    return try await !holders().isEmpty
  }

  /// Deletes the unused copies of the volumes that `isUnwanted` names.
  package func remove(where isUnwanted: (String) async throws -> Bool) async throws {
    for volume in try await LocalMachine.names(in: root) where volume.hasPrefix("pvc-") {
      guard try await isUnwanted(volume), take([volume]) else { continue }
      defer { release([volume]) }
      try await remove(volume)
    }
  }

  /// Deletes the copies that no backup needs any more, and others while the disk is nearly full.
  package func tidy(at now: Timestamp) async throws {
    for volume in try await LocalMachine.names(in: root)
    where volume.hasPrefix("pvc-") && take([volume]) {
      defer { release([volume]) }
      let lastUse = try await LocalMachine.status(of: holder(of: volume))?.seconds ?? 0
      if now - Timestamp(seconds: lastUse) < Self.idleLimit, try await directories.has(volume),
        try await !directories.space().isFull(for: .idleCopy)
      {
        continue
      }
      try await remove(volume)
    }
  }
}
