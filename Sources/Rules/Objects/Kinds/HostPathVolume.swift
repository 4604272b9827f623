/// A path of the machine, as the volume of a pod or as a PersistentVolume.
struct HostPathVolume: Codable, Equatable, Sendable {
  /// With these types, the kubelet starts no pod on a machine that lacks the file.
  private static let singleFiles = ["File", "Socket", "CharDevice"]
  /// Each machine has its own of these. Manifests rarely give them a type.
  private static let systemPaths = [
    "/dev", "/proc", "/sys", "/run", "/var/run", "/lib/modules", "/usr/lib/modules",
    "/usr/share/zoneinfo", "/etc/localtime", "/etc/timezone", "/etc/machine-id", "/etc/hostname",
    "/etc/hosts", "/etc/resolv.conf", "/etc/os-release", "/etc/ssl/certs", "/var/lib/kubelet",
  ]

  var path: String
  var type: String

  /// Whether an application may keep its data there. A block device is a disk.
  var mayHaveData: Bool {
    if type == "BlockDevice" { return true }
    let isOfSystem = Self.systemPaths.contains { (path + "/").hasPrefix($0 + "/") }
    // Desktops mount disks there.
    let isMountedDisk = path.hasPrefix("/run/media/") || path.hasPrefix("/run/mount/")
    return !Self.singleFiles.contains(type) && !path.hasSuffix(".sock")
      && (!isOfSystem || isMountedDisk)
  }
}
