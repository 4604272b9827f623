// What the volumes take of their disk, and the room for work beside them.

package import Basics
import Glibc
import Membership
import NodeKit
import Platform
import Projections

extension VolumeDirectories {
  /// A disk gets fuller by less than its margin in this time.
  private static let reserveLookInterval = Duration.milliseconds(200)

  /// Has what jobs need while they run. What no job uses is left over.
  private var workDirectories: String { dataDirectory.volumes + "/work" }
  private static let usedWork = Shared<Set<String>>([])

  /// Returns the account of the volumes' disk.
  package func space() async throws -> DiskBudget {
    try await LocalMachine.read(dataDirectory.volumes) { _ in try readSpace() }
  }

  private func readSpace() throws -> DiskBudget {
    let directory =
      try PathReader.exists(dataDirectory.volumes)
      ? dataDirectory.volumes + "/" : dataDirectory.path
    let disks = ["/var/lib/kubelet", dataDirectory.containers, dataDirectory.path].map {
      FileStatus($0, followingLinks: true)?.device
    }
    return DiskBudget(
      disk: try LocalMachine.space(at: directory),
      isShared: disks.contains(FileStatus(directory, followingLinks: true)?.device),
      ofKubelet: try dataDirectory.diskReserve())
  }

  /// Returns the bytes or the inodes that directories take on the disk.
  /// - Parameter needsAll: false to leave out those that are not measured in time.
  func sizes(
    of paths: [String], inInodes: Bool = false, within limit: Duration, needsAll: Bool = true
  ) async throws -> [String: Int64] {
    guard !paths.isEmpty else { return [:] }
    let unit = inInodes ? "--inodes" : "--block-size=1"
    let du = ["du", "--summarize", "--one-file-system", "--dereference-args", unit, "--"]
    let output = await LocalMachine.outcome(of: du + paths, .bulk(limit: limit))
    // A file that vanishes meanwhile makes du fail, but it still gives the sum.
    let sizes: [String: Int64] = output.lines.reduce(into: [:]) { sizes, line in
      let columns = line.split(separator: "\t", maxSplits: 1)
      if columns.count == 2 { sizes[String(columns[1])] = Int64(columns[0]) }
    }
    if needsAll, paths.contains(where: { sizes[$0] == nil }) { throw output.failure(of: "du") }
    return sizes
  }

  /// - Parameter volume: the only one to measure; nil for all, and the trash.
  package func inventory(of volume: String?, at now: Timestamp) async throws -> VolumeInventory {
    let space = try await space()
    var spare = DiskAmount()
    if volume == VolumeInventory.onlyRoom {
      spare.bytes = try await PersistentCopies(self).spareSize()
      spare.inodes = try await PersistentCopies(self).spareSize(inInodes: true)
    }
    let room = space.room(for: .volume, freeing: spare)
    var inventory = VolumeInventory(folder: dataDirectory.volumes, room: room.bytes)
    inventory.roomInInodes = room.inodes
    inventory.roomBesideTrash = space.room(for: .trash, freeing: spare)
    let present = try await LocalMachine.names(in: dataDirectory.volumes).filter {
      $0.hasPrefix("pvc-")
    }
    inventory.names = present
    inventory.links = try await LocalMachine.read(dataDirectory.volumes) { directory in
      try present.filter { try PathReader.status(of: "\(directory)/\($0)")?.kind == .link }
    }
    let names = present.filter { volume == nil || $0 == volume }
    let trashed = volume == nil ? try await trashEntries() : []
    let copies = volume == nil ? try await PersistentCopies(self).holders() : []
    let sizes = try await sizes(
      of: names.map { "\(dataDirectory.volumes)/\($0)" } + trashed.map(\.path) + copies,
      within: .seconds(volume == nil ? 5 : 600), needsAll: volume != nil)
    for name in names { inventory.sizes[name] = sizes["\(dataDirectory.volumes)/\(name)"] }
    if let volume, names == [volume] {
      let counts = try await self.sizes(
        of: ["\(dataDirectory.volumes)/\(volume)"], inInodes: true, within: .seconds(600))
      inventory.inodes = counts.values.first.map { [volume: $0] }
    }
    inventory.copies = copies.map { VolumeList.Copy(path: $0, sizeBytes: sizes[$0]) }
    inventory.trash = trashed.map { entry in
      var row = VolumeList.Trashed(
        path: entry.path, reason: entry.reason.rawValue,
        ageSeconds: now.seconds - entry.deleted.seconds)
      row.sizeBytes = sizes[entry.path]
      return row
    }
    return inventory
  }

  /// Runs work that writes beside the volumes. The copies for backups give way to it, and it is
  /// cancelled before it takes the room that keeps pods from being evicted.
  package func keepingReserve(_ work: @escaping @Sendable () async throws -> Void) async throws {
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      defer { tasks.cancelAll() }
      tasks.addTask(operation: work)
      tasks.addTask {
        while true {
          try await Task.sleep(for: Self.reserveLookInterval)
          guard try await space().isFull(for: .copyInUse) else { continue }
          _ = try await PersistentCopies(self).reclaimSpace()
          guard try await space().isFull(for: .volume) else { continue }
          throw Failure(
            "the disk of its volumes is nearly full, in bytes or in inodes. Make room there; to "
              + "fill it all the same, add --force")
        }
      }
      try await tasks.next()
    }
  }

  /// Gives `body` an empty directory on the disk of the volumes, and deletes that afterwards.
  func withWorkDirectory<Value>(_ body: (String) async throws -> Value) async throws -> Value {
    let directory = "\(workDirectories)/\(hex(Random.bytes(8)))"
    Self.usedWork.withLock { _ = $0.insert(directory) }
    defer { Self.usedWork.withLock { _ = $0.remove(directory) } }
    try await LocalMachine.change(workDirectories) { _ in
      try dataDirectory.makeDirectory(directory)
      try closeToUsers()
    }
    let result: Result<Value, any Error>
    do { result = .success(try await body(directory)) } catch { result = .failure(error) }
    // The work counts even if this fails. `removeLeftovers` tries again, and reports that.
    try? await uncancelled { try await remove(directory) }
    return try result.get()
  }

  /// Closes the directory of the volumes to other users, if it is open.
  package func secure() async throws {
    try await LocalMachine.change(dataDirectory.volumes) { _ in try closeToUsers() }
  }

  /// Deletes what jobs have left, also those of an earlier start of the agent.
  package func removeLeftovers() async throws {
    let directories = try await LocalMachine.names(in: workDirectories).map {
      "\(workDirectories)/\($0)"
    }
    for directory in directories where !Self.usedWork.value.contains(directory) {
      try await remove(directory)
    }
  }
}
