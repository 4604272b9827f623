// What the volumes take of their disk, and the room for work beside them.

package import AgentAPI
import Glibc
package import Membership
import NodeFiles
import Platform
import Projections

extension VolumeFolders {
  /// The kubelet begins to evict pods when this percentage of its disk is free.
  package static let evictionPercent: Int = 15

  /// Has the copies and the arriving folders of this process. Those of others are left over.
  private var workFolders: String { directory.volumes + "/work" }
  private static let ownWork = hex(Random.bytes(8))

  /// The bytes that can be written without an eviction of pods; nil if that is not known.
  var room: Int64? {
    let folder = directory.exists(directory.volumes) ? directory.volumes + "/" : directory.path
    guard let space = DiskSpace(at: folder) else { return nil }
    let disks = ["/var/lib/kubelet", directory.containers, directory.path].map {
      FileStatus($0, followingLinks: true)?.device
    }
    let isShared = disks.contains(FileStatus(folder, followingLinks: true)?.device)
    let reserve = space.size / 100 * (isShared ? Self.evictionPercent + 1 : 2)
    return Int64(max(0, space.free - reserve))
  }

  /// Returns the bytes that folders take on the disk, as far as they are measured in time.
  func sizes(of paths: [String], within limit: Duration) async throws -> [String: Int64] {
    guard !paths.isEmpty else { return [:] }
    let du = ["du", "--summarize", "--one-file-system", "--block-size=1", "--"]
    let output = try await Workshop.run(du + paths, limit: limit)
    // A file that vanishes meanwhile makes du fail, but it still gives the sum.
    return output.lines.reduce(into: [:]) { sizes, line in
      let columns = line.split(separator: "\t", maxSplits: 1)
      if columns.count == 2 { sizes[String(columns[1])] = Int64(columns[0]) }
    }
  }

  /// - Parameter volume: the only one to measure; nil for all, and the trash.
  package func inventory(of volume: String?, at now: Timestamp) async throws -> VolumeInventory {
    var inventory = VolumeInventory(folder: directory.volumes, room: room)
    let present = FileSystem.names(in: directory.volumes).filter { $0.hasPrefix("pvc-") }
    let names = present.filter { volume == nil || $0 == volume }
    let trashed = volume == nil ? entries : []
    let sizes = try await sizes(
      of: names.map { "\(directory.volumes)/\($0)" } + trashed.map(\.path),
      within: .seconds(volume == nil ? 5 : 600))
    for name in names { inventory.sizes[name] = sizes["\(directory.volumes)/\(name)"] }
    inventory.trash = trashed.map { entry in
      var row = VolumeList.Trashed(
        path: entry.path, reason: entry.reason.rawValue,
        ageSeconds: now.milliseconds / 1000 &- entry.deleted)
      row.sizeBytes = sizes[entry.path]
      return row
    }
    return inventory
  }

  /// Gives `body` an empty folder on the disk of the volumes, and deletes that afterwards.
  func withWorkFolder<Value>(_ body: (String) async throws -> Value) async throws -> Value {
    let folder = "\(workFolders)/\(Self.ownWork)-\(hex(Random.bytes(4)))"
    try directory.makeFolder(folder)
    try closeToUsers()
    let result: Result<Value, any Error>
    do { result = .success(try await body(folder)) } catch { result = .failure(error) }
    try await uncancelled { try await remove(folder) }
    return try result.get()
  }

  /// Deletes what an earlier start of the agent was working on.
  package func removeLeftovers() async throws {
    for name in FileSystem.names(in: workFolders) where !name.hasPrefix(Self.ownWork) {
      try await remove("\(workFolders)/\(name)")
    }
  }
}
