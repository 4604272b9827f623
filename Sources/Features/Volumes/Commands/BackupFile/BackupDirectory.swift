// Names the backups in a directory, and deletes old ones. A name has the cluster and the node, so
// nodes can share a directory, and a new, empty cluster never deletes the backups of a lost one.

package import Basics
import FoundationEssentials
import Membership
import NodeKit

/// The backups of one node in a directory.
package struct BackupDirectory {
  /// Ends the name of a backup that is being written, or whose writing was interrupted.
  static let partial = ".partial"
  /// End the names of a current backup, and of one that may lack changes.
  private static let complete = ".backup"
  private static let incomplete = ".incomplete.backup"

  private let directory: DataDirectory
  private let prefix: String
  /// The name of the new backup.
  private let name: String

  /// Chooses the name for a backup that is taken at `time`.
  /// - Parameter isComplete: false if it may lack changes.
  package init(
    _ path: String, cluster: String, node: String, at time: Timestamp, isComplete: Bool = true
  ) {
    directory = DataDirectory(path)
    // No node's name has an underscore.
    prefix = "muster_\(cluster)_\(node.prefix(128))_"
    let ending = isComplete ? Self.complete : Self.incomplete
    name = prefix + time.rfc3339Milliseconds.filter { $0 != ":" } + ending
  }

  /// The path of the new backup.
  package var newPath: String { "\(directory.path)/\(name)" }

  /// Returns the names to delete. The new backup always stays, even if the clock went back. An
  /// incomplete one replaces only other incomplete ones.
  func obsolete(among names: [String], keeping count: Int) -> [String] {
    let own = names.filter { $0.hasPrefix(prefix) && $0 != name }.sorted()
    let rest = own.filter {
      $0.hasSuffix("Z" + Self.incomplete) || $0.hasSuffix(Self.partial) && $0 < name
    }
    guard !name.hasSuffix(Self.incomplete) else { return rest }
    let complete = own.filter { $0.hasSuffix("Z" + Self.complete) && $0.count == name.count }
    return complete.dropLast(count - 1) + rest
  }

  /// Deletes all but the newest `count` backups.
  package func prune(keeping count: Int) throws {
    let names = try FileManager.default.contentsOfDirectory(atPath: directory.path + "/")
    for old in obsolete(among: names, keeping: count) {
      try directory.remove("\(directory.path)/\(old)")
    }
  }
}
