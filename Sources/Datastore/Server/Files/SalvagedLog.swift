// Reads the entries that are left in a damaged log of requests, for an export.
//
// A request means something only after all earlier ones, because it names their revisions. So a
// batch cannot be skipped. Its checksum locates one damaged byte, which is corrected. After more
// damage than that, the log ends.

import Glibc
import Platform
package import Raft

/// The entries after a position of the log, in memory.
package struct SalvagedLog: StableLog {
  private let base: (index: Index, term: Term)
  private var kept: [Entry] = []
  /// The term that the files have at the base; nil if they end before it.
  private var termAtBase: Term?
  /// Entries of corrected batches that are too large for their checksum to prove the correction.
  package private(set) var unproven: Set<Index> = []
  /// Whether the files have newer entries, which follow lost ones.
  package private(set) var isCut = false

  /// Other damage passes for one damaged byte in a batch of this size once in 250 times.
  private static let provenSize = 64 << 10

  /// Reads the files in a datastore's directory, and changes nothing.
  package init(directory: String, after index: Index, term: Term) throws {
    base = (index, term)
    let numbers = try RecordDirectories.names(in: directory).compactMap { name in
      name.hasPrefix("log-") ? UInt64(name.dropFirst(4)) : nil
    }
    for number in numbers.sorted() {
      var bytes = Self.read("\(directory)/log-\(number)")
      var offset = 0
      while offset < bytes.count {
        let intact = LogBatch(in: bytes.span, at: offset)
        guard let batch = intact ?? LogBatch.corrected(in: &bytes, at: offset), batch.file == number
        else {
          offset += LogBatch.blockSize
          continue
        }
        let content = Array(bytes[offset..<offset + batch.size])
        take(batch, content, isProven: intact != nil || batch.size <= Self.provenSize)
        offset += batch.size.roundedUpToBlocks
      }
    }
    if termAtBase != term { kept = [] }
  }

  /// Returns a file's blocks, with zeros for those that cannot be read.
  private static func read(_ path: String) -> [UInt8] {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { return [] }
    defer { close(descriptor) }
    var bytes: [UInt8] = []
    for offset in stride(from: 0, to: lseek(descriptor, 0, SEEK_END), by: LogBatch.blockSize) {
      var block = [UInt8](repeating: 0, count: LogBatch.blockSize)
      _ = pread(descriptor, &block, LogBatch.blockSize, offset)
      bytes += block
    }
    return bytes
  }

  private mutating func take(_ batch: LogBatch, _ bytes: [UInt8], isProven: Bool) {
    var (index, term) = batch.previous
    isCut = index > base.index && self.term(at: index) != term
    if isCut { return }
    kept.removeLast(Int(lastIndex - max(index, base.index)))
    if index <= base.index { termAtBase = index == base.index ? term : nil }
    for encoded in batch.entries {
      index = index + 1
      term = encoded.term
      if index == base.index { termAtBase = term }
      guard index > base.index else { continue }
      guard let entry = Entry(Array(bytes[encoded.bytes]), at: index) else { return }
      kept.append(entry)
      if !isProven { unproven.insert(index) }
    }
  }

  // MARK: StableLog

  package var firstIndex: Index { base.index + 1 }
  package var lastIndex: Index { base.index + Index(kept.count) }
  package func snapshot() -> Snapshot? { nil }

  package func term(at index: Index) -> Term? {
    guard (base.index...lastIndex).contains(index) else { return nil }
    return index == base.index ? base.term : kept[Int(index - firstIndex)].term
  }

  package func entries(from index: Index, to end: Index, maxBytes: Int) -> [Entry]? {
    guard index >= firstIndex, index <= lastIndex, index < end else { return nil }
    return Array(kept[Int(index - firstIndex)..<Int(min(end, lastIndex + 1) - firstIndex)])
  }
}

extension LogBatch {
  /// The places of the header's fields.
  private static let countPlace = 64
  private static let sizePlace = 68
  private static let checksumPlace = 72

  /// Corrects one damaged byte in the batch at `offset`.
  /// - Returns: nil if there is no batch, or if it has other damage.
  fileprivate static func corrected(in file: inout [UInt8], at offset: Int) -> LogBatch? {
    func number(_ place: Int) -> Int {
      file[(offset + place)...].prefix(4).reduce(0) { $0 << 8 | Int($1) }
    }
    let room = file.count - offset
    guard room >= headerSize, zip(file[offset...], "MUSTERDS".utf8).count(where: { $0 != $1 }) <= 1
    else { return nil }
    let size = headerSize + number(sizePlace)
    var candidates: [(place: Int, bytes: [UInt8])] = []
    // The entries tell the size, too.
    var end = headerSize
    var left = number(countPlace)
    while left > 0, end < room {
      end = end + 4 + number(end)
      left = left - 1
    }
    var field: [UInt8] = [0, 0, 0, 0]
    field.set(UInt32(truncatingIfNeeded: end - headerSize), at: 0)
    if end != size { candidates.append((sizePlace, field)) }
    if size <= room {
      var bytes = Array(file[offset..<offset + size])
      bytes.set(0, at: checksumPlace)
      let checksum = Zlib.checksum(bytes.span)
      let difference = checksum ^ UInt32(number(checksumPlace))
      if (0..<4).contains(where: { difference & ~(0xff << (8 * $0)) == 0 }) {
        field.set(checksum, at: 0)
        candidates.append((checksumPlace, field))
      } else if let (place, change) = SalvagedLog.damagedByte(difference, among: size) {
        candidates.append((place, [bytes[place] ^ change]))
      }
    }
    for (place, bytes) in candidates {
      let range = (offset + place)..<(offset + place + bytes.count)
      let before = Array(file[range])
      file.replaceSubrange(range, with: bytes)
      if let batch = LogBatch(in: file.span, at: offset) { return batch }
      file.replaceSubrange(range, with: before)
    }
    return nil
  }
}

extension SalvagedLog {
  /// Returns the byte whose change explains the difference of two checksums, and its changed bits.
  /// A CRC is linear: the difference is that of those bits alone, followed by zeros. So this runs
  /// the CRC backwards until only one byte is left.
  fileprivate static func damagedByte(_ difference: UInt32, among count: Int) -> (Int, UInt8)? {
    var value = difference
    for place in (0..<count).reversed() {
      for _ in 0..<8 { value = value >> 31 == 1 ? (value ^ 0xEDB8_8320) << 1 | 1 : value << 1 }
      if value < 256 { return (place, UInt8(value)) }
    }
    return nil
  }
}
