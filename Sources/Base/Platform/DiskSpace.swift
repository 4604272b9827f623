import Glibc

/// The space of the file system that holds a path, in bytes.
package struct DiskSpace: Sendable {
  package var size: Int
  /// What is left for programs without special rights.
  package var free: Int
  /// Both are 0 on a file system that has no fixed number of them, like Btrfs.
  package var inodes: Int
  package var freeInodes: Int

  /// Returns nil if it is unknown.
  package init?(at path: String) {
    var status = statvfs()
    guard statvfs(path, &status) == 0 else { return nil }
    func bytes(_ blocks: UInt) -> Int { Int(clamping: blocks &* status.f_frsize) }
    size = bytes(status.f_blocks)
    free = bytes(status.f_bavail)
    inodes = Int(clamping: status.f_files)
    freeInodes = Int(clamping: status.f_favail)
  }
}
