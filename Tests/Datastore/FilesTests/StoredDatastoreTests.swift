import Basics
import Datastore
import DatastoreServer
import Foundation
import Raft
import Replication
import TestSupport
import Testing

@Suite("A datastore read from its files")
struct StoredDatastoreTests {
  /// The only voter of a datastore, on a real disk.
  private struct Voter {
    let log: RequestLog
    let records: RecordStore
    var replica: DatastoreReplica
    private var now = Instant.zero

    init(in directory: String) throws {
      log = try RequestLog(directory: directory, fileSize: 1 << 20)
      records = try RecordStore(directory: try RecordDirectories(in: directory).current)
      let position = DatastorePosition(configuration: Configuration(voters: [7]), rolesIndex: 1)
      replica = DatastoreReplica(
        raft: Machine.Options(id: 7, seed: 7), store: try Store(disk: records), position: position,
        hardState: log.hardState, log: log, at: .zero)
      try flush()
      replica.step(.campaign, at: .zero)
      try settle()
    }

    mutating func put(_ key: String) throws {
      var request = ProtobufWriter()
      request.add(1, key)
      request.add(2, "value of \(key)")
      replica.step(.submit(1, .put, request.bytes[...]), at: now)
      try settle()
    }

    mutating func flush() throws {
      let flush = replica.takeFlush()
      try records.write(flush, position: replica.position.encoded())
      replica.flushed(flush)
    }

    private mutating func settle() throws {
      for _ in 0..<20 {
        now += .milliseconds(50)
        replica.step(.tick, at: now)
        for job in replica.takeEffects().appends {
          if job.mustSync { try log.append(job.entries, job.hardState) }
          replica.step(.appended(job.ack), at: now)
        }
      }
    }
  }

  private func contents(_ store: Store) throws -> [String: Revision] {
    var revisions: [String: Revision] = [:]
    _ = try store.range(RangeRequest(keys: KeyRange([0], end: [0]))) { fields, key, _ in
      revisions[String(decoding: key.array, as: UTF8.self)] = fields.id.revision
    }
    return revisions
  }

  @Test("has all that the node had, and a new cluster goes on with it at a later revision")
  func survives() throws {
    let old = try ScratchDirectory()
    let new = try ScratchDirectory()
    var voter = try Voter(in: old.path)
    try voter.put("a")
    try voter.flush()
    // These are only in the log.
    for key in ["b", "a", "c"] { try voter.put(key) }
    let expected = try contents(voter.replica.store)
    try #require(expected == ["a": 4, "b": 3, "c": 5])
    voter.records.close()

    let stored = try StoredDatastore(directory: old.path)
    #expect(try contents(stored.store) == expected)
    #expect(stored.store.revision == 5 && stored.index == voter.replica.position.index)

    let directory = new.path + "/datastore"
    try StoredDatastore.create(in: directory, for: 9, founding: 30, from: stored)
    let copy = try StoredDatastore(directory: directory)
    #expect(try contents(copy.store) == expected)
    // Clients that know a revision of a lost node must read everything again.
    #expect(copy.store.compacted == copy.store.revision && copy.store.revision > 1_000_000)
    #expect(copy.index == 1, "a node that joins gets the records and not only the log")
  }

  @Test("never goes on at a revision that an earlier restore or recovery gave out")
  func revisions() {
    var now = Timestamp(seconds: 1_800_000_000)
    var seen: Revision = 40
    // Restores one backup twice, then a recovery of the result, and the backup again.
    for isRecovery in [false, false, true, false] {
      let first = DatastoreSuccession.firstRevision(after: isRecovery ? seen - 500 : 40, at: now)
      #expect(first > seen && first < 1 << 53)
      now = now + .seconds(5)
      seen = first + 100_000
    }
    for wrong in [0, -1, .max].map(Timestamp.init(milliseconds:)) + [now - .seconds(86_400)] {
      #expect(DatastoreSuccession.firstRevision(after: seen, at: wrong) == seen + 1_000_000_000)
    }
  }

  /// Writes two keys to the records, and three more only to the log.
  private func fill(_ directory: String) throws -> [String: Revision] {
    var voter = try Voter(in: directory)
    for key in ["old-1", "old-2"] { try voter.put(key) }
    try voter.flush()
    for key in ["new-1", "new-2", "new-3"] { try voter.put(key) }
    defer { voter.records.close() }
    return try contents(voter.replica.store)
  }

  /// Returns the revision of each readable object, after it has checked the value.
  private func salvage(
    _ directory: String
  ) throws -> (objects: [String: Revision], lost: [String]) {
    let salvaged = try SalvagedDatastore(directory: directory)
    var objects: [String: Revision] = [:]
    let damaged = try salvaged.store.forEachReadable { record in
      #expect(Array(record.value) == Array("value of ".utf8) + record.key)
      objects[String(decoding: record.key, as: UTF8.self)] = record.id.revision
    }
    return (objects, salvaged.losses + damaged.map { String(decoding: $0, as: UTF8.self) })
  }

  @Test("loses nothing by one damaged byte of its log, and by more only what follows")
  func damagedLog() throws {
    let directory = try ScratchDirectory()
    let all = try fill(directory.path)
    let url = URL(filePath: directory.path + "/log-1")
    let log = try Data(contentsOf: url).prefix(16 * 4096)
    let end = try #require(log.firstRange(of: Data("value of new-2".utf8))).upperBound
    let batch = end / 4096 * 4096..<end
    for place in batch {
      var bytes = log
      bytes[place] ^= UInt8(1 + place % 255)
      try bytes.write(to: url)
      let found = try salvage(directory.path)
      try #require(found.objects == all && found.lost.isEmpty, "\(place): \(found)")
    }
    var bytes = log
    // The records have the entries of the first batch.
    for range in [0..<4096, batch] { bytes.resetBytes(in: range) }
    try bytes.write(to: url)
    let found = try salvage(directory.path)
    #expect(found.objects == all.filter { $0.value <= 4 })
    #expect(found.lost == ["the changes after revision 4 are lost"])
  }

  @Test("loses at most one object by a damaged byte of its records, and names it")
  func damagedRecords() throws {
    let directory = try ScratchDirectory()
    let all = try fill(directory.path)
    let url = URL(filePath: directory.path + "/records-1/data.mdb")
    let records = try Data(contentsOf: url)
    var counts: Set<Int> = []
    // The name is in the table of the keys, in the record, and in its value.
    for range in records.prefix(128 << 10).ranges(of: Data("old-1".utf8)) {
      var bytes = records
      bytes[range.lowerBound] ^= 64
      try bytes.write(to: url)
      let found = try salvage(directory.path)
      #expect(found.objects == all.filter { !found.lost.contains($0.key) })
      counts.insert(found.lost.count)
    }
    #expect(counts == [0, 1])
  }

  @Test("loses at most one object by a damaged byte of a page's structure, and names it")
  func damagedPages() throws {
    let directory = try ScratchDirectory()
    var voter = try Voter(in: directory.path)
    // Both tables get a branch page, and free pages have older rows.
    for number in 0..<24 {
      try voter.put("\(number % 20)" + String(repeating: "k", count: 250))
      if number >= 22 { try voter.flush() }
    }
    let all = try contents(voter.replica.store)
    voter.records.close()
    try #require(truncate(directory.path + "/log-1", 36 * 4096) == 0)
    let file = try FileHandle(forUpdating: URL(filePath: directory.path + "/records-1/data.mdb"))
    let bytes = try #require(try file.readToEnd())
    func set(_ place: Int, to byte: UInt8) throws {
      try file.seek(toOffset: UInt64(place))
      try file.write(contentsOf: [byte])
    }
    for start in stride(from: 0, to: bytes.count, by: 4096) {
      // The kind, the count and the first offset; the first node; a transaction's root and number.
      let node = min(Int(bytes[start + 16]) | Int(bytes[start + 17]) << 8, 4088)
      let offsets =
        start < 8192 ? [16, 41, 128, 144] : [10, 12, 17] + [0, 2, 4, 6].map { node + $0 }
      for place in offsets.map({ start + $0 }) {
        try set(place, to: bytes[place] ^ 3)
        let found = try salvage(directory.path)
        try #require(
          found.lost.count <= 1 && found.objects == all.filter { !found.lost.contains($0.key) },
          "\(place): \(found.lost)")
        try set(place, to: bytes[place])
      }
    }
  }

  @Test("refuses clients if a new cluster begins without objects")
  func awaitsCopy() throws {
    let directory = try ScratchDirectory()
    try StoredDatastore.create(
      in: directory.path + "/new", for: 9, founding: 2, from: nil, after: 40)
    var store = try StoredDatastore(directory: directory.path + "/new").store
    #expect(store.awaitsCopy)
    #expect(try store.apply(.grantLease(1, seconds: 5)) == .refused(.loading))
    var copy = LoadRequest(copy: 77)
    copy.isFirst = true
    copy.revision = 12
    #expect(try store.apply(.load(copy)) == .loaded)
    // Clients that know the old objects must read everything again.
    #expect(!store.isLoading && store.revision > 40 && store.compacted == store.revision)
  }
}
