package import Basics
import CLinux

/// A file's metadata, as stat(2) returns it.
package struct FileStatus: Hashable, Sendable {
  package enum Kind: Hashable, Sendable {
    case file, directory, link, socket, other
  }
  package var kind: Kind
  /// The permission bits, with setuid, setgid and sticky.
  package var mode: UInt32
  /// The owner's user id.
  package var owner: UInt32
  /// The size in bytes.
  package var size: Int64
  package var device: UInt64
  package var inode: UInt64
  /// When the content last changed, in the two parts that stat(2) gives.
  package var seconds: Int64
  package var nanoseconds: Int64

  /// When the content last changed.
  package var modified: Timestamp { Timestamp(seconds: seconds) + .nanoseconds(nanoseconds) }

  /// The metadata of the file at `path`; nil, with errno set, if it cannot be read.
  package init?(_ path: String, followingLinks follows: Bool = false) {
    var file = clinux_file()
    guard clinux_stat_path(path, follows ? 1 : 0, &file) == 0 else { return nil }
    self.init(file)
  }

  /// The metadata of an open file; nil, with errno set, if it cannot be read.
  package init?(descriptor: Int32) {
    var file = clinux_file()
    guard clinux_stat_descriptor(descriptor, &file) == 0 else { return nil }
    self.init(file)
  }

  private init(_ file: clinux_file) {
    kind =
      switch file.mode & 0o170000 {
      case 0o100000: .file
      case 0o040000: .directory
      case 0o120000: .link
      case 0o140000: .socket
      default: .other
      }
    mode = file.mode & 0o7777
    owner = file.owner
    size = file.size
    device = file.device
    inode = file.inode
    seconds = file.seconds
    nanoseconds = file.nanoseconds
  }
}
