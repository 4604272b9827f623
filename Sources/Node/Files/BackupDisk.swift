// Notices a directory whose disk is not mounted. A backup would go to the disk below it, which is
// usually the one that the backup is to outlive.

import Basics
import FoundationEssentials
import Membership
package import Platform

/// The disk of the directory that takes a backup.
package struct BackupDisk {
  /// Without symbolic links.
  private let destination: String
  private let directory: DataDirectory
  private let usedPoints: [String]

  /// Checks that each disk on the way to a directory is mounted, if `/etc/fstab` has it, or if an
  /// earlier backup went to it.
  package init(of path: String, for directory: DataDirectory) throws(Failure) {
    destination = URL(filePath: DataDirectory.absolute(path)).resolvingSymlinksInPath().path
    self.directory = directory
    usedPoints = try Self.text(directory.backupDisks).split(whereSeparator: \.isNewline).map(
      String.init)
    let mounted = try Set(Self.mountPoints(inTable: Self.text("/proc/self/mounts")))
    let expected = try [
      ("/etc/fstab", Self.mountPoints(inTable: Self.text("/etc/fstab"))),
      (directory.backupDisks, usedPoints),
    ]
    for (file, points) in expected {
      let missing = points.first { point in
        (destination + "/").hasPrefix(point + "/") && !mounted.contains(point)
          && Self.mountPoint(of: point) != point
      }
      guard let missing else { continue }
      throw Failure(
        escapedForDisplay(
          "no backup was taken: the disk of \(missing) is not mounted. Mount it; if it is gone for "
            + "good, delete its line in \(file)"))
    }
  }

  /// Remembers the disk, unless it is that of the system or of the data directory.
  package func remember() {
    let point = Self.mountPoint(of: destination)
    let known = usedPoints
    guard point != "/", isPrintable(point), !known.contains(point),
      FileStatus(point)?.device != FileStatus(directory.path)?.device
    else { return }
    // A full disk must not fail a backup that is complete.
    let text = (known + [point]).map { $0 + "\n" }.joined()
    try? directory.write(Array(text.utf8), to: directory.backupDisks)
  }

  /// Returns the highest directory that is on the same file system as `path`.
  private static func mountPoint(of path: String) -> String {
    let parent = FileSystem.parent(of: path)
    return parent != path && FileStatus(parent)?.device == FileStatus(path)?.device
      ? mountPoint(of: parent) : path
  }

  /// Returns the mount points in a table like `/etc/fstab`, apart from `/`.
  package static func mountPoints(inTable text: String) -> [String] {
    text.split(whereSeparator: \.isNewline).compactMap { line in
      let fields = line.split(whereSeparator: \.isWhitespace)
      guard fields.count > 2, !fields[0].hasPrefix("#"), fields[1].hasPrefix("/"), fields[1] != "/"
      else { return nil }
      return DataDirectory(String(fields[1]).replacing("\\040", with: " ")).path
    }
  }

  /// A missing file names no disk.
  private static func text(_ path: String) throws(Failure) -> String {
    try PathReader.text(of: path) ?? ""
  }
}
