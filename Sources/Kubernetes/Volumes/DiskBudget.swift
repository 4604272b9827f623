import Platform

/// How much of the volumes' disk muster may take, in bytes and in inodes.
struct DiskBudget {
  /// Some bytes and inodes.
  struct Amount: Codable {
    var bytes: Int64 = 0
    var inodes: Int64 = 0
  }

  /// What takes the room. Each leaves this percentage of the disk free beyond the reserve, so a
  /// copy goes before the trash does.
  enum Use: Int {
    case volume = 0
    case copyInUse = 2
    case idleCopy = 4
  }

  /// The kubelet begins to evict pods when this percentage of its inodes is free.
  private static let inodeEvictionPercent = 5
  /// The reserve of a disk that the kubelet does not use.
  private static let ownDiskPercent = 2

  let disk: DiskSpace
  /// Whether the kubelet or the datastore uses the disk too.
  let isShared: Bool

  /// Returns what has to stay free.
  func reserve(for use: Use) -> Amount {
    func part(of all: Int, evictingAt percent: Int) -> Int64 {
      Int64(all / 100 * ((isShared ? percent + 1 : Self.ownDiskPercent) + use.rawValue))
    }
    return Amount(
      bytes: part(of: disk.size, evictingAt: VolumeDirectories.evictionPercent),
      inodes: part(of: disk.inodes, evictingAt: Self.inodeEvictionPercent))
  }

  /// Returns what is free beyond that.
  func room(for use: Use) -> Amount {
    let reserve = reserve(for: use)
    return Amount(
      bytes: max(0, Int64(disk.free) - reserve.bytes),
      inodes: disk.inodes == 0 ? .max : max(0, Int64(disk.freeInodes) - reserve.inodes))
  }

  /// Returns whether it lacks bytes or inodes.
  func isFull(for use: Use) -> Bool {
    let room = room(for: use)
    return room.bytes == 0 || room.inodes == 0
  }
}
