// Reads what is left of a datastore whose files are damaged.

import Basics
package import Datastore
import Raft
import Replication

/// The objects that damaged files still have. It serves for an export, never for a running node.
package struct SalvagedDatastore {
  package private(set) var store: Store
  /// What is lost or uncertain apart from damaged records, in words.
  package private(set) var losses: [String] = []

  /// Reads the intact records, and applies as much of the log as possible.
  /// - Parameter directory: The datastore's directory. Nothing in it is changed.
  package init(directory: String) throws {
    let records = try SalvagedRecords(in: try RecordDirectories.newest(in: directory))
    store = try Store(disk: records, summary: records.summary)
    if records.isPartial { losses.append("objects that have no name here may be lost") }
    var isCut = true
    if var position = records.position.flatMap({ try? DatastorePosition(decoding: $0) }) {
      let log = try SalvagedLog(directory: directory, after: position.index, term: position.term)
      var unproven: [Range<Revision>] = []
      for index in log.unproven.sorted() where index <= log.lastIndex {
        apply(log, through: index - 1, from: &position)
        let before = store.revision
        apply(log, through: index, from: &position)
        unproven.append(before + 1..<max(before, store.revision) + 1)
      }
      apply(log, through: log.lastIndex, from: &position)
      isCut = log.isCut || position.index < log.lastIndex
      if !unproven.isEmpty { try noteObjects(writtenIn: unproven) }
    }
    if isCut { losses.append("the changes after revision \(store.revision) are lost") }
  }

  /// Applies entries up to an index, or up to the first one that needs a damaged record.
  private mutating func apply(
    _ log: SalvagedLog, through index: Index, from position: inout DatastorePosition
  ) {
    guard index > position.index else { return }
    var replica = DatastoreReplica(
      raft: Machine.Options(id: 1, seed: 1), store: store, position: position,
      hardState: HardState(term: log.term(at: log.lastIndex) ?? 0, vote: 0, commit: index),
      log: log, at: .zero)
    guard replica.takeEffects().halt == nil else {
      // The entry that failed may have left a part of its changes.
      return apply(log, through: min(replica.position.index, index - 1), from: &position)
    }
    store = replica.store
    position = replica.position
  }

  private mutating func noteObjects(writtenIn revisions: [Range<Revision>]) throws {
    var names: [String] = []
    _ = try store.forEachReadable { record in
      guard revisions.contains(where: { $0.contains(record.id.revision) }) else { return }
      names.append(String(decoding: record.key, as: UTF8.self))
    }
    guard !names.isEmpty else { return }
    losses.append(
      "check these objects, whose damage was corrected without proof: "
        + names.prefix(20).joined(separator: " ") + (names.count > 20 ? " ..." : ""))
  }
}
