// What clients ask of the store. The meaning is that of etcd's API, version 3.

package struct RangeRequest: Hashable, Sendable {
  package enum Field: UInt64, Sendable {
    case key, version, created, modified, value
  }
  package struct Order: Hashable, Sendable {
    package var field: Field
    package var isDescending: Bool
    package init(_ field: Field, isDescending: Bool) {
      self.field = field
      self.isDescending = isDescending
    }
  }

  package var keys: KeyRange
  /// The most records to return; 0 for all.
  package var limit = 0
  /// The revision to read at; 0 for the newest.
  package var revision: Revision = 0
  /// Nil for the order of the keys.
  package var order: Order?
  package var omitsValues = false
  package var onlyCounts = false
  /// Only records that were changed, and keys that were created, in these revisions.
  package var modified: ClosedRange<Revision> = 0...Revision.max
  package var created: ClosedRange<Revision> = 0...Revision.max
  /// Whether an answer from this node's own state is enough, even if it is old.
  package var isLocal = false

  package init(keys: KeyRange) { self.keys = keys }
}

package struct PutRequest: Hashable, Sendable {
  package var key: Key
  package var value: ArraySlice<UInt8> = []
  package var lease: LeaseID = 0
  package var returnsPrevious = false
  /// Whether the key keeps its value, or its lease.
  package var keepsValue = false
  package var keepsLease = false

  package init(key: Key) { self.key = key }
}

package struct DeleteRequest: Hashable, Sendable {
  package var keys: KeyRange
  package var returnsPrevious = false

  package init(keys: KeyRange) { self.keys = keys }
}

/// A condition of a transaction. It holds if it holds for each key of the range. Without any key, a
/// condition on the value is false, and all numbers are 0.
package struct Comparison: Hashable, Sendable {
  package enum Relation: UInt64, Sendable {
    case equal, greater, less, notEqual
  }
  package enum Operand: Hashable, Sendable {
    case version(Int64), created(Int64), modified(Int64), lease(Int64)
    case value(ArraySlice<UInt8>)
  }
  package var keys: KeyRange
  package var relation: Relation
  package var operand: Operand

  package init(keys: KeyRange, _ relation: Relation, _ operand: Operand) {
    self.keys = keys
    self.relation = relation
    self.operand = operand
  }
}

package struct Transaction: Hashable, Sendable {
  package var conditions: [Comparison] = []
  package var success: [Operation] = []
  package var failure: [Operation] = []

  package init() {}
}

package indirect enum Operation: Hashable, Sendable {
  case range(RangeRequest)
  case put(PutRequest)
  case delete(DeleteRequest)
  case transaction(Transaction)
}

/// A request that goes through the log, because it changes the store.
package enum StoreRequest: Hashable, Sendable {
  case operation(Operation)
  case compact(Revision)
  /// Grants a lease of so many seconds.
  case grantLease(LeaseID, seconds: Int64)
  /// Ends a lease and deletes its keys.
  /// - Parameter renewals: If set, the lease only ends if it was renewed so often: its time is up,
  ///   unless a later renewal is on its way.
  case revokeLease(LeaseID, renewals: UInt64? = nil)
  /// Starts a lease's time anew.
  case renewLease(LeaseID)
  /// Takes over a part of another store.
  case load(LoadRequest)
}

/// A part of a copy of another store. The records keep their revisions and versions.
///
/// From the first part to the last one, the store refuses all other requests. A client that saw
/// only some of the objects might delete others, because their owners are missing.
package struct LoadRequest: Hashable, Sendable {
  package struct GrantedLease: Hashable, Sendable {
    package var id: LeaseID
    package var seconds: Int64

    package init(id: LeaseID, seconds: Int64) {
      self.id = id
      self.seconds = seconds
    }
  }

  /// A random number that all parts of a copy share, and no other copy has.
  package var copy: UInt64
  /// Whether this is the first part. It removes everything that the store has.
  package var isFirst = false
  /// Whether the first part may remove keys.
  package var replacesKeys = false
  package var leases: [GrantedLease] = []
  /// Values only, in the order of their revisions. All records of a revision are in one part.
  package var records: [Record] = []
  /// The revision of the whole copy, with its last part; else 0.
  package var revision: Revision = 0

  package init(copy: UInt64) { self.copy = copy }
}

/// The result of an operation.
package indirect enum OperationResult: Hashable, Sendable {
  case range([Record], RangeSummary)
  case put(previous: Record?)
  case delete(count: Int, previous: [Record])
  case transaction(succeeded: Bool, [OperationResult])
}

/// What a range has beside the returned records.
package struct RangeSummary: Hashable, Sendable {
  /// The number of keys in the whole range.
  package var count: Int
  /// Whether the limit left out some.
  package var hasMore: Bool

  package init(count: Int = 0, hasMore: Bool = false) {
    self.count = count
    self.hasMore = hasMore
  }
}

/// The result of a request.
package enum StoreResult: Hashable, Sendable {
  case operation(OperationResult)
  case compacted
  case lease(LeaseID, seconds: Int64)
  case loaded
  case refused(StoreRefusal)
}

/// Why the store refuses a request. Nothing has changed then.
package enum StoreRefusal: Hashable, Sendable {
  case compacted
  case futureRevision
  case keyNotFound
  case leaseNotFound
  case leaseExists
  /// A copy of another store is being loaded.
  case loading
  /// The store has keys, so it takes no copy.
  case hasKeys
  /// The part does not follow the ones before it, or another copy was begun since.
  case wrongPart
  /// The records that a transaction or deletion returns exceed `Store.maxResultBytes`. Unlike after
  /// other refusals, its changes are made: other nodes do not collect the records.
  case resultTooLarge
}

/// The answer to a submitted request.
package enum StoreAnswer: Hashable, Sendable {
  /// The result, and the store's revision right after the request.
  case result(StoreResult, at: Revision)
  /// The request may or may not be applied later.
  case timedOut
  /// The node has too many requests to take another one.
  case tooMany
  /// The request is not valid.
  case malformed(String)
}
