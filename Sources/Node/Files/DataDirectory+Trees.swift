// Operations on whole directories.

import CLinux
import FoundationEssentials
import Glibc
package import Platform

extension DataDirectory {
  /// Returns a path that does not depend on the working directory.
  package static func absolute(_ path: String) -> String {
    path.hasPrefix("/") ? path : Self(FileManager.default.currentDirectoryPath).path + "/" + path
  }

  /// Replaces a directory atomically. Afterwards, `new` is the path of the old content.
  package func replace(_ directory: String, by new: String) throws(Failure) {
    guard exists(directory) else { return try move(new, to: directory) }
    if clinux_exchange(new, directory) == 0 {
      return try syncDirectory(FileSystem.parent(of: directory))
    }
    guard errno == EINVAL || errno == ENOSYS else { throw .system("replace", directory) }
    // Some file systems cannot exchange directories. Then the directory is missing for a moment,
    // and the caller repeats the replacement after a crash.
    let old = directory + ".old"
    try removeTree(old)
    try move(directory, to: old)
    try move(new, to: directory)
    try move(old, to: new)
  }

  /// Removes `log.new`, and what an interrupted attempt to create it has left.
  package func removeNewLog() throws(Failure) {
    for directory in [newLog, newLog + ".new"] { try removeTree(directory) }
  }

  /// Removes a directory and its content if it exists. Removes symbolic links without following
  /// them.
  package func removeTree(_ directory: String) throws(Failure) {
    guard let info = FileStatus(directory) else { return }
    guard info.kind == .directory else { return try remove(directory) }
    let names: [String]
    do {
      names = try FileManager.default.contentsOfDirectory(atPath: directory)
    } catch {
      throw Failure("cannot read directory \(directory): \(error)")
    }
    for name in names { try removeTree("\(directory)/\(name)") }
    try removeEmptyDirectory(directory)
  }
}
