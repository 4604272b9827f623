package import Basics
package import Datastore
package import Raft

/// How a datastore goes on from one node's files or from a backup, after a recovery or a restore.
package enum DatastoreSuccession {
  /// Applies a whole log to the stored records. A majority may not have its last entries, but
  /// clients may have got an answer to them.
  /// - Returns: The store, the last entry in it, and the reason if an entry cannot be applied.
  package static func replay(
    _ log: any StableLog, _ hardState: HardState, onto store: Store, at position: DatastorePosition
  ) -> (store: Store, index: Index, halt: String?) {
    guard log.term(at: position.index) == position.term, log.lastIndex > position.index else {
      return (store, position.index, nil)
    }
    var hardState = hardState
    hardState.commit = log.lastIndex
    var replica = DatastoreReplica(
      raft: Machine.Options(id: 1, seed: 1), store: store, position: position, hardState: hardState,
      log: log, at: .zero)
    let halt = replica.takeEffects().halt
    return (replica.store, replica.position.index, halt)
  }

  /// Returns the revision at which a datastore goes on after a loss.
  ///
  /// Clients may know revisions that only lost nodes had, or that an earlier restore of the same
  /// backup gave out. They must read everything again, and never take a new revision for an old
  /// one. So the revision is the time in microseconds, which rises faster than any datastore's
  /// revision. A clock that is not set, or is behind, leaves a gap of a billion instead.
  /// - Parameters:
  ///   - known: The last revision that the files have.
  ///   - time: The time of day.
  package static func firstRevision(after known: Revision, at time: Timestamp) -> Revision {
    let milliseconds = time.milliseconds
    // The years 2025 to 2255. Later revisions would be too large for many readers of JSON.
    guard (1_735_689_600_000..<9_000_000_000_000).contains(milliseconds),
      Revision(milliseconds) * 1000 > known + 1_000_000
    else { return known + 1_000_000_000 }
    return Revision(milliseconds) * 1000
  }

  /// Returns what the disk lacks of a store, at the revision with which the new datastore begins.
  package static func lastFlush(of store: inout Store, at time: Timestamp) -> Store.Flush {
    var flush = store.takeFlush()
    if !store.isLoading {
      flush.summary.revision = firstRevision(after: store.revision, at: time)
      flush.summary.compacted = flush.summary.revision
    }
    return flush
  }

  /// Returns the position at which the first node begins: after an entry that no node has, so that
  /// every node that joins gets the records.
  /// - Parameter founding: The index of the event since which the cluster has this datastore.
  package static func position(of node: PeerID, founding: UInt64) -> DatastorePosition {
    var position = DatastorePosition(
      configuration: Configuration(voters: [node]), rolesIndex: founding)
    position.index = 1
    position.term = 1
    return position
  }
}
