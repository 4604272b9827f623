import Datastore
import DatastoreServer
import TestSupport
import Testing

/// What stays readable after a compaction, both before and after the disk removed old records.
@Suite struct CompactionTests {
  let records: RecordStore
  var store: Store
  /// Last, so that it is deleted after LMDB has closed it: another test may get its inode.
  let directory: ScratchDirectory

  /// Revisions: 2 a=1, 3 b=1, 4 c=1, 5 a=2, 6 b deleted, 7 a=3, 8 c deleted, 9 b=2.
  init() throws {
    directory = try ScratchDirectory()
    records = try RecordStore(directory: directory.path)
    store = try Store(disk: records)
    let changes: [Datastore.Operation] = [
      .put("a", "1"), .put("b", "1"), .put("c", "1"), .put("a", "2"), .delete("b"), .put("a", "3"),
      .delete("c"), .put("b", "2"),
    ]
    for change in changes { try store.apply(change) }
  }

  private mutating func compact(_ revision: Revision, cleans: Bool) throws {
    #expect(try store.apply(.compact(revision)) == .compacted)
    guard cleans else { return }
    let flush = store.takeFlush()
    try records.write(flush, position: [])
    store.flushed(flush)
    while try records.clean() {}
  }

  @Test("Older revisions cannot be read, and newer ones are as before", arguments: [false, true])
  mutating func oldRevisions(cleans: Bool) throws {
    let before = try (6...9).map { try store.read(.all, at: $0) }
    try compact(6, cleans: cleans)
    for revision in 1...5 as ClosedRange<Revision> {
      #expect(throws: StoreRefusal.compacted) { try store.read(.all, at: revision) }
    }
    #expect(try (6...9).map { try store.read(.all, at: $0) } == before)
    #expect(try store.read(.all) == ["a=3 2/7/3", "b=2 9/9/1"])
    #expect(throws: StoreRefusal.futureRevision) { try store.read(.all, at: 10) }
  }

  @Test(
    "A watch from the compacted revision gets its deletion, and later changes have the old value",
    arguments: [false, true])
  mutating func watches(cleans: Bool) throws {
    try compact(6, cleans: cleans)
    #expect(
      try store.changes(from: 6) == [
        "b deleted 6", "a=3 2/7/3 after a=2 2/5/2", "c deleted 8 after c=1 4/4/1", "b=2 9/9/1",
      ])
  }

  @Test("A compaction beyond the newest revision, or not after the last one, is refused")
  mutating func refused() throws {
    #expect(try store.apply(.compact(10)) == .refused(.futureRevision))
    try compact(6, cleans: false)
    #expect(try store.apply(.compact(6)) == .refused(.compacted))
    #expect(try store.apply(.compact(5)) == .refused(.compacted))
    #expect(store.compacted == 6)
    try compact(9, cleans: true)
    #expect(try store.read(.all, at: 9) == ["a=3 2/7/3", "b=2 9/9/1"])
  }
}
