import Datastore
import DatastoreServer
import TestSupport
import Testing

@Suite struct RecordStoreTests {
  var records: RecordStore
  var store: Store
  /// Last, so that it is deleted after LMDB has closed it: another test may get its inode.
  let directory: ScratchDirectory

  init() throws {
    directory = try ScratchDirectory()
    records = try RecordStore(directory: directory.path)
    store = try Store(disk: records)
  }

  private mutating func put(_ key: Key, _ value: [UInt8] = [], lease: LeaseID = 0) throws {
    var request = PutRequest(key: key)
    request.value = value[...]
    request.lease = lease
    _ = try store.apply(.operation(.put(request)))
  }

  private mutating func flush(position: [UInt8] = [1]) throws {
    let flush = store.takeFlush()
    try records.write(flush, position: position)
    store.flushed(flush)
    #expect(store.unflushedCount == 0)
  }

  private func keys(_ range: KeyRange, in records: RecordStore? = nil) throws -> [Key] {
    var keys: [Key] = []
    try (records ?? self.records).forEachKey(in: range) { key, pointer in
      if !pointer.isDeletion { keys.append(key.array) }
      return true
    }
    return keys
  }

  /// Keys around 510 bytes, from which on keys share a row with others. In order.
  private static let longKeys: [Key] = {
    let first = [UInt8](repeating: 7, count: 510)
    return [
      Array(first.dropLast()), first, first + [0], first + [0, 0], first + [1], first + [255],
      first + [255, 255], first + [UInt8](repeating: 255, count: 5000), first.dropLast() + [8],
      first.dropLast() + [8, 0], [8],
    ]
  }()

  @Test("A snapshot keeps its objects through later flushes and compactions")
  mutating func snapshot() throws {
    try put([1], [1])
    try flush()
    try put([2], [1])
    let snapshot = try store.snapshot()
    for key: Key in [[1], [2], [3]] { try put(key, [2]) }
    _ = try store.apply(.compact(store.revision))
    try flush()
    while try records.clean() {}
    var found: [[UInt8]] = []
    _ = try snapshot.range(RangeRequest(keys: KeyRange([0], end: [0]))) {
      found.append($1.array + $2.array)
    }
    #expect(found == [[1, 1], [2, 1]])
  }

  @Test("Keys of any length are found, in order")
  mutating func longKeys() throws {
    for key in Self.longKeys.reversed() { try put(key, [UInt8(key.count & 255)]) }
    try flush()
    #expect(try keys(KeyRange([0], end: [0])) == Self.longKeys)
    for (place, key) in Self.longKeys.enumerated() {
      #expect(try records.newest(of: key)?.id.revision == 12 - UInt64(place))
      #expect(try keys(KeyRange(key, end: [0])) == Array(Self.longKeys[place...]))
      #expect(try keys(KeyRange([0], end: key)) == Array(Self.longKeys[..<place]))
      #expect(try records.newest(of: key + [9]) == nil)
    }
  }

  @Test("Keys that share a row are changed and removed one by one")
  mutating func sharedRows() throws {
    for key in Self.longKeys { try put(key) }
    try flush()
    var left = Self.longKeys
    while let key = left.popLast() {
      _ = try store.apply(.operation(.delete(DeleteRequest(keys: KeyRange(key)))))
      if let first = left.first { try put(first, [1]) }
      _ = try store.apply(.compact(store.revision))
      try flush()
      while try records.clean() {}
      #expect(try keys(KeyRange([0], end: [0])) == left)
      #expect(try records.newest(of: key)?.isDeletion ?? true)
    }
  }

  @Test("A compaction removes in steps what cannot be read any more, also across a restart")
  mutating func compaction() throws {
    for round in 0..<8 as Range<UInt8> {
      for number in 0..<1000 as Range<UInt16> {
        try put([1, UInt8(number >> 8), UInt8(number & 255)], [round])
      }
    }
    _ = try store.apply(.operation(.delete(DeleteRequest(keys: KeyRange([1, 0], end: [1, 1])))))
    try put([2])
    _ = try store.apply(.compact(store.revision))
    try flush()
    let before = try records.size().used
    var steps = 1
    while try records.clean() {
      steps += 1
      var count = 0
      var sum = 0
      _ = try store.range(RangeRequest(keys: .prefix([1]))) { _, _, value in
        count += 1
        sum += Int(value[0])
      }
      #expect((count, sum) == (744, 744 * 7))
      records.close()
      records = try RecordStore(directory: directory.path)
      store = try Store(disk: records, summary: try #require(try records.restored()).summary)
    }
    #expect(steps > 3)
    var left = 0
    try records.forEachRecord(from: RecordID(0)) { fields, _, _ in
      left += 1
      return true
    }
    #expect(left == 745)
    #expect(try records.size().used < before / 4)
    #expect(try records.clean() == false)
  }

  @Test("Everything up to a flush is there after a restart, with its position")
  mutating func reopened() throws {
    #expect(try records.restored() == nil)
    for lease in 1...3 as ClosedRange<LeaseID> {
      _ = try store.apply(.grantLease(lease, seconds: 10 * lease))
      try put([UInt8(lease)], lease: lease)
    }
    _ = try store.apply(.renewLease(2))
    try flush(position: [1])
    _ = try store.apply(.revokeLease(1))
    try put([2], [9], lease: 3)
    _ = try store.apply(.compact(4))
    try flush(position: [1, 2, 3])
    try put([9])

    records.close()
    records = try RecordStore(directory: directory.path)
    let restored = try #require(try records.restored())
    #expect(restored.position == [1, 2, 3])
    #expect(restored.summary.leases == [2: .init(seconds: 20, renewals: 1), 3: .init(seconds: 30)])
    store = try Store(disk: records, summary: restored.summary)
    #expect((store.revision, store.compacted) == (6, 4))
    let keys = try store.leases.mapValues { try store.keys(of: $0) }
    #expect(keys == [2: [], 3: [[2], [3]]])
  }

  @Test("What a failed flush had is in the next one")
  mutating func repeatedFlush() throws {
    _ = try store.apply(.grantLease(7, seconds: 10))
    try put([1], lease: 7)
    store.retry(store.takeFlush())
    try flush()
    let summary = try #require(try records.restored()).summary
    #expect(summary.leases == [7: .init(seconds: 10)])
    #expect(try keys(KeyRange([1])) == [[1]])
  }

  @Test("A flush can be written again, also after a compaction")
  mutating func writtenTwice() throws {
    try put([1], [1])
    _ = try store.apply(.operation(.delete(DeleteRequest(keys: KeyRange([1])))))
    try put([2], [2])
    _ = try store.apply(.compact(4))
    let first = store.takeFlush()
    try records.write(first, position: [1])
    while try records.clean() {}
    // As if the disk were full during the compaction.
    store.retry(first)
    try put([3], [3])
    try flush()
    #expect(try keys(KeyRange([0], end: [0])) == [[2], [3]])
    var revisions: [Revision] = []
    try records.forEachRecord(from: RecordID(0)) { fields, _, _ in
      revisions.append(fields.id.revision)
      return true
    }
    #expect(revisions == [4, 5])
  }

  @Test("A copy has the same records, and the original goes on", arguments: [0, Int.max])
  mutating func copied(cacheLimit: Int) throws {
    for key in Self.longKeys { try put(key, [1]) }
    try flush()
    let other = try ScratchDirectory()
    try records.copy(to: other.path, cachingUpTo: cacheLimit)
    try put([9])
    try flush()
    let copy = try RecordStore(directory: other.path)
    #expect(try keys(KeyRange([0], end: [0]), in: copy) == Self.longKeys)
    #expect(try copy.restored()?.summary.revision == 12)
    #expect(try keys(KeyRange([9])) == [[9]])
  }
}
