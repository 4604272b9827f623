// Reads the Kubernetes objects in a node's files: for a new cluster that takes them over, and for
// an export where no majority serves them.

import Basics
package import Datastore
package import DatastoreServer
import Membership
package import NodeKit
package import Platform

extension StoredDatastore {
  /// Opens the datastore in a directory; returns nil if the node has never received one.
  /// - Parameter advice: the end of the message if it cannot be read.
  /// - Throws: `Failure` with exit code 65.
  package static func open(
    _ path: String, in directory: DataDirectory, orElse advice: String
  ) throws(Failure) -> StoredDatastore? {
    guard directory.hasContent(path) else { return nil }
    do {
      let stored = try StoredDatastore(directory: path)
      return stored.index > 0 ? stored : nil
    } catch {
      throw Failure("cannot read the datastore in \(path): \(error). \(advice)", .damaged)
    }
  }
}

/// The Kubernetes objects in a node's files.
package enum StoredObjects {
  /// Returns the last revision that a node has; 0 if it has none, or none that can be read.
  static func revision(in directory: DataDirectory) -> Revision {
    let stored = try? StoredDatastore.open(directory.datastore, in: directory, orElse: "")
    return stored?.store.revision ?? 0
  }

  /// Returns the last revision in a node's files, once another process has found them readable.
  package static func examinedRevision(in directory: DataDirectory) -> UInt64? {
    guard directory.exists(directory.datastoreMark),
      case .success(nil) = Result(catching: {
        try LogExamination.datastoreDamage(of: directory, isWhole: false)
      })
    else { return nil }
    return revision(in: directory)
  }

  /// Returns whether the datastore has no objects, and waits for a copy.
  package static func areAwaited(in directory: DataDirectory) async -> Bool {
    // If no agent answers, the files decide. Unreadable files await no copy.
    let answer = try? await LocalClient(directory).call(API.datastore.with(.own))
    return answer.map { $0.state == .empty } ?? (try? read(directory))?.awaitsCopy ?? false
  }

  /// Reads the files of a datastore that does not run, also if they are damaged.
  /// - Returns: the objects, and what is wrong with the files, in words.
  /// - Throws: `Failure` if it has no datastore, or nothing of it can be read.
  package static func salvage(
    _ directory: DataDirectory
  ) throws(Failure) -> (store: Store, damage: [String]) {
    try directory.requireReadable()
    // A copy from an archive has no node beside it.
    let found =
      directory.hasContent(directory.datastore) && !directory.exists(directory.nodeFile)
      ? try LogExamination.datastoreDamage(in: directory.datastore, isWhole: true)
      : try LogExamination.datastoreDamage(of: directory, isWhole: true)
    guard let damage = found else { return (try read(directory), []) }
    do {
      let salvaged = try SalvagedDatastore(directory: directory.datastore)
      return (salvaged.store, [damage] + salvaged.losses)
    } catch {
      throw Failure(
        "cannot read the datastore in \(directory.datastore): \(error). \(advice)", .damaged)
    }
  }

  private static let advice =
    "If there is no other server to run the command on, go back to a backup: muster "
    + "restore FILE"

  /// Reads what a node has, with or without a running agent.
  /// - Throws: `Failure` if it has no datastore, or one that cannot be read.
  package static func read(_ directory: DataDirectory) throws(Failure) -> Store {
    try directory.requireReadable()
    GuardedLogReader.reportDamage(of: directory.datastore, advice: advice)
    guard
      let stored = try StoredDatastore.open(directory.datastore, in: directory, orElse: advice)
    else {
      throw Failure("there is nothing to export: \(directory.path) has no datastore with objects")
    }
    return stored.store
  }
}
