// Operations on whole folders.

import CLinux
import FoundationEssentials
import Glibc
package import Platform

extension DataDirectory {
  /// Returns a path that does not depend on the working directory.
  package static func absolute(_ path: String) -> String {
    path.hasPrefix("/") ? path : Self(FileManager.default.currentDirectoryPath).path + "/" + path
  }

  /// Replaces a folder atomically. Afterwards, `new` is the path of the old content.
  package func replace(_ folder: String, by new: String) throws(Failure) {
    guard exists(folder) else { return try move(new, to: folder) }
    if clinux_exchange(new, folder) == 0 { return try syncFolder(FileSystem.parent(of: folder)) }
    guard errno == EINVAL || errno == ENOSYS else { throw .system("replace", folder) }
    // Some file systems cannot exchange folders. Then the folder is missing for a moment, and the
    // caller repeats the replacement after a crash.
    let old = folder + ".old"
    try removeTree(old)
    try move(folder, to: old)
    try move(new, to: folder)
    try move(old, to: new)
  }

  /// Removes `log.new`, and what an interrupted attempt to create it has left.
  package func removeNewLog() throws(Failure) {
    for folder in [newLog, newLog + ".new"] { try removeTree(folder) }
  }

  /// Removes a folder and its content if it exists. Removes symbolic links without following them.
  package func removeTree(_ folder: String) throws(Failure) {
    guard let info = FileStatus(folder) else { return }
    guard info.kind == .folder else { return try remove(folder) }
    let names: [String]
    do {
      names = try FileManager.default.contentsOfDirectory(atPath: folder)
    } catch {
      throw Failure("cannot read folder \(folder): \(error)")
    }
    for name in names { try removeTree("\(folder)/\(name)") }
    try removeEmptyFolder(folder)
  }
}
