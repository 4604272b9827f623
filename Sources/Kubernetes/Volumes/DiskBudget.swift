package import AgentAPI
package import Platform

/// How much of the volumes' disk muster may take, in bytes and in inodes. Transfers, the trash and
/// the copies for backups all go by it.
package struct DiskBudget: Sendable {
  /// What takes the room. Each leaves this percentage of the disk free beyond the reserve, so a
  /// copy goes before the trash does.
  package enum Use: Int, Sendable {
    case volume = 0
    case trash = 1
    case copyInUse = 2
    case idleCopy = 4
  }

  /// The kubelet begins to evict pods when this percentage of its inodes is free.
  private static let inodeEvictionPercent = 5
  /// The reserve of a disk that the kubelet does not use.
  private static let ownDiskPercent = 2

  package let disk: DiskSpace
  /// Whether the kubelet or the datastore uses the disk too.
  let isShared: Bool

  /// Returns what has to stay free.
  func reserve(for use: Use) -> DiskAmount {
    func part(of all: Int, evictingAt percent: Int) -> Int64 {
      Int64(all / 100 * ((isShared ? percent + 1 : Self.ownDiskPercent) + use.rawValue))
    }
    return DiskAmount(
      bytes: part(of: disk.size, evictingAt: VolumeDirectories.evictionPercent),
      inodes: part(of: disk.inodes, evictingAt: Self.inodeEvictionPercent))
  }

  /// Returns what is free beyond that.
  /// - Parameter spare: what would be deleted to make room.
  package func room(for use: Use, freeing spare: DiskAmount = DiskAmount()) -> DiskAmount {
    let reserve = reserve(for: use)
    let inodes = Int64(disk.freeInodes) + spare.inodes - reserve.inodes
    return DiskAmount(
      bytes: max(0, Int64(disk.free) + spare.bytes - reserve.bytes),
      inodes: disk.inodes == 0 ? .max : max(0, inodes))
  }

  /// Returns whether it lacks bytes or inodes.
  package func isFull(for use: Use) -> Bool {
    let room = room(for: use)
    return room.bytes == 0 || room.inodes == 0
  }
}
