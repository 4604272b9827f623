import Datastore
import DatastoreServer
import Raft
import TestSupport
import Testing

/// A store with its files beside the model, and all requests so far.
private struct ModelRun {
  var generator: RequestGenerator
  var records: RecordStore
  var store: Store
  var model = StoreModel()
  var log: [StoreRequest] = []
  var flush: (content: Store.Flush, position: Int, isWritten: Bool)?
  var smaller: CompactedRecords?
  var shrinks = 0
  /// Last, so that it is deleted after LMDB has closed it: another test may get its inode.
  let directory: ScratchDirectory

  init(seed: UInt64) throws {
    directory = try ScratchDirectory()
    generator = RequestGenerator(random: SplitMix64(seed: seed))
    records = try RecordStore(directory: try RecordDirectories(in: directory.path).current)
    store = try Store(disk: records)
  }

  mutating func step() throws {
    switch Int.random(in: 0..<1000, using: &generator.random) {
    case 0..<20: try advanceFlush()
    case 20..<25: if smaller == nil { _ = try records.clean() }
    case 25..<30: try restart()
    case 30..<90: try advanceShrinking()
    case 90..<400: try compareRange()
    case 400..<450: try compareChanges()
    default:
      let request = generator.request(near: store.revision)
      log.append(request)
      try #require(try store.apply(request).plain == model.apply(request), "\(request)")
      try #require(store.revision == model.revision)
      try #require(store.compacted == model.compacted)
      #expect(store.leases.mapValues(\.terms) == model.leases)
    }
  }

  /// Takes the next step of a flush, so that requests come between all steps.
  private mutating func advanceFlush() throws {
    guard let flush else {
      self.flush = (store.takeFlush(), log.count, false)
      return
    }
    if flush.isWritten {
      store.flushed(flush.content)
      self.flush = nil
    } else if generator.chance(10) {
      // As if the disk were full.
      store.retry(flush.content)
      self.flush = nil
    } else {
      try records.write(flush.content, position: Array("\(flush.position)".utf8))
      self.flush?.isWritten = true
    }
  }

  /// Copies a few rows, so that flushes and crashes come between all steps.
  private mutating func advanceShrinking() throws {
    guard flush == nil else { return }
    guard smaller != nil else {
      guard generator.chance(30) else { return }
      smaller = try CompactedRecords(of: records, in: try RecordDirectories(in: directory.path))
      return
    }
    guard try smaller?.step(bytes: 6000) == true, let new = try smaller?.install() else { return }
    try #require(try new.size().counted == records.size().counted)
    smaller = nil
    shrinks = shrinks + 1
    // A crash may come before the old file is removed.
    if generator.chance(25) {
      new.close()
      return try restart()
    }
    try records.remove()
    records = new
    store.move(to: new)
  }

  /// Loses what is only in memory, and applies the requests again that the disk does not have.
  private mutating func restart() throws {
    records.close()
    smaller = nil
    defer { #expect((try? records.size().counted) == (try? records.countAll())) }
    records = try RecordStore(directory: try RecordDirectories(in: directory.path).current)
    let restored = try records.restored()
    let digest = store.digest
    if var summary = restored?.summary {
      let stored = summary.digest
      summary.digest = nil
      #expect(try Store(disk: records, summary: summary).digest == stored)
    }
    store = try Store(disk: records, summary: restored?.summary ?? Store.Summary())
    let position = restored.flatMap { Int(String(decoding: $0.position, as: UTF8.self)) } ?? 0
    for request in log[position...] { _ = try store.apply(request, returnsRecords: false) }
    flush = nil
    #expect(store.revision == model.revision && store.digest == digest)
    #expect(store.leases.mapValues(\.terms) == model.leases)
  }

  private mutating func compareRange() throws {
    let request = generator.range(near: store.revision)
    try compare(request)
    #expect(store.keyCount == model.range(RangeRequest(keys: .all)).summary.count)
  }

  func compare(_ request: RangeRequest) throws {
    let refusal = model.refusal(toReadAt: request.revision)
    #expect(store.refusal(toReadAt: request.revision) == refusal)
    guard refusal == nil else { return }
    var found: [Record] = []
    let summary = try store.range(request) { fields, key, value in
      let value = request.omitsValues ? [] : value.array[...]
      found.append(Record(fields: fields, key: key.array, value: value).plain)
    }
    let expected = model.range(request)
    try #require(found == expected.records, "\(request)")
    try #require(summary == expected.summary, "\(request)")
  }

  /// Compares what a watch gets.
  private mutating func compareChanges() throws {
    let first = Revision.random(
      in: max(1, store.compacted)...store.revision + 1, using: &generator.random)
    let limit = Int.random(in: 1...50, using: &generator.random)
    var changes: [[Record?]] = []
    try store.forEachRecord(from: RecordID(first)) { fields, key, value in
      let record = Record(fields: fields, key: key.array, value: value.array[...])
      changes.append([record.plain, try store.previous(of: fields)?.plain])
      return changes.count < limit
    }
    let places = model.records.indices.filter { model.records[$0].id.revision >= first }
    let expected = places.prefix(limit).map { place -> [Record?] in
      let record = model.records[place]
      let previous = model.records[..<place].last { $0.key == record.key }
      let isKept = record.id.revision > model.compacted && previous?.isDeletion == false
      return [record, isKept ? previous : nil]
    }
    try #require(changes == expected)
  }
}

@Suite struct ModelTests {
  @Test(
    "Whatever is flushed, compacted, shrunk or lost in a crash, it answers like a list of changes",
    arguments: [1, 2, 3, 4] as [UInt64])
  func random(seed: UInt64) throws {
    var run = try ModelRun(seed: seed)
    for _ in 0..<2_000 { try run.step() }
    #expect(run.model.revision > 400 && run.shrinks > 0)
    for revision in max(1, run.model.compacted)...run.model.revision {
      var request = RangeRequest(keys: .all)
      request.revision = revision
      try run.compare(request)
    }
  }
}

extension RecordStore {
  fileprivate func countAll() throws -> Int {
    var size = 0
    try forEachRecord(from: RecordID(0)) { _, key, value in
      size += Record.countedSize(ofBytes: key.count + value.count)
      return true
    }
    return size
  }
}

// MARK: - Results without what only the store knows

extension Record {
  fileprivate var plain: Record {
    var record = self
    record.fields.id.part = 0
    record.fields.previous = nil
    return record
  }
}

extension StoreResult {
  fileprivate var plain: StoreResult {
    if case .operation(let result) = self { .operation(result.plain) } else { self }
  }
}

extension OperationResult {
  fileprivate var plain: OperationResult {
    switch self {
    case .range(let records, let summary): .range(records.map(\.plain), summary)
    case .put(let previous): .put(previous: previous?.plain)
    case .delete(let count, let previous):
      .delete(count: count, previous: previous.map(\.plain))
    case .transaction(let succeeded, let results):
      .transaction(succeeded: succeeded, results.map(\.plain))
    }
  }
}
