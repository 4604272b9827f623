// What the replicas of a simulated datastore must agree on.

import Datastore
import Raft
import Replication

/// All changes so far, and the state after each applied entry.
struct DatastoreHistory {
  struct Change: Equatable {
    var part: UInt32
    var key: Key
    var value: [UInt8]
    var created: Revision
    var version: UInt64
    var lease: LeaseID
    var isDeletion: Bool { version == 0 }
  }
  struct State: Equatable {
    var position: DatastorePosition
    var revision: Revision
    var compacted: Revision
    var digest: UInt64
    var leases: [LeaseID: Store.Lease]
  }

  /// The revision at which the datastore began, and its objects then.
  private(set) var first: Revision = 1
  private var firstValues: [Key: (revision: Revision, change: Change)] = [:]
  /// The changes of each later revision.
  var changes: [[Change]] = []
  var states: [Index: State] = [:]
  var newestIndex: Index = 0
  /// The newest revision that a client has seen.
  var acknowledged: Revision = 1
  var newestRevision: Revision { Revision(changes.count) + first }

  /// Returns all keys that exist at a revision.
  func values(at revision: Revision) -> [Key: (revision: Revision, change: Change)] {
    guard revision >= first else { return [:] }
    var values = firstValues
    for (place, changes) in changes.prefix(Int(revision - first)).enumerated() {
      for change in changes {
        values[change.key] = change.isDeletion ? nil : (first + Revision(place) + 1, change)
      }
    }
    return values
  }
}

extension DatastoreHistory {
  /// Begins the history after a recovery or a restore. Clients remember the revisions they saw.
  init(_ values: [Record], at revision: Revision, after earlier: DatastoreHistory) {
    first = revision
    acknowledged = earlier.acknowledged
    for record in values {
      firstValues[record.key] = (
        record.id.revision, Change(record.fields, record.key.span, record.value.span)
      )
    }
  }
}

extension DatastoreHistory.Change {
  init(_ fields: RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) {
    self.init(
      part: fields.id.part, key: key.array, value: value.array, created: fields.created,
      version: fields.version, lease: fields.lease)
  }
}

extension DatastoreWorld {
  /// Compares what a replica applied with what the others did.
  func observe(_ place: Int) {
    guard let replica = nodes[place].replica, !nodes[place].isOdd else { return }
    let index = replica.position.index
    nodes[place].comparedIndex = index
    // Until its first snapshot, a node may know the founders of an earlier incarnation.
    if replica.store.revision < history.first { return }
    let state = DatastoreHistory.State(
      position: replica.position, revision: replica.store.revision,
      compacted: replica.store.compacted, digest: replica.store.digest, leases: replica.store.leases
    )
    do { try compareChanges(of: replica.store, place) } catch {
      return fail("\(place + 1) cannot read its records: \(error)")
    }
    if let known = history.states[index], known != state {
      return fail("\(place + 1) has another state at \(index): \(state) instead of \(known)")
    }
    history.states[index] = state
    if index > history.newestIndex {
      history.newestIndex = index
      for client in clients { client.checkLease(in: replica.store) }
    }
    if world == nil, replica.isLeader, let roles = roles.last, replica.follows(roles) {
      removeNodes(roles)
    }
  }

  private func compareChanges(of store: Store, _ place: Int) throws {
    let first = nodes[place].comparedRevision + 1
    guard store.revision >= first else { return }
    nodes[place].comparedRevision = store.revision
    var found: [[DatastoreHistory.Change]] = []
    try store.forEachRecord(from: RecordID(first)) { fields, key, value in
      let count = Int(fields.id.revision - first) + 1
      if found.count < count - 1 { fail("\(place + 1) skips a revision before \(fields.id)") }
      if found.count < count { found.append([]) }
      found[found.count - 1].append(DatastoreHistory.Change(fields, key, value))
      return violation == nil
    }
    guard first + Revision(found.count) == store.revision + 1 else {
      return fail("\(place + 1) has \(found.count) changes from \(first) to \(store.revision)")
    }
    for (place, changes) in found.enumerated() {
      let index = Int(first - history.first) + place - 1
      if index == history.changes.count {
        history.changes.append(changes)
      } else if history.changes[index] != changes {
        fail(
          "revision \(first + Revision(place)) is \(changes) instead of \(history.changes[index])")
      }
    }
  }

  /// Compares everything that can be read from a replica, as after a start or a snapshot.
  func compareAll(_ place: Int) {
    guard let store = nodes[place].replica?.store, !nodes[place].isOdd else { return }
    nodes[place].comparedRevision = store.revision
    nodes[place].comparedIndex = .max
    do {
      try compareValues(of: store, at: store.revision)
      if store.compacted > 0 { try compareValues(of: store, at: store.compacted) }
      try compareRetainedChanges(of: store)
    } catch {
      fail("\(place + 1) cannot read its records: \(error)")
    }
  }

  func compareValues(of store: Store, at revision: Revision) throws {
    var values = history.values(at: revision)
    var request = RangeRequest(keys: KeyRange([0], end: [0]))
    request.revision = revision
    _ = try store.range(request) { fields, key, value in
      let expected = values.removeValue(forKey: key.array)
      if expected?.change != DatastoreHistory.Change(fields, key, value) {
        fail(
          "at \(revision), \(fields) of \(key.array.text) is not \(String(describing: expected))")
      }
      if revision == store.revision, fields.lease != 0, store.leases[fields.lease] == nil {
        fail("the key \(key.array.text) has the lease \(fields.lease), which ended")
      }
    }
    if let key = values.keys.first { fail("at \(revision), the key \(key.text) is missing") }
  }

  /// Checks that a watch could replay all changes since the last compaction.
  private func compareRetainedChanges(of store: Store) throws {
    guard store.revision >= history.first else { return }
    let first = max(history.first, store.compacted) + 1
    var expected = Array(
      history.changes[Int(first - history.first - 1)..<Int(store.revision - history.first)])
    var values = history.values(at: first - 1)
    try store.forEachRecord(from: RecordID(first)) { fields, key, value in
      let change = DatastoreHistory.Change(fields, key, value)
      let place = Int(fields.id.revision - first)
      if expected[place].first == change {
        expected[place].removeFirst()
      } else {
        fail("revision \(fields.id.revision) has \(change) instead of \(expected[place])")
      }
      let previous = try store.previous(of: fields)
      if previous?.id.revision != values[change.key]?.revision {
        fail("\(fields) follows \(String(describing: previous))")
      }
      values[change.key] = change.isDeletion ? nil : (fields.id.revision, change)
      return violation == nil
    }
    if !expected.allSatisfy(\.isEmpty) { fail("changes since \(first) are missing") }
  }
}

extension [UInt8] {
  var text: String { String(decoding: self, as: UTF8.self) }
}
