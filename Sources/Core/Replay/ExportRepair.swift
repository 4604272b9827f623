// Recovers what it can from a damaged export.
//
// The chain hash beside an event proves it; the seal at the end proves the header. If one byte of
// an event was changed, lost or added, trying all possible bytes finds the one that gives this
// hash. If more is wrong, the history ends before that event. Nothing unproven is accepted.

import Crypto
import EventLog
import Membership
import Raft

/// The damage to an exported file.
package struct ExportDamage: Hashable, Sendable {
  /// What was found and what is lost, in sentences.
  package var text: String
  /// The events that are lost; nil if none is.
  package var lost: ClosedRange<UInt64>?
}

struct ExportRepair {
  private let file: FileBytes
  private var window: FileWindow
  private var findings: [String] = []
  /// The proven entries. Only those that had to be restored are in memory.
  private var frames: [FileBytes.Piece] = []

  private init(_ file: FileBytes) {
    self.file = file
    window = FileWindow(file)
  }

  /// Whether a file with these first bytes may be an exported history.
  static func isExport(_ head: [UInt8]) -> Bool {
    // A single wrong byte leaves one of the two words intact.
    ["history", "cluster"].contains { head.firstRange(of: Array($0.utf8)) != nil }
  }

  /// Returns a valid file with everything that can be proven; nil if nothing can.
  static func repair(_ file: FileBytes) throws -> (file: FileBytes, damage: ExportDamage)? {
    var repair = ExportRepair(file)
    return try repair.result()
  }

  private mutating func result() throws -> (file: FileBytes, damage: ExportDamage)? {
    guard var (header, offset, isProven) = try header() else { return nil }
    var hash = header.baseHash
    var next = header.first
    var cluster: ClusterID?
    while next <= header.last, let (value, end) = try entry(at: offset, next, after: hash),
      let found = try? EntryLayout.whole.decode(value.span, at: next, after: hash)
    {
      let frame = ExportFraming.bigEndian(UInt32(value.count)) + ExportFraming.bigEndian(next)
      try keep(frame + value, foundAt: offset..<end)
      cluster = Self.cluster(begunBy: found.entry) ?? cluster
      hash = found.hash
      offset = end
      next = next + 1
    }
    guard next > header.first else { return nil }
    let lost = next <= header.last ? next...header.last : nil
    if lost == nil { try checkEnd(header, hash, offset, &isProven) }
    if !isProven, header.first == 1, let cluster { header.cluster = cluster }
    header.last = next - 1
    var text = "\(file.name) is damaged: \(findings.joined(separator: "; ")). "
    if let lost {
      text +=
        lost.count == 1
        ? "Event \(lost.lowerBound) is lost"
        : "Events \(lost.lowerBound) to \(lost.upperBound) are lost"
      text += ", the history ends at index \(header.last)"
    } else {
      text += "No event is lost"
    }
    let pieces: [FileBytes.Piece] =
      [.bytes(Array(header.text.utf8))] + frames + [.bytes(ExportFraming.trailer(header, hash))]
    return (FileBytes(pieces, of: file), ExportDamage(text: text, lost: lost))
  }

  /// Adds a proven entry: as its place in the file, if it is intact there.
  private mutating func keep(_ frame: [UInt8], foundAt place: Range<Int>) throws {
    guard try window.bytes(at: place.lowerBound, size: place.count) == frame[...] else {
      return frames.append(.bytes(frame))
    }
    if case .range(let last)? = frames.last {
      frames[frames.count - 1] = .range(last.lowerBound..<place.upperBound)
    } else {
      frames.append(.range(place))
    }
  }

  /// Returns the cluster that begins with an entry; nil if none does.
  private static func cluster(begunBy entry: Entry) -> ClusterID? {
    guard entry.kind == .change else { return nil }
    switch try? EventHistory.event(entry).envelope.event {
    case .clusterFormed(let formed)?: return formed.cluster
    case .clusterImported(let imported)?: return imported.cluster
    default: return nil
    }
  }

  // MARK: The header and the end

  /// Returns the header, the offset of the first entry, and whether the seal proves the header.
  private mutating func header() throws -> (ExportHeader, Int, Bool)? {
    let data = try file.read(at: 0, size: 4096)
    let end = data.firstRange(of: [10, 10])?.upperBound
    let parsed = end.flatMap { end in ExportHeader.parse(Array(data[..<end])).map { ($0, end) } }
    for start in parsed.map({ [$0.1] }) ?? Array(150..<max(150, min(600, data.count))) {
      guard let (last, seal) = try skim(from: start) else { continue }
      let text = Array(data[..<start])
      func isProven(_ text: [UInt8]) -> Bool { ExportFraming.seal(text, last) == seal }
      // A proven header that cannot be parsed is a newer version's.
      if isProven(text) { return parsed.map { ($0.0, start, true) } }
      let repaired = Self.firstOneByteFix(text[...]) { isProven($0) ? ExportHeader.parse($0) : nil }
      guard let repaired else { continue }
      findings.append("a byte of its header was wrong and was restored")
      return (repaired, start, true)
    }
    return parsed.map { ($0.0, $0.1, false) }
  }

  /// Skips the entries without proving them. Returns the last entry's hash and the seal.
  private mutating func skim(from start: Int) throws -> (ChainHash, [UInt8])? {
    var offset = start
    var last = start
    while let size = try window.number(at: offset, size: 4) {
      if size == UInt64(ExportFraming.end) {
        guard last > start, let seal = try window.bytes(at: offset + 4, size: 32),
          let hash = ChainHash(bytes: try file.read(at: last, size: 32))
        else { return nil }
        return (hash, Array(seal))
      }
      guard size >= 45, size < UInt64(file.count - offset) else { return nil }
      last = offset + 12
      offset = last + Int(size)
    }
    return nil
  }

  /// Checks the bytes after the last entry.
  private mutating func checkEnd(
    _ header: ExportHeader, _ hash: ChainHash, _ offset: Int, _ isProven: inout Bool
  ) throws {
    let end = ExportFraming.trailer(header, hash)
    let found = try file.read(at: offset, size: end.count)
    let surplus = file.count - offset - end.count
    let fitting = zip(end, found).count { $0 == $1 }
    // So many equal bytes are no coincidence.
    isProven = isProven || fitting >= 20
    if fitting == end.count {
      if surplus > 0 {
        findings.append("\(counted(surplus, "byte", "bytes")) too many at its end")
      }
    } else if found.count < end.count {
      findings.append(
        "its last \(counted(end.count - found.count, "byte is", "bytes are")) missing")
    } else {
      findings.append("the seal at its end was changed")
    }
  }

  // MARK: Entries

  /// Returns the original value at an index, and the offset of the next entry.
  private mutating func entry(
    at offset: Int, _ index: UInt64, after hash: ChainHash
  ) throws -> (value: [UInt8], end: Int)? {
    func sound(_ value: [UInt8]) -> [UInt8]? {
      EntryLayout.whole.validHash(of: value.span, at: index, after: hash) == nil ? nil : value
    }
    if let size = try window.number(at: offset, size: 4),
      let bytes = try window.bytes(at: offset + 12, size: Int(size)),
      let value = sound(Array(bytes))
    {
      if try window.number(at: offset + 4, size: 8) != index {
        findings.append("a byte before event \(index) was wrong")
      }
      return (value, offset + 12 + value.count)
    }
    let data = try file.read(at: offset, size: 1 << 20)
    let ends = Self.ends(in: data, index)
    for end in ends {
      for begin in [12, 11, 13] {
        guard let value = sound(Array(data[begin..<end])) else { continue }
        findings.append("a byte before event \(index) was wrong")
        return (value, offset + end)
      }
    }
    for end in ends {
      guard let value = Self.firstOneByteFix(data[12..<end], sound) else { continue }
      findings.append("a byte of event \(index) was wrong and was restored")
      return (value, offset + end)
    }
    findings.append(
      ends.isEmpty ? "it ends in event \(index)" : "event \(index) is not as it was written")
    return nil
  }

  /// Returns the offsets at which the next entry, or the end of the file, may begin.
  /// - Parameter data: the bytes from the entry with that index on.
  private static func ends(in data: [UInt8], _ index: UInt64) -> [Int] {
    let next = ExportFraming.bigEndian(index + 1)
    var ends: [Int] = []
    let trailer = ExportFraming.bigEndian(ExportFraming.end)
    var place = 12 + 40
    while place + 12 <= data.count, ends.count < 4 {
      let isNext =
        data[place + 11] == next[7] && data[(place + 4)..<(place + 12)].elementsEqual(next)
      let isEnd = data[place] == 0xff && data[place...].starts(with: trailer)
      if isNext || isEnd { ends.append(place) }
      place += 1
    }
    return ends
  }

  /// Tries every way to change, remove or insert one byte.
  /// - Returns: the first result of `accept` that is not nil; nil if there is none, or if trying
  ///   would take too long.
  private static func firstOneByteFix<Found>(
    _ bytes: ArraySlice<UInt8>, _ accept: ([UInt8]) -> Found?
  ) -> Found? {
    var copy = Array(bytes)
    // The time grows with the square of the size.
    let isShort = copy.count <= 1000
    guard copy.count <= 16_000 else { return nil }
    let masks: [UInt8] = isShort ? Array(1...255) : (0..<8).map { 1 << $0 }
    for place in copy.indices {
      let byte = copy[place]
      for mask in masks {
        copy[place] = byte ^ mask
        if let found = accept(copy) { return found }
      }
      copy[place] = byte
    }
    guard isShort else { return nil }
    for place in copy.indices {
      let byte = copy.remove(at: place)
      if let found = accept(copy) { return found }
      copy.insert(byte, at: place)
    }
    for place in 0...copy.count {
      copy.insert(0, at: place)
      for byte in UInt8.min...UInt8.max {
        copy[place] = byte
        if let found = accept(copy) { return found }
      }
      copy.remove(at: place)
    }
    return nil
  }
}
