// Reads a datastore from a node's files, where no majority is left to serve it, or only a disk.
// Also creates the files with which the datastore of a new cluster begins.

package import Basics
package import Datastore
package import Raft
import Replication

/// A datastore as the files of one node have it.
package struct StoredDatastore {
  package private(set) var store: Store
  /// The last entry of the log that is applied in `store`; 0 if the node has received none.
  package private(set) var index: Index
  private let records: RecordStore

  /// Reads the records, and applies the whole log to them.
  /// - Parameter directory: The datastore's directory. Nothing in it is changed.
  package init(directory: String) throws {
    // The log comes first: a running node removes entries only after the records have them.
    let log = try RequestLog(directory: directory, isReadOnly: true)
    records = try RecordStore(
      directory: try RecordDirectories.newest(in: directory), isReadOnly: true)
    guard let restored = try records.restored() else {
      throw DatastoreFault("\(directory) has no records")
    }
    let position = try DatastorePosition(decoding: restored.position)
    let halt: String?
    (store, index, halt) = DatastoreSuccession.replay(
      log, log.hardState, onto: try Store(disk: records, summary: restored.summary), at: position)
    if let halt { throw DatastoreFault(halt) }
  }

  /// The bytes of a copy that stay in memory until they are written.
  private static let flushSize = 8 << 20

  /// Creates the files of a new cluster's datastore, for its first node.
  /// - Parameters:
  ///   - directory: The directory to create.
  ///   - founding: The index of the event since which the cluster has a datastore.
  ///   - old: The content to begin with. If nil, the datastore refuses clients until an operator
  ///     has loaded a copy.
  ///   - known: The last revision that clients may know, if `old` is nil.
  ///   - now: The time of day.
  ///   - copy: Passes the parts of a copy to begin with, if `old` is nil.
  package static func create(
    in directory: String, for node: PeerID, founding: UInt64, from old: StoredDatastore?,
    after known: Revision = 0, at now: Timestamp = .epoch,
    loading copy: (((LoadRequest) throws -> Void) throws -> Void)? = nil
  ) throws {
    try RecordDirectories.create(directory)
    let recordsDirectory = try RecordDirectories(in: directory).current
    try old?.records.copy(to: recordsDirectory)
    let records = try RecordStore(directory: recordsDirectory)
    defer { records.close() }
    var empty = Store.Summary()
    empty.copy = Store.awaitedCopy
    empty.revision = DatastoreSuccession.firstRevision(after: known, at: now)
    empty.compacted = empty.revision
    let position = DatastoreSuccession.position(of: node, founding: founding)
    var store = try old?.store ?? (copy == nil ? Store(summary: empty) : Store(disk: records))
    try copy? { part in
      if case .refused(let why) = try store.apply(.load(part)) { throw why }
      guard store.unflushedSize > flushSize else { return }
      let flush = store.takeFlush()
      try records.write(flush, position: position.encoded())
      store.flushed(flush)
    }
    let flush = DatastoreSuccession.lastFlush(of: &store, at: now)
    try records.write(flush, position: position.encoded())
    for path in [recordsDirectory, directory, directory + "/.."] { try RequestLog.sync(path) }
  }
}

extension RecordStore {
  /// Returns the stored state. A new datastore first gets that of its founders, so that its files
  /// are complete from the beginning.
  func state(foundedBy founders: DatastoreRoles) throws -> (Store.Summary, DatastorePosition) {
    if let (summary, position) = try restored() {
      return (summary, try DatastorePosition(decoding: position))
    }
    let position = DatastorePosition(
      configuration: Configuration(voters: founders.voters, learners: founders.learners),
      rolesIndex: founders.index)
    var store = try Store()
    let flush = store.takeFlush()
    try write(flush, position: position.encoded())
    return (flush.summary, position)
  }
}
