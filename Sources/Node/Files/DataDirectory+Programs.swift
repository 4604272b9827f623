// Where the programs that muster fetched are, and what pods keep. The latter lies beside the data
// directory, so that it cannot fill a disk of the datastore's own.

import FoundationEssentials
import Glibc
package import Platform

extension DataDirectory {
  /// Has a directory for each set of programs.
  package var programs: String { Self.absolute(path) + "/programs" }
  /// What the upgrade of muster needs on this node.
  package var upgrade: String { Self.absolute(path) + "/upgrade" }
  /// Archives in this directory are imported into the container runtime.
  package var images: String { path + "/images" }
  package var containers: String { Self.absolute(path) + "-containerd" }
  package var volumes: String { Self.absolute(path) + "-volumes" }

  /// The directory that `muster init` or a join has chosen; nil if neither has.
  package var managedPrograms: String? {
    // The link is missing until a directory is chosen.
    (try? FileManager.default.destinationOfSymbolicLink(atPath: programs + "/current"))
      .map { "\(programs)/\($0)" }
  }

  /// Chooses a directory in `programs`.
  package func usePrograms(_ directory: String) throws(Failure) {
    guard managedPrograms != directory else { return }
    let link = programs + "/current"
    let name = directory.split(separator: "/").last ?? ""
    unlink(link + ".new")
    guard symlink(String(name), link + ".new") == 0, rename(link + ".new", link) == 0 else {
      throw .system("make the link", link)
    }
    try syncDirectory(programs)
  }
}
