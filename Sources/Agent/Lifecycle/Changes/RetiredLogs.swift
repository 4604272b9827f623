// Old logs in `archive/`. A directory's name says which cluster the log is of, why it was replaced
// and when: `log-CLUSTER-before-rejoin-20261024T031200Z`.

import Basics
import FoundationEssentials
import Membership
import NodeKit
import Platform

/// A change that replaces a node's log.
package enum LogChange: String, Codable, Sendable {
  case join, leave, rejoin, recovery, demotion
  case newCluster = "new-cluster"
}

extension DataDirectory {
  /// Returns an unused path in `archive/` that has a name and the time.
  package func newArchivePath(_ name: String) -> String {
    unusedPath("\(retiredData)/\(name)-\(Timestamp.now.compact)")
  }

  /// Moves the log with its datastore into `archive/`.
  /// - Parameter keepsCA: whether the Kubernetes CA is copied there with its key. The automatic
  ///   backups, which have that key too, then move there.
  /// - Returns: the directory; nil if there was nothing to keep.
  @discardableResult
  func archiveLog(
    of cluster: String, before change: LogChange, keepsCA: Bool = false
  ) throws(Failure) -> String? {
    let name = "log-\(cluster)-before-\(change.rawValue)-\(Timestamp.now.compact)"
    let archived = try retire(log, as: name)
    // The archived Secrets may be encrypted with them.
    if let archived, keepsCA || change == .join {
      for name in try PathReader.names(in: settingFiles) {
        try write(try read("\(settingFiles)/\(name)") ?? [], to: "\(archived)/files/\(name)")
      }
    }
    guard keepsCA else { return archived }
    let destination = archived ?? unusedPath("\(retiredData)/\(name)")
    // If the log is lost or damaged, they may be all that is left of the cluster.
    let backups = "/" + Self.localBackupsName
    if hasContent(path + backups) { try move(path + backups, to: destination + backups) }
    guard let key = try read(kubernetes + "/ca.key") else { return archived }
    try write(key, to: destination + "/ca.key")
    if let certificate = try read(kubernetes + "/ca.crt") {
      try write(certificate, to: destination + "/ca.crt")
    }
    return destination
  }
}
