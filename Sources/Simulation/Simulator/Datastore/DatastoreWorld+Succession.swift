// What a recovery and a restore do with the objects.

import Basics
import Datastore
import Membership
import Projections
import Raft
import Replication

extension DatastoreWorld {
  /// The objects with which a new datastore begins.
  struct Export {
    var records: SimulatedRecords.State
    /// Has what the records lack.
    var store: Store
  }

  /// Returns the end of a node's log; nil if it has no objects.
  func logEnd(_ place: Int) -> NodeInventory.LogEnd? {
    let log = nodes[place].log
    guard log.lastIndex > 0 else { return nil }
    return .init(term: log.term(at: log.lastIndex) ?? 0, index: log.lastIndex)
  }

  /// Returns the newest committed revision that a node's files have.
  func committedRevision(_ place: Int) -> Revision {
    let log = nodes[place].log
    let held = history.states.filter { log.term(at: $0.key) == $0.value.position.term }
    return max(nodes[place].records.state.summary.revision, held.values.map(\.revision).max() ?? 1)
  }

  /// Returns what the files of a node have, and checks that no committed write of them is missing.
  func recoveredRecords(of place: Int) -> Export? {
    let state = nodes[place].records.state
    let log = nodes[place].log
    do {
      let (store, _, halt) = DatastoreSuccession.replay(
        log, log.hardState, onto: try Store(disk: SimulatedRecords(state), summary: state.summary),
        at: try DatastorePosition(decoding: state.position))
      if let halt { fail("\(place + 1) cannot apply its log: \(halt)") }
      let kept = committedRevision(place)
      if kept >= store.compacted { try compareValues(of: store, at: kept) }
      return Export(records: state, store: store)
    } catch {
      fail("\(place + 1) cannot read its files: \(error)")
      return nil
    }
  }

  /// Returns the objects of a running node, as a restore loads them from a backup.
  func export(_ place: Int) -> Export? {
    guard let source = nodes[place].replica?.store else { return nil }
    var part = LoadRequest(copy: 2)
    part.isFirst = true
    part.revision = source.revision
    part.leases = source.leases.map { .init(id: $0.key, seconds: $0.value.terms.seconds) }
    do {
      _ = try source.forEachReadable { part.records.append($0) }
      part.records.sort { $0.id < $1.id }
      var store = try Store()
      if try store.apply(.load(part)) != .loaded || store.digest != source.digest {
        fail("the backup of \(place + 1) has other objects")
      }
      return Export(records: SimulatedRecords.State(position: []), store: store)
    } catch {
      fail("\(place + 1) cannot be backed up: \(error)")
      return nil
    }
  }

  /// Begins a new datastore on a node. All nodes are down.
  func begin(with export: Export?, on place: Int, founding: UInt64) {
    checkOutcomes()
    guard var export, violation == nil else { return }
    let records = SimulatedRecords(export.records)
    var flush = DatastoreSuccession.lastFlush(
      of: &export.store, at: NodeClock.wall(at: now))
    if bug == .reusesRevisions {
      flush.summary.revision = export.store.revision
      flush.summary.compacted = export.store.revision
    }
    records.write(flush, at: DatastoreSuccession.position(of: nodes[place].id, founding: founding))
    nodes[place].records = records
    nodes[place].hasFiles = true
    var values: [Record] = []
    _ = try? export.store.forEachReadable { values.append($0) }
    history = DatastoreHistory(values, at: flush.summary.revision, after: history)
    for client in clients { client.forgetOperations() }
    clients[place].assume(values)
  }
}
