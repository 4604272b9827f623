import Datastore
import DatastoreServer
import Foundation
import Raft
import TestSupport
import Testing

/// Damaged and missing files of a node's datastore.
@Suite struct DamageTests {
  /// A stopped node's datastore.
  private let directory: ScratchDirectory

  init() throws {
    directory = try ScratchDirectory()
    let log = try RequestLog(directory: directory.path, fileSize: 64 << 10)
    let directories = try RecordDirectories(in: directory.path)
    let records = try RecordStore(directory: directories.current)
    var store = try Store(disk: records)
    for index in 1...60 as ClosedRange<Index> {
      try log.append(entries(index...index, size: 3000), HardState(term: 1, vote: 1, commit: index))
      try Self.apply(index, to: &store)
      guard index % 15 == 0 else { continue }
      let flush = store.takeFlush()
      try records.write(flush, position: [1], mark: log.mark(at: index, 1))
      store.flushed(flush)
    }
    while try records.clean() {}
    records.close()
  }

  /// Each entry of the log writes a key, short or long, with a value of up to six pages.
  private static func apply(_ index: Index, to store: inout Store) throws {
    let number = UInt8(index)
    let key = [UInt8](repeating: number % 20, count: number % 4 == 0 ? 600 : 30)
    if index % 11 == 0 {
      _ = try store.apply(.operation(.delete(DeleteRequest(keys: KeyRange(key)))))
    } else if index == 50 {
      _ = try store.apply(.compact(store.revision - 20))
    } else {
      var request = PutRequest(key: key)
      request.value = [UInt8](repeating: number, count: Int(index) * 400)[...]
      _ = try store.apply(.operation(.put(request)))
    }
  }

  private static func contents(_ store: Store) throws -> [Record] {
    var contents: [Record] = []
    _ = try store.range(RangeRequest(keys: KeyRange([0], end: [0]))) { fields, key, value in
      contents.append(Record(fields: fields, key: key.array, value: value.array[...]))
    }
    return contents
  }

  private static func contents(of directory: String) throws -> [Record] {
    let records = try RecordStore(directory: try RecordDirectories.newest(in: directory))
    let summary = try records.restored()?.summary ?? Store.Summary()
    return try contents(try Store(disk: records, summary: summary))
  }

  private static func expectedContents() throws -> [Record] {
    var store = try Store()
    for index in 1...60 as ClosedRange<Index> { try apply(index, to: &store) }
    return try contents(store)
  }

  /// Examines the files in another process, and then reads them as a node does. The process may
  /// only fail if damage was neither found nor harmless.
  private static func examine(_ directory: String, isWhole: Bool) throws {
    let signals = [SIGSEGV, SIGBUS, SIGABRT]
    for number in signals { signal(number) { _ in _exit(0) } }
    do {
      try DatastoreFiles.examine(directory, isWhole: isWhole)
    } catch {
      precondition(DatastoreFault(describing: error).cause == .damage, "\(error)")
      return
    }
    // The examination found nothing, so a node opens the files, and no signal may end it.
    for number in signals { signal(number, SIG_DFL) }
    var found: [Record]?
    do {
      found = try contents(of: directory)
    } catch {
      precondition(!isWhole, "\(error)")
    }
    let expected = try expectedContents()
    precondition(found == nil || found == expected)
  }

  private var data: String { directory.path + "/records-1/data.mdb" }

  @Test("Intact files pass, and have everything")
  func intact() throws {
    for isWhole in [false, true] { try DatastoreFiles.examine(directory.path, isWhole: isWhole) }
    let found = try Self.contents(of: directory.path)
    #expect(try !found.isEmpty && found == Self.expectedContents())
  }

  @Test(
    "A flipped bit in the records is found, or harmless", arguments: 1...30 as ClosedRange<UInt64>)
  func flippedRecords(seed: UInt64) async throws {
    var random = SplitMix64(seed: seed)
    let size = try FileManager.default.attributesOfItem(atPath: data)[.size] as? Int ?? 0
    let page = Int(random.next() % UInt64(size / 4096))
    // Half of the flips hit the start of a page, which lists its contents.
    try directory.flip(data, at: page * 4096 + Int(random.next() % (seed % 2 == 0 ? 100 : 4096)))
    await #expect(processExitsWith: .success) {
      [path = directory.path as String, isWhole = (seed % 3 > 0) as Bool] in
      try DamageTests.examine(path, isWhole: isWhole)
    }
  }

  @Test("Truncated records are found", arguments: [0, 1, 2, 5, 20])
  func truncatedRecords(pages: Int) async throws {
    truncate(data, off_t(pages * 4096))
    await #expect(processExitsWith: .success) { [path = directory.path as String] in
      try DamageTests.examine(path, isWhole: false)
    }
  }

  @Test("A flipped bit in the log is found, or after its end")
  func flippedLog() throws {
    let files = try directory.logFiles
    try #require(files.count > 2)
    var random = SplitMix64(seed: 1)
    for _ in 0..<60 {
      let file = files[Int(random.next() % UInt64(files.count))]
      let place = Int(random.next() % 65536)
      try directory.flip(file, at: place)
      do {
        try DatastoreFiles.examine(directory.path, isWhole: false)
        let log = try RequestLog(directory: directory.path, isReadOnly: true)
        #expect(log.allEntries == entries(log.firstIndex...60, size: 3000))
      } catch {
        #expect(DatastoreFault(describing: error).cause == .damage)
      }
      try directory.flip(file, at: place)
    }
  }

  @Test("A missing or truncated file is found")
  func missing() throws {
    let files = try directory.logFiles
    let last = try #require(files.last)
    for path in [data, directory.path + "/records-1", last, files[0]] {
      try FileManager.default.moveItem(atPath: path, toPath: directory.path + "/kept")
      // The oldest entries have been applied, so a log without them is whole.
      if path != files[0] {
        let error = #expect(throws: (any Error).self, "\(path)") {
          try DatastoreFiles.examine(directory.path, isWhole: false)
        }
        #expect(error.map { DatastoreFault(describing: $0).cause } == .damage)
      }
      try? FileManager.default.removeItem(atPath: path)
      try FileManager.default.moveItem(atPath: directory.path + "/kept", toPath: path)
    }
    truncate(last, 4096)
    #expect(throws: DatastoreFault.self) {
      try DatastoreFiles.examine(directory.path, isWhole: false)
    }
  }

  @Test("An entry that is damaged while the log is open is not read")
  func openLog() throws {
    let log = try RequestLog(directory: directory.path, isReadOnly: true)
    let first = log.firstIndex
    let file = try #require(try directory.logFiles.first)
    // The first batch has 76 bytes before its only entry.
    try directory.flip(file, at: 76 + 1000)
    #expect(log.entries(from: first, to: .max, maxBytes: .max) == nil)
    #expect(log.entries(from: first + 1, to: .max, maxBytes: 0)?.count == 1)
  }
}
