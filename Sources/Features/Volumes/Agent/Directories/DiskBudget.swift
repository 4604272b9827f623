import Membership
package import Platform

/// How much of the volumes' disk muster may take, in bytes and in inodes. Transfers, the trash and
/// the copies for backups all go by it.
package struct DiskBudget: Sendable {
  /// What takes the room. Each leaves this many margins free beyond the reserve, so a copy goes
  /// before the trash does.
  package enum Use: Int, Sendable {
    case volume = 0
    case trash = 1
    case copyInUse = 2
    case idleCopy = 4
  }

  /// The kubelet begins to evict pods when this percentage of its inodes is free.
  private static let inodeEvictionPercent = 5
  /// The reserve of a disk that the kubelet does not use, in margins.
  private static let ownDiskMargins = 2
  /// A large disk fills no faster than a small one.
  private static let largestMargin = 512 << 20

  package let disk: DiskSpace
  /// Whether the kubelet or the datastore uses the disk too.
  let isShared: Bool
  /// What the kubelet keeps free, if so.
  let ofKubelet: DiskReserve

  /// The step from one threshold to the next: a hundredth of the disk, with a cap on its bytes.
  package var margin: DiskAmount {
    DiskAmount(
      bytes: Int64(min(disk.size / 100, Self.largestMargin)), inodes: Int64(disk.inodes / 100))
  }

  /// Whether the kubelet is about to evict pods.
  package var isNearEviction: Bool { isShared && isFull(for: .volume) }

  /// Returns what has to stay free.
  func reserve(for use: Use) -> DiskAmount {
    let margins = Int64((isShared ? 1 : Self.ownDiskMargins) + use.rawValue)
    let bytes = isShared ? ofKubelet.bytes(ofDisk: disk.size) : 0
    let inodes = isShared ? disk.inodes / 100 * Self.inodeEvictionPercent : 0
    return DiskAmount(
      bytes: Int64(bytes) + margins * margin.bytes, inodes: Int64(inodes) + margins * margin.inodes)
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
