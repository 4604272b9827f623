import EventLog
import Foundation
import Raft
import TestSupport

extension ScratchDirectory {
  var log: String { file("log") }
}

let identity = LogIdentity(cluster: 0xC1, node: 0xA1)

extension EventLog {
  /// Submits a write and waits for the result.
  func write(
    base: LogBase? = nil, _ entries: [Entry] = [], hardState: HardState? = nil,
    checkpoint: Checkpoint? = nil, newest: Checkpoint? = nil,
    facts: [String: [UInt8]] = [:]
  ) async -> Result<Void, LogError> {
    await withCheckedContinuation { continuation in
      submit(
        LogWrite(
          base: base, entries: entries, hardState: hardState, checkpoint: checkpoint,
          newest: newest, facts: facts
        ) { continuation.resume(returning: $0) })
    }
  }

  func allEntries() throws -> [Entry] {
    var found: [Entry] = []
    try forEach(from: 1) {
      found.append($0)
      return true
    }
    return found
  }
}

extension Result where Success == Void, Failure == LogError {
  var error: LogError? {
    if case .failure(let fault) = self { return fault }
    return nil
  }
}

/// Returns entries of one term, each with a different payload.
func entries(_ range: ClosedRange<Index>, term: Term = 1, size: Int = 20) -> [Entry] {
  range.map { index in
    Entry(
      index: index, term: term,
      payload: (0..<size).map { UInt8(truncatingIfNeeded: Int(index) + $0 * Int(term)) })
  }
}

func newLog(_ directory: ScratchDirectory, mapSize: Int = 16 << 30) throws -> EventLog {
  try EventLog.create(directory: directory.log, identity: identity)
  return try EventLog.open(directory: directory.log, mode: .readWrite, mapSize: mapSize)
}

/// Overwrites bytes of a file.
func patch(_ path: String, at offset: UInt64, _ change: (inout Data) -> Void) throws {
  let file = try FileHandle(forUpdating: URL(fileURLWithPath: path))
  defer { try? file.close() }
  try file.seek(toOffset: offset)
  var data = try file.read(upToCount: 64) ?? Data()
  change(&data)
  try file.seek(toOffset: offset)
  try file.write(contentsOf: data)
}
