import EventLog
import Foundation
import Raft
import TestSupport
import Testing

/// Recovery from the journal after a crash. The log has three entries in LMDB and three batches of
/// two entries in its journal.
@Suite struct JournalTests {
  let directory: ScratchDirectory
  private let all = entries(1...9)

  init() async throws {
    directory = try ScratchDirectory()
    let log = try newLog(directory)
    let state = HardState(term: 1, vote: 1, commit: 2)
    _ = await log.write(entries(1...3), hardState: state, facts: ["name": [1]])
    let commit = try log.space().commits
    var hash = try #require(try log.chainHash(at: 3))
    log.close()
    let journal = try Journal(path: directory.log + "/journal")
    var block = 0
    for first in [4, 6, 8] as [Index] {
      let values = entries(first...first + 1).map { entry in
        let (value, next) = EntryLayout.short.encode(entry, after: hash)
        hash = next
        return value
      }
      block = try #require(
        try journal.write(
          values, committed: first, at: .init(transactionID: commit, block: block, first: first)))
    }
    #expect(block == 3)
  }

  /// Flips one bit of the batch in a block.
  private func flip(_ block: UInt64) throws {
    try patch(directory.log + "/journal", at: 4096 * block + 80) { $0[$0.startIndex] ^= 4 }
  }

  @Test("Readers and a starting node see the entries that only the journal has")
  func recovered() async throws {
    for mode in [.readOnly, .readWrite, .readOnly] as [EventLog.Mode] {
      let log = try EventLog.open(directory: directory.log, mode: mode)
      defer { log.close() }
      #expect(try log.allEntries() == all)
      #expect(log.entries(from: 3, to: 6, maxBytes: .max) == Array(all[2...4]))
      #expect(log.term(at: 9) == 1)
      #expect(log.hardState == HardState(term: 1, vote: 1, commit: 8))
      #expect(log.findings == [])
      let found = try log.verify()
      #expect(found.lastIndex == 9)
      #expect(found.damage == nil)
    }
  }

  @Test("The log ends before a torn batch, which was never acknowledged")
  func torn() async throws {
    try flip(2)
    let log = try EventLog.open(directory: directory.log, mode: .readWrite)
    #expect(try log.allEntries() == Array(all[..<7]))
    #expect(log.findings == [])
    #expect(await log.write(entries(8...8, term: 2)).error == nil)
    log.close()
    // The rest of the torn batch is ignored.
    let again = try EventLog.open(directory: directory.log, mode: .readWrite)
    #expect(try again.allEntries() == Array(all[..<7]) + entries(8...8, term: 2))
  }

  @Test("Opening reports lost entries if a whole batch follows a damaged one")
  func damaged() throws {
    try flip(1)
    let log = try EventLog.open(directory: directory.log, mode: .readWrite)
    #expect(try log.allEntries() == Array(all[..<5]))
    #expect(log.findings.first?.lostUpTo == 7)
  }

  @Test("If the journal was deleted, writes wait for LMDB")
  func deleted() async throws {
    let log = try EventLog.open(directory: directory.log, mode: .readWrite)
    try FileManager.default.removeItem(atPath: directory.log + "/journal")
    for index in 10...12 as ClosedRange<Index> {
      let before = try log.space().commits
      #expect(await log.write(entries(index...index)).error == nil)
      #expect(try log.space().commits == before + 1)
    }
  }

  @Test("A log works without a journal, and creates a new one")
  func missing() async throws {
    let path = directory.log + "/journal"
    try FileManager.default.removeItem(atPath: path)
    try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: false)
    let log = try EventLog.open(directory: directory.log, mode: .readWrite)
    #expect(await log.write(entries(4...9)).error == nil)
    log.close()
    try FileManager.default.removeItem(atPath: path)
    let again = try EventLog.open(directory: directory.log, mode: .readWrite)
    #expect(try again.allEntries() == all)
    #expect(FileManager.default.fileExists(atPath: path))
  }
}
