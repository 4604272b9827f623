import Datastore
import DatastoreServer
import Foundation
import Raft
import TestSupport

extension ScratchDirectory {
  /// The log's files, oldest first.
  var logFiles: [String] {
    get throws {
      try FileManager.default.contentsOfDirectory(atPath: path)
        .compactMap { $0.hasPrefix("log-") ? Int($0.dropFirst(4)) : nil }.sorted()
        .map { "\(path)/log-\($0)" }
    }
  }

  /// Flips a bit of a file.
  func flip(_ file: String, at offset: Int) throws {
    let handle = try FileHandle(forUpdating: URL(fileURLWithPath: file))
    defer { try? handle.close() }
    try handle.seek(toOffset: UInt64(offset))
    let byte = try handle.read(upToCount: 1)?.first ?? 0
    try handle.seek(toOffset: UInt64(offset))
    try handle.write(contentsOf: Data([byte ^ 4]))
  }
}

/// Returns entries of one term, each with a different payload.
func entries(_ range: ClosedRange<Index>, term: Term = 1, size: Int = 20) -> [Entry] {
  range.map { index in
    let byte = UInt8(truncatingIfNeeded: index &* 31 &+ term)
    return Entry(index: index, term: term, payload: [UInt8](repeating: byte, count: size))
  }
}

extension RequestLog {
  var allEntries: [Entry] {
    var found: [Entry] = []
    while let next = entries(from: firstIndex + Index(found.count), to: .max, maxBytes: .max) {
      found += next
    }
    return found
  }
}
