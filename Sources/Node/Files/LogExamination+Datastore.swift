// Examines the files of the Kubernetes datastore. They have pages of LMDB as well.

import DatastoreServer
package import Platform

extension LogExamination {
  /// Examines a node's datastore, or a copy of its records, and prints the findings. Runs in the
  /// child.
  /// - Parameter isWhole: verifies the checksums of all records, too.
  package static func performDatastore(_ directory: String, isWhole: Bool) {
    do {
      try DatastoreFiles.examine(directory, isWhole: isWhole)
    } catch {
      let fault = DatastoreFault(describing: error)
      say(fault.cause == .damage ? "damage \(fault)" : "fault 1 \(fault)")
    }
    say("end")
  }

  /// Examines a node's datastore in another process. No agent may run there.
  /// - Returns: what is damaged or missing; nil if nothing is.
  /// - Throws: `Failure` if the files cannot be examined, as without permission.
  package static func datastoreDamage(
    of directory: DataDirectory, isWhole: Bool
  ) throws(Failure) -> String? {
    // Without the mark, this node has never taken part in the datastore.
    guard directory.exists(directory.datastoreMark) else { return nil }
    guard directory.hasContent(directory.datastore) else {
      return "\(directory.datastore) is missing"
    }
    return try datastoreDamage(in: directory.datastore, isWhole: isWhole)
  }

  /// Examines a directory with a datastore, or with a copy of its records, in another process.
  /// - Returns: what is damaged; nil if nothing is.
  /// - Throws: `Failure` if the files cannot be examined, as without permission.
  package static func datastoreDamage(in directory: String, isWhole: Bool) throws(Failure)
    -> String?
  {
    let (output, status) = try runChild(
      ["muster", "examine-log", directory, "--datastore"] + (isWhole ? ["--whole"] : []))
    var examination = LogExamination()
    if try examination.take(output) { return examination.damage }
    let signal = try signalText(status, directory)
    return "data.mdb, \(signal)"
  }
}
