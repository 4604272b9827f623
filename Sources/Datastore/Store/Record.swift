// The records of which the datastore consists.

/// The number of changes so far, plus one: the empty store has revision 1. Each request that
/// changes something raises it by 1.
package typealias Revision = UInt64

/// The id of a lease; 0 for none.
package typealias LeaseID = Int64

/// How long a lease lasts.
package struct LeaseLifetime: Hashable, Sendable {
  /// Its time after it was granted or renewed.
  package var seconds: Int64
  package var renewals: UInt64

  package init(seconds: Int64, renewals: UInt64 = 0) {
    self.seconds = seconds
    self.renewals = renewals
  }
}

/// The position of a record: a revision, and the place among the records of that revision.
package struct RecordID: Hashable, Comparable, Sendable {
  package var revision: Revision
  package var part: UInt32

  package init(_ revision: Revision, _ part: UInt32 = 0) {
    self.revision = revision
    self.part = part
  }

  package static func < (left: RecordID, right: RecordID) -> Bool {
    (left.revision, left.part) < (right.revision, right.part)
  }
}

/// What a record says apart from its key and value.
package struct RecordFields: Hashable, Sendable {
  package var id: RecordID
  /// The revision that created the key; 0 for a deletion.
  package var created: Revision
  /// The number of values that the key has had since it was created; 0 for a deletion.
  package var version: UInt64
  /// The lease that deletes the key when it ends.
  package var lease: LeaseID
  /// The record of the key before this one. Compaction may have removed it.
  package var previous: RecordID?

  package init(
    id: RecordID, created: Revision, version: UInt64, lease: LeaseID, previous: RecordID?
  ) {
    self.id = id
    self.created = created
    self.version = version
    self.lease = lease
    self.previous = previous
  }

  package var isDeletion: Bool { version == 0 }

  /// Returns the digest of all that a client sees of the record.
  func digest(_ key: Span<UInt8>, _ value: Span<UInt8>) -> UInt64 {
    let content = value.digest(after: key.digest(after: 0))
    return content.mixed(with: id.revision).mixed(with: created).mixed(with: version)
      .mixed(with: UInt64(bitPattern: lease))
  }
}

/// One change of one key: a value, or its deletion.
package struct Record: Hashable, Sendable {
  package var fields: RecordFields
  package var key: Key
  /// Shares the memory of the request that wrote it.
  package var value: ArraySlice<UInt8>

  package init(fields: RecordFields, key: Key, value: ArraySlice<UInt8>) {
    self.fields = fields
    self.key = key
    self.value = value
  }

  package var id: RecordID { fields.id }
  package var isDeletion: Bool { fields.isDeletion }
  /// The memory that it takes, about.
  var size: Int { key.count + value.count + 160 }

  /// What it counts towards the datastore's limit.
  package var countedSize: Int { Self.countedSize(ofBytes: key.count + value.count) }

  /// Returns what a record counts towards the datastore's limit: about the space that etcd needs
  /// for it, so that a limit holds as many objects as the same quota there.
  ///
  /// etcd adds some 50 bytes, and fills pages of 4 KiB to nine tenths. Larger records go in pairs
  /// onto as many pages as they need.
  /// - Parameter bytes: Those of its key and its value.
  package static func countedSize(ofBytes bytes: Int) -> Int {
    let page = 4096
    let size = bytes + 50
    let together = max(2, page * 9 / 10 / size)
    return (together * size + page - 1) / page * page / together
  }
}

/// What is needed to know a record's size in an answer.
package struct RecordOutline: Sendable {
  package var fields: RecordFields
  package var keySize: Int
  package var valueSize: Int

  package init(_ fields: RecordFields, _ keySize: Int, _ valueSize: Int) {
    self.fields = fields
    self.keySize = keySize
    self.valueSize = valueSize
  }
}

/// The newest record of a key, without its content.
package struct RecordPointer: Hashable, Sendable {
  package var id: RecordID
  package var isDeletion: Bool
  package var hasLease: Bool
  /// Nil if only the record itself has it.
  package var share: Share?

  /// What a value adds to the store's state. With it, a key is deleted without reading its value.
  package struct Share: Hashable, Sendable {
    package var digest: UInt64
    package var lease: LeaseID

    package init(digest: UInt64, lease: LeaseID) {
      self.digest = digest
      self.lease = lease
    }
  }

  package init(id: RecordID, isDeletion: Bool, hasLease: Bool) {
    self.id = id
    self.isDeletion = isDeletion
    self.hasLease = hasLease
  }

  package init(_ fields: RecordFields) {
    self.init(id: fields.id, isDeletion: fields.isDeletion, hasLease: fields.lease != 0)
  }

  /// Creates a pointer with the record's share.
  package init(sharing record: Record) {
    self.init(record.fields)
    guard !isDeletion else { return }
    share = Share(
      digest: record.fields.digest(record.key.span, record.value.span), lease: record.fields.lease)
  }
}

/// The keys from `start` up to, but not including, `end`.
package struct KeyRange: Hashable, Sendable {
  package let start: Key
  /// Nil if there is no end.
  package let end: Key?
  /// Whether the range is the one key `start`.
  package let isSingle: Bool

  /// Creates a range in etcd's notation: without `end` it is the one key, and an `end` of one zero
  /// byte means that there is no end.
  package init(_ start: Key, end: Key = []) {
    self.start = start
    isSingle = end.isEmpty
    self.end = end.isEmpty ? start + [0] : end == [0] ? nil : end
  }

  /// Returns the keys that begin with `prefix`.
  package static func prefix(_ prefix: Key) -> KeyRange {
    var end = prefix
    while let last = end.popLast() {
      if last < 255 { return KeyRange(prefix, end: end + [last + 1]) }
    }
    return KeyRange(prefix, end: [0])
  }

  package func contains(_ key: Key) -> Bool {
    if isSingle { return key == start }
    guard !key.precedes(start) else { return false }
    return end.map { key.precedes($0) } ?? true
  }
}
