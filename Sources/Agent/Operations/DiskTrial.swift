import Glibc
import Platform

/// Writes to a disk to find out whether a recovery can rest on it. Without a leader a node makes no
/// writes, so nothing else would show that its disk hangs, fails or is far too slow.
enum DiskTrial {
  /// The datastore cannot elect a leader on a disk whose syncs all take this long.
  private static let slowSync = Duration.seconds(2)
  private static let attempts = 3

  /// Returns whether each directory has taken a write quickly.
  static func passes(in directories: [String]) async -> Bool {
    let verdict = await TimeLimit.runBlocking(slowSync * attempts, for: "a trial of the disk") {
      directories.allSatisfy(passes)
    }
    return verdict == true
  }

  private static func passes(in directory: String) -> Bool {
    let path = "\(directory)/trial.\(getpid()).tmp"
    let descriptor = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { return isNoFaultOfDisk(errno) }
    defer { close(descriptor) }
    unlink(path)
    for _ in 1...attempts {
      let deadline = Deadline(after: slowSync)
      guard FileSystem.write([0], to: descriptor), fdatasync(descriptor) == 0 else {
        return isNoFaultOfDisk(errno)
      }
      if !deadline.hasPassed { return true }
    }
    return false
  }

  /// A missing directory and a full disk have advice of their own.
  private static func isNoFaultOfDisk(_ code: Int32) -> Bool { code != EIO && code != EROFS }
}
