import Basics
import Datastore
import Foundation
import Platform
import Synchronization
import TestSupport
import Testing

@testable import DatastoreServer

/// What the records count, and how their space comes back.
@Suite struct SpaceTests {
  let directories: RecordDirectories
  let records: RecordStore
  var store: Store
  /// Last, so that it is deleted after LMDB has closed it: another test may get its inode.
  let directory: ScratchDirectory

  init() throws {
    directory = try ScratchDirectory()
    directories = try RecordDirectories(in: directory.path)
    records = try RecordStore(directory: directories.current)
    store = try Store(disk: records)
  }

  private mutating func put(_ keys: Range<Int>, bytes: Int = 100, lease: LeaseID = 0) throws {
    for number in keys {
      var request = PutRequest(key: Array("/\(number)".utf8))
      request.value = ArraySlice(repeating: 1, count: bytes)
      request.lease = lease
      _ = try store.apply(.operation(.put(request)))
    }
  }

  private mutating func deleteAll() throws {
    _ = try store.apply(.operation(.delete(DeleteRequest(keys: .prefix(Array("/".utf8))))))
  }

  private mutating func flush() throws {
    let flush = store.takeFlush()
    try records.write(flush, position: [1])
    store.flushed(flush)
  }

  /// Compacts at the newest revision, and returns how many values and deletions are left.
  private mutating func compact() throws -> [Int] {
    _ = try store.apply(.compact(store.revision))
    try flush()
    while try records.clean() {}
    var left = [0, 0]
    try records.forEachRecord(from: RecordID(0)) { fields, _, _ in
      left[fields.isDeletion ? 1 : 0] += 1
      return true
    }
    return left
  }

  @Test("A compaction at a deletion's revision frees all values, and the next one the deletions")
  mutating func atDeletion() throws {
    try put(0..<2500)
    try deleteAll()
    #expect(try compact() == [0, 2500])
    try put(0..<1)
    #expect(try compact() == [1, 0])
    #expect(try records.size().counted == Record.countedSize(ofBytes: 102))
  }

  @Test("What release 0.2.0 skipped is freed, and what it wrote is counted")
  mutating func earlierRelease() throws {
    try put(0..<10)
    try deleteAll()
    try flush()
    let old = try records.environment.read { try $0.get(RecordStore.sizeKey, in: records.state) }
    try put(0..<1)
    _ = try store.apply(.compact(store.revision))
    try flush()
    let counted = try records.size().counted
    try records.environment.write { [store, records] in
      try $0.putSealed(RecordID(store.revision).row, for: RecordStore.cleanedKey, in: records.state)
      try $0.put(old ?? [], for: RecordStore.sizeKey, in: records.state)
    }
    #expect(try records.size().counted == counted)
    #expect(try compact() == [1, 0])
  }

  /// The sizes are `dbSizeInUse` of etcd 3.6.13 for each of 2,000 keys of 25 bytes.
  @Test(
    "A record counts what it takes in etcd, within a quarter",
    arguments: [
      (10, 104), (100, 188), (1000, 1396), (1300, 2070), (2100, 4114), (4100, 6187),
      (10_000, 10_291),
    ])
  func likeEtcd(value: Int, inEtcd: Int) {
    #expect(abs(Record.countedSize(ofBytes: 25 + value) - inEtcd) < inEtcd / 4)
  }

  @Test("A deletion reads no value, and still takes the keys out of the digest and their lease")
  mutating func deletionReadsNothing() throws {
    _ = try store.apply(.grantLease(7, seconds: 60))
    try put(0..<20)
    try put(20..<40, lease: 7)
    try flush()
    let disk = CountingRecords(records)
    store = try Store(disk: disk, summary: try #require(try records.restored()).summary)
    #expect(store.leases[7]?.records.count == 20)
    try deleteAll()
    #expect(disk.reads.withLock { $0 } == 0)
    #expect(store.digest == 0 && store.keyCount == 0 && store.leases[7]?.records == [])
  }

  @Test("A smaller file has what was written while it was made, and no free pages")
  mutating func shrinking() throws {
    try put(0..<100, bytes: 20_000)
    try flush()
    try deleteAll()
    try put(0..<20)
    _ = try compact()
    var smaller = try CompactedRecords(of: records, in: directories)
    var steps = 0
    while try !smaller.step(bytes: 500) {
      steps += 1
      try put(steps..<steps + 1, bytes: 7)
      try flush()
    }
    let new = try smaller.install()
    #expect(steps > 5)
    #expect(try new.size().file < records.size().file / 10)
    var summary = try #require(try new.restored()).summary
    summary.digest = nil
    #expect(try Store(disk: new, summary: summary).digest == store.digest)
    #expect(try RecordDirectories.newest(in: directory.path) == new.directory)
  }

  @Test("Without room on the disk, no copy begins")
  func noRoom() throws {
    let fault = #expect(throws: DatastoreFault.self) {
      try CompactedRecords(of: records, in: directories, reserve: 1 << 60)
    }
    #expect(fault?.cause == .fullDisk)
    #expect(try FileManager.default.contentsOfDirectory(atPath: directory.path) == ["records-1"])
  }

  @Test("Members shrink one after another, and only files that stay mostly free")
  func turns() {
    func second(place: Int, used: Int, free: (Int) -> Int) -> Int? {
      var schedule = ShrinkSchedule()
      return (0..<1000).first {
        schedule.isDue(used: used, free: free($0), place: place, at: .zero + .seconds($0))
      }
    }
    let turns = (0..<3).map { second(place: $0, used: 100_000_000) { _ in 200_000_000 } }
    #expect(turns == [20, 40, 60])
    #expect(second(place: 0, used: 100_000_000) { _ in 90_000_000 } == nil)
    #expect(second(place: 0, used: 1000) { _ in 60_000_000 } == nil)
    #expect(second(place: 0, used: 1000) { $0 % 10 == 0 ? 0 : 200_000_000 } == nil)
  }
}

/// Counts how often a record is read.
private final class CountingRecords: DurableRecords {
  let reads = Mutex(0)
  private let disk: RecordStore

  init(_ disk: RecordStore) { self.disk = disk }

  func newest(of key: Key) throws -> RecordPointer? { try disk.newest(of: key) }

  func withRecord(
    at id: RecordID, _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Void
  ) throws -> Bool {
    reads.withLock { $0 += 1 }
    return try disk.withRecord(at: id, body)
  }

  func forEachKey(
    in range: KeyRange, _ body: (Span<UInt8>, RecordPointer) throws -> Bool
  ) throws {
    try disk.forEachKey(in: range, body)
  }

  func forEachRecord(
    from first: RecordID,
    _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Bool
  ) throws {
    reads.withLock { $0 += 1 }
    try disk.forEachRecord(from: first, body)
  }
}
