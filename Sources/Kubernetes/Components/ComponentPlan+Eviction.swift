import Membership

extension ComponentPlan {
  static let evictionFlag = "eviction-hard"

  /// The setting `disk-reserve`.
  var diskReserve: String { settings[SettingTable.rows.diskReserve.name] ?? "off" }

  /// The kubelet's thresholds; nil where Kubernetes's hold, or those of the operator. The flag
  /// replaces all of them, so it repeats Kubernetes's for memory and inodes.
  func evictionThresholds(beside chosen: ComponentFlags) -> String? {
    let reserve = DiskReserve(diskReserve)
    guard reserve.cap != nil,
      ![Self.evictionFlag, "config", "config-dir"].contains(where: chosen.has)
    else { return nil }
    return "memory.available<100Mi,nodefs.inodesFree<5%,imagefs.inodesFree<5%,"
      + "nodefs.available<\(reserve.bytes(ofDisk: machine.kubeletDiskSize)),"
      + "imagefs.available<\(reserve.bytes(ofDisk: machine.imageDiskSize))"
  }
}
