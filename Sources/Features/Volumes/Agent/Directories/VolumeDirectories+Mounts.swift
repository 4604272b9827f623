// Finds other file systems within a volume. No restore or move could put them back.

import Basics
import Membership
import NodeKit
import Platform

extension VolumeDirectories {
  /// Prints the first directory on another device. No table lists the subvolumes of Btrfs.
  private static let deviceSearch = #"""
    device=$(stat --dereference --format %d "$1") || exit
    find -H "$1" -xdev -type d -printf '%D ./%P\0' | sed -zn "/^$device /d; s/^[0-9]* //p; q"
    """#

  /// Returns a mount point or a subvolume within a directory, like `./a/b`; nil if there is none.
  static func innerFileSystem(of path: String) async throws -> String? {
    let root = String(try await LocalMachine.run(["realpath", "--", path]).dropLast())
    let table = try await LocalMachine.text(of: "/proc/self/mounts") ?? ""
    if let point = BackupDisk.mountPoints(inTable: table).first(where: { $0.hasPrefix(root + "/") })
    {
      return escapedForDisplay("." + point.dropFirst(root.count), upTo: 200)
    }
    let search = ["sh", "-c", "exec 2>/dev/null\n" + deviceSearch, "sh", path]
    let found = try await LocalMachine.run(search, .bulk(limit: limit))
    guard found.hasSuffix("\0"), let place = found.firstRange(of: "./") else { return nil }
    return escapedForDisplay(String(found[place.lowerBound...].dropLast()), upTo: 200)
  }

  /// Returns why a volume cannot be saved or moved whole, and what to do.
  static func problem(withFileSystemAt place: String) -> String {
    "\(place) is a mount point or a subvolume. Replace it with a plain directory"
  }
}
