import Basics
import Datastore
import DatastoreServer
import EventLog
package import Membership
import NIOPosix
import NodeKit
package import Platform
import Raft
import Replay
import Replication

/// The log that a recovery writes beside the old one: the same events, `cluster.recovered`, and a
/// copy of the datastore.
package struct RecoveredLog: Sendable {
  let envelope: Envelope
  /// The state after the old log's last entry.
  private let tail: Cluster
  private let hasObjects: Bool

  package init(endingWith envelope: Envelope, after tail: Cluster, hasObjects: Bool) {
    self.envelope = envelope
    self.tail = tail
    self.hasObjects = hasObjects
  }

  /// The index of `cluster.recovered`.
  var index: UInt64 { tail.lastIndex + 1 }

  package static var changedMeanwhile: Failure {
    Failure(
      "the nodes have changed meanwhile, so nothing was recovered. Look again: muster recover",
      .dangerous)
  }

  /// Creates `log.new` from the log of the stopped node, which must still end with `tail`.
  /// - Returns: the last revision of the objects that it keeps; nil if there are none.
  func create(in directory: DataDirectory) async throws -> UInt64? {
    // A reader, such as another node's survey, keeps the log of a stopped node open for a moment.
    // Until then, this process cannot open it again.
    for _ in 0..<40 {
      if (try? EventLog.open(directory: directory.log, mode: .readOnly))?.close() != nil { break }
      try? await Task.sleep(for: .milliseconds(50))
    }
    return try await NIOThreadPool.singleton.runIfActive { try write(in: directory) }
  }

  private func write(in directory: DataDirectory) throws -> UInt64? {
    try directory.removeNewLog()
    let log = try EventLog.open(directory: directory.log, mode: .readOnly)
    defer { log.close() }
    guard (log.lastIndex, log.lastTerm) == (tail.lastIndex, tail.term) else {
      throw Self.changedMeanwhile
    }
    try EventHistory(LogSource(log, applied: .max)).restore(to: directory.newLog) { state, term in
      Entry(
        index: index, term: max(term, log.hardState.term) + 1, kind: .change,
        change: ConfigurationChange(of: envelope.event, in: state), payload: envelope.encoded())
    } progress: { _ in
    }
    try directory.requireRoomToArchive()
    guard tail.datastore != nil else { return nil }
    let objects =
      hasObjects
      ? try StoredDatastore.open(directory.datastore, in: directory, orElse: "Nothing was changed")
      : nil
    try InitialNodeFiles.create(
      objects.map { .copy(of: $0) } ?? .awaitsCopy(after: 0), directory,
      for: NodeID(log.identity.node), founding: index)
    try directory.requireRoomToArchive()
    return objects?.store.revision
  }
}
