import DatastoreServer
import Foundation
import Raft
import TestSupport
import Testing

@Suite struct RequestLogTests {
  let directory: ScratchDirectory
  /// Small files, so that tests have many.
  private let fileSize = 256 << 10
  /// Each batch begins at a multiple of this.
  private let block = 4096

  init() throws { directory = try ScratchDirectory() }

  private func open() throws -> RequestLog {
    try RequestLog(directory: directory.path, fileSize: fileSize)
  }

  /// Checks what a log has, also after it was opened again.
  private func expect(
    _ log: RequestLog, _ entries: [Entry], sourceLocation: SourceLocation = #_sourceLocation
  ) throws {
    for log in [log, try open()] {
      #expect(log.allEntries == entries, sourceLocation: sourceLocation)
      #expect(log.lastIndex == entries.last?.index ?? log.firstIndex - 1)
      for entry in entries { #expect(log.term(at: entry.index) == entry.term) }
    }
  }

  @Test("A log that lost its end is not taken for a shorter one", arguments: [0, 4096, 5000, nil])
  func cutShort(size: Int?) throws {
    let log = try open()
    for index in 1...5 as ClosedRange<Index> {
      try log.append(entries(index...index, size: fileSize / 3), nil)
    }
    let last = try #require(try directory.logFiles.last)
    if let size { truncate(last, off_t(size)) } else { unlink(last) }
    let fault = #expect(throws: DatastoreFault.self) { try open() }
    #expect(fault?.cause == .damage && fault?.description.contains(last) == true)
  }

  @Test("A file whose creation a crash interrupted is no damage", arguments: [0, 8192])
  func interruptedCreation(size: Int) throws {
    try open().append(entries(1...2, size: 10), nil)
    try Data(count: size).write(to: URL(filePath: directory.path + "/log-2"))
    let log = try open()
    try log.append(entries(3...3, size: 10), nil)
    try expect(log, entries(1...2, size: 10) + entries(3...3, size: 10))
  }

  @Test("Entries of all kinds, the vote and the commit index survive")
  func survive() throws {
    let steps: [ConfigurationChange.Step] = [
      .addVoter(1), .addLearner(.max), .remove(3), .update(4),
    ]
    var all = [Entry(index: 1, term: 1, kind: .newTerm)]
    for transition in [.automatic, .jointImplicit, .jointExplicit]
      as [ConfigurationChange.Transition]
    {
      all.append(
        Entry(
          index: all[all.count - 1].index + 1, term: 2, kind: .change,
          change: ConfigurationChange(transition: transition, steps: steps), payload: [1, 2]))
    }
    let log = try open()
    #expect((log.firstIndex, log.lastIndex, log.term(at: 0)) == (1, 0, 0))
    try log.append(all, HardState(term: 2, vote: 3, commit: 1))
    try log.append([], HardState(term: 7, vote: 9, commit: 2))
    all += entries(5...6, term: 7)
    try log.append(entries(5...6, term: 7), nil)
    try expect(log, all)
    #expect(log.hardState == HardState(term: 7, vote: 9, commit: 2))
    #expect(try open().hardState == log.hardState)
  }

  @Test("New entries replace the log from the first one on")
  func replace() throws {
    let log = try open()
    try log.append(entries(1...9), HardState(term: 1, vote: 1, commit: 3))
    try log.append(entries(5...6, term: 2), nil)
    try expect(log, entries(1...4) + entries(5...6, term: 2))
    try log.append(entries(7...8, term: 2), nil)
    try log.append(entries(4...4, term: 3), nil)
    try expect(log, entries(1...3) + entries(4...4, term: 3))
  }

  @Test("A reader gets at least one entry, then as many as fit")
  func limits() throws {
    let log = try open()
    try log.append(entries(1...9, size: 1000), nil)
    func indexes(_ from: Index, _ to: Index, _ maxBytes: Int) -> [Index]? {
      log.entries(from: from, to: to, maxBytes: maxBytes)?.map(\.index)
    }
    #expect(indexes(3, 10, 0) == [3])
    #expect(indexes(3, 10, 3100) == [3, 4, 5])
    #expect(indexes(3, 5, .max) == [3, 4])
    #expect(indexes(8, .max, .max) == [8, 9])
    #expect(indexes(10, 11, .max) == nil)
    #expect(indexes(0, 5, .max) == nil)
  }

  @Test("The log ends before a torn last batch, and continues there")
  func torn() throws {
    var log = try open()
    for index in 1...3 as ClosedRange<Index> { try log.append(entries(index...index), nil) }
    try directory.flip(try directory.logFiles[0], at: 2 * block + 90)
    log = try open()
    try expect(log, entries(1...2))
    try log.append(entries(3...4, term: 2), nil)
    try expect(log, entries(1...2) + entries(3...4, term: 2))
  }

  @Test(
    "A log is refused if it is damaged before intact batches", arguments: [1, 2], [0, 1, 2, 3, 4])
  func damaged(batchesPerFile: Int, batch: Int) throws {
    let size = 192 << 10 / batchesPerFile
    let log = try open()
    for index in 1...6 as ClosedRange<Index> {
      try log.append(entries(index...index, size: size), nil)
    }
    let files = try directory.logFiles
    try #require(files.count == 6 / batchesPerFile)
    try directory.flip(
      files[batch / batchesPerFile], at: batch % batchesPerFile * (size + block) + 1000)
    #expect(throws: DatastoreFault.self) { try open() }
  }

  @Test("A log is refused if one of its files is missing")
  func missingFile() throws {
    let log = try open()
    for index in 1...3 as ClosedRange<Index> {
      try log.append(entries(index...index, size: fileSize / 2), nil)
    }
    try FileManager.default.removeItem(atPath: try directory.logFiles[1])
    #expect(throws: DatastoreFault.self) { try open() }
  }

  @Test(
    "After a snapshot the log continues there, whatever it had before",
    arguments: [(5, 1), (5, 2), (20, 3)] as [(Index, Term)])
  func snapshot(index: Index, term: Term) throws {
    let log = try open()
    try log.append(entries(1...9), HardState(term: 1, vote: 1, commit: 3))
    let snapshot = Snapshot(index: index, term: term, configuration: Configuration(voters: [1]))
    try log.restart(after: snapshot)
    #expect((log.firstIndex, log.lastIndex, log.term(at: index)) == (index + 1, index, term))
    #expect(log.snapshot() == snapshot)
    #expect(log.allEntries == [])
    let again = try open()
    #expect((again.lastIndex, again.term(at: index)) == (index, term))
    let new = entries(index + 1...index + 2, term: 4)
    try log.append(new, nil)
    #expect(try open().allEntries.suffix(2) == new)
    #expect(try open().lastIndex == index + 2)
  }

  @Test("Entries that a member still needs stay, and so do their files until then")
  func needed() throws {
    let log = try open()
    let configuration = Configuration(voters: [1])
    for index in 1...20 as ClosedRange<Index> {
      try log.append(entries(index...index, size: 128 << 10), nil)
      let snapshot = Snapshot(index: index, term: 1, configuration: configuration)
      log.store(snapshot, keepingAfter: 5)
    }
    #expect(log.firstIndex == 6 && log.term(at: 5) == 1)
    #expect(try directory.logFiles.count > 10)
    log.store(Snapshot(index: 20, term: 1, configuration: configuration))
    #expect(log.firstIndex > 15)
    #expect(try directory.logFiles.count <= 5)
    #expect(log.allEntries == entries(log.firstIndex...20, size: 128 << 10))
  }

  @Test("Old entries go once the disk has their effects, and their files are used again")
  func trimmed() throws {
    let log = try open()
    var last: Index = 0
    for round in 1...12 {
      // Each round fills a file.
      for _ in 0..<2 {
        try log.append(entries(last + 1...last + 3, size: 32 << 10), nil)
        last += 3
      }
      if round > 1 {
        log.store(Snapshot(index: last - 4, term: 1, configuration: Configuration(voters: [1])))
      }
      #expect(log.lastIndex == last)
    }
    #expect(try directory.logFiles.count <= 4)
    #expect(log.firstIndex > last - 24 && log.firstIndex <= last - 3)
    #expect(log.term(at: log.firstIndex - 1) == 1)
    #expect(log.term(at: log.firstIndex - 2) == nil)
    #expect(log.allEntries == entries(log.firstIndex...last, size: 32 << 10))
    let again = try open()
    #expect(again.allEntries == entries(again.firstIndex...last, size: 32 << 10))
    // Without a newer state on the disk, nothing goes.
    let first = log.firstIndex
    for _ in 0..<8 {
      try log.append(entries(last + 1...last + 3, size: 32 << 10), nil)
      last += 3
    }
    #expect(log.firstIndex == first)
    try expect(log, entries(first...last, size: 32 << 10))
  }

  @Test("Appends of any size fit, and are cut into batches that are whole after a crash")
  func large() throws {
    let log = try open()
    let all = entries(1...12, size: 32 << 10) + entries(13...13, size: 300 << 10)
    try log.append(all, HardState(term: 1, vote: 1, commit: 13))
    try expect(log, all)
    #expect(try open().hardState.commit == 13)
    // As if the power failed during the last batch, and then during the one before, which is the
    // second of its file.
    for (last, offset) in [(12, 0), (9, 100 << 10)] as [(Index, Int)] {
      let file = try #require(try directory.logFiles.last)
      try directory.flip(file, at: offset + 500)
      let cut = try open()
      #expect(cut.lastIndex == last)
      #expect(cut.hardState == HardState(term: 1, vote: 1, commit: last))
      let names = try FileManager.default.contentsOfDirectory(atPath: directory.path)
      for name in names where name.hasPrefix("extent-") { unlink("\(directory.path)/\(name)") }
      try FileManager.default.removeItem(atPath: file)
    }
  }

  @Test("Many small entries take little space")
  func small() throws {
    let log = try open()
    for round in 0..<5 as Range<Index> {
      try log.append(entries(round * 1000 + 1...round * 1000 + 1000), nil)
    }
    #expect(try directory.logFiles.count == 1)
    try expect(log, entries(1...5000))
  }
}
