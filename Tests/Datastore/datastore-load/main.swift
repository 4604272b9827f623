// Writes the datastore's files under load, and prints what is durable. A test that kills this
// program knows from the output what the files must contain.
//
//     datastore-load DIRECTORY FILE_SIZE ENTRIES
//
// Each entry of the log is one request, which follows from its index N: a multiple of 64 compacts,
// a multiple of 7 deletes the key N % 50, and any other sets that key to N. The log's files have
// FILE_SIZE bytes. It prints these lines, each in one write:
//
//     v KEY N           the key had the value N after the start
//     o INDEX REVISION  the log ended with this entry, and the store had this revision
//     a N               the new entries up to N are durable
//
//     datastore-load DIRECTORY
//
// is killed while it reads the records, like an export that an operator interrupts.

import Datastore
import DatastoreServer
import Glibc
import Raft

func printLine(_ line: String) {
  let bytes = Array((line + "\n").utf8)
  guard write(STDOUT_FILENO, bytes, bytes.count) == bytes.count else { exit(1) }
}

struct DatastoreLoad {
  let log: RequestLog
  let records: RecordStore
  var store: Store

  /// Opens the files, and applies the entries whose effects the records lack.
  init(directory: String, fileSize: Int) throws {
    log = try RequestLog(directory: directory, fileSize: fileSize)
    records = try RecordStore(directory: directory)
    let restored = try records.restored()
    store = try Store(disk: records, summary: restored?.summary ?? Store.Summary())
    let position = restored?.position.reduce(0 as Index) { $0 << 8 | Index($1) } ?? 0
    guard position < log.lastIndex else { return }
    for index in position + 1...log.lastIndex {
      guard log.entries(from: index, to: index + 1, maxBytes: 0) == [Self.entry(index)] else {
        printLine("f entry \(index) is missing or damaged")
        exit(1)
      }
      try apply(index)
    }
  }

  /// Returns an entry, whose size differs from that of its neighbours.
  private static func entry(_ index: Index) -> Entry {
    let payload = [UInt8](
      repeating: UInt8(truncatingIfNeeded: index), count: Int(index * 7919 % 5000))
    return Entry(index: index, term: 1, payload: payload)
  }

  private mutating func apply(_ index: Index) throws {
    let key: Key = [UInt8(index % 50)]
    if index % 64 == 0 {
      _ = try store.apply(.compact(store.revision - 30))
    } else if index % 7 == 0 {
      _ = try store.apply(.operation(.delete(DeleteRequest(keys: KeyRange(key)))))
    } else {
      var request = PutRequest(key: key)
      request.value = Array("\(index)".utf8)[...]
      _ = try store.apply(.operation(.put(request)))
    }
  }

  func printState() throws {
    _ = try store.range(RangeRequest(keys: .prefix([]))) { _, key, value in
      printLine("v \(key[0]) \(String(decoding: value.array, as: UTF8.self))")
    }
    printLine("o \(log.lastIndex) \(store.revision)")
  }

  /// Appends and applies one batch.
  mutating func append(_ count: Index) throws {
    let indexes = log.lastIndex + 1...log.lastIndex + count
    try log.append(
      indexes.map(Self.entry), HardState(term: 1, vote: 1, commit: indexes.upperBound))
    printLine("a \(indexes.upperBound)")
    for index in indexes { try apply(index) }
  }

  mutating func flush() throws {
    let index = log.lastIndex
    let flush = store.takeFlush()
    let position = (0..<8).map { UInt8(truncatingIfNeeded: index >> (56 - 8 * $0)) }
    try records.write(flush, position: position)
    log.store(Snapshot(index: index, term: 1, configuration: Configuration(voters: [1])))
    store.flushed(flush)
    while try records.clean() {}
  }
}

let arguments = CommandLine.arguments
if arguments.count == 2 {
  try RecordStore(directory: arguments[1], isReadOnly: true).forEachRecord(from: RecordID(0)) {
    _, _, _ in raise(SIGKILL) == 0
  }
}
guard arguments.count == 4, let fileSize = Int(arguments[2]), let entries = Index(arguments[3])
else {
  print("usage: datastore-load DIRECTORY FILE_SIZE ENTRIES")
  exit(2)
}
var load = try DatastoreLoad(directory: arguments[1], fileSize: fileSize)
try load.printState()
let end = load.log.lastIndex + entries
var batch: Index = 0
while load.log.lastIndex < end {
  batch += 1
  try load.append(1 + batch * 5 % 9)
  if batch % 8 == 0 { try load.flush() }
}
