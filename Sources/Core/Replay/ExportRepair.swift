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
  private let data: [UInt8]
  private var findings: [String]

  /// Whether a file with these first bytes may be an exported history.
  static func isExport(_ head: [UInt8]) -> Bool {
    // A single wrong byte leaves one of the two words intact.
    ["history", "cluster"].contains { head.firstRange(of: Array($0.utf8)) != nil }
  }

  /// Returns a valid file with everything that can be proven; nil if nothing can.
  static func repair(_ data: [UInt8], name: String) -> (bytes: [UInt8], damage: ExportDamage)? {
    var repair = ExportRepair(data: data, findings: [])
    return repair.result(name)
  }

  private mutating func result(_ name: String) -> (bytes: [UInt8], damage: ExportDamage)? {
    guard var (header, offset, isProven) = header() else { return nil }
    var hash = header.baseHash
    var next = header.first
    var frames: [UInt8] = []
    var entries: [Entry] = []
    while next <= header.last, let (value, end) = entry(at: offset, next, after: hash),
      let found = try? EntryLayout.whole.decode(value.span, at: next, after: hash)
    {
      frames += ExportFraming.bigEndian(UInt32(value.count)) + ExportFraming.bigEndian(next) + value
      if !isProven { entries.append(found.entry) }
      hash = found.hash
      offset = end
      next = next + 1
    }
    guard next > header.first else { return nil }
    let lost = next <= header.last ? next...header.last : nil
    if lost == nil { checkEnd(header, hash, offset, &isProven) }
    if !isProven, let cluster = Self.cluster(of: entries) { header.cluster = cluster }
    header.last = next - 1
    var text = "\(name) is damaged: \(findings.joined(separator: "; ")). "
    if let lost {
      text +=
        lost.count == 1
        ? "Event \(lost.lowerBound) is lost"
        : "Events \(lost.lowerBound) to \(lost.upperBound) are lost"
      text += ", the history ends at index \(header.last)"
    } else {
      text += "No event is lost"
    }
    let bytes = Array(header.text.utf8) + frames + ExportFraming.trailer(header, hash)
    return (bytes, ExportDamage(text: text, lost: lost))
  }

  /// Returns the cluster that the events name; nil if they do not begin with the first one.
  private static func cluster(of entries: [Entry]) -> ClusterID? {
    guard entries.first?.index == 1 else { return nil }
    var cluster: ClusterID?
    for entry in entries where entry.kind == .change {
      switch try? EventHistory.event(entry).envelope.event {
      case .clusterFormed(let formed)?: cluster = formed.cluster
      case .clusterImported(let imported)?: cluster = imported.cluster
      default: break
      }
    }
    return cluster
  }

  // MARK: The header and the end

  /// Returns the header, the offset of the first entry, and whether the seal proves the header.
  private mutating func header() -> (ExportHeader, Int, Bool)? {
    let end = data.prefix(4096).firstRange(of: [10, 10])?.upperBound
    let parsed = end.flatMap { end in ExportHeader.parse(Array(data[..<end])).map { ($0, end) } }
    for start in parsed.map({ [$0.1] }) ?? Array(150..<max(150, min(600, data.count))) {
      guard let (last, seal) = skim(from: start) else { continue }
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
  private func skim(from start: Int) -> (ChainHash, [UInt8])? {
    var offset = start
    var last = start
    while let size = number(at: offset, bytes: 4) {
      if size == UInt64(ExportFraming.end) {
        guard last > start, data.count >= offset + 36,
          let hash = ChainHash(bytes: Array(data[last..<last + 32]))
        else { return nil }
        return (hash, Array(data[offset + 4..<offset + 36]))
      }
      guard size >= 45, size < UInt64(data.count - offset) else { return nil }
      last = offset + 12
      offset = last + Int(size)
    }
    return nil
  }

  /// Checks the bytes after the last entry.
  private mutating func checkEnd(
    _ header: ExportHeader, _ hash: ChainHash, _ offset: Int, _ isProven: inout Bool
  ) {
    let end = ExportFraming.trailer(header, hash)
    let found = data[offset...]
    let fitting = zip(end, found).count { $0 == $1 }
    // So many equal bytes are no coincidence.
    isProven = isProven || fitting >= 20
    if fitting == end.count {
      if found.count > end.count {
        findings.append("\(counted(found.count - end.count, "byte", "bytes")) too many at its end")
      }
    } else if found.count < end.count {
      findings.append(
        "its last \(counted(end.count - found.count, "byte is", "bytes are")) missing")
    } else {
      findings.append("the seal at its end was changed")
    }
  }

  // MARK: Entries

  private func number(at offset: Int, bytes count: Int) -> UInt64? {
    guard offset >= 0, offset + count <= data.count else { return nil }
    return data[offset..<offset + count].reduce(0) { $0 << 8 | UInt64($1) }
  }

  /// Returns the original value at an index, and the offset of the next entry.
  private mutating func entry(
    at offset: Int, _ index: UInt64, after hash: ChainHash
  ) -> (value: [UInt8], end: Int)? {
    func sound(_ value: [UInt8]) -> [UInt8]? {
      EntryLayout.whole.validHash(of: value.span, at: index, after: hash) == nil ? nil : value
    }
    let declared = number(at: offset, bytes: 4).flatMap { size -> Int? in
      let room = data.count - offset - 12
      return room >= 0 && size <= UInt64(room) ? offset + 12 + Int(size) : nil
    }
    if let end = declared, let value = sound(Array(data[(offset + 12)..<end])) {
      if number(at: offset + 4, bytes: 8) != index {
        findings.append("a byte before event \(index) was wrong")
      }
      return (value, end)
    }
    let ends = ends(after: offset, index)
    for end in ends {
      for begin in [12, 11, 13] where offset + begin < end {
        guard let value = sound(Array(data[(offset + begin)..<end])) else { continue }
        findings.append("a byte before event \(index) was wrong")
        return (value, end)
      }
    }
    for end in ends where end > offset + 12 {
      guard let value = Self.firstOneByteFix(data[(offset + 12)..<end], sound) else { continue }
      findings.append("a byte of event \(index) was wrong and was restored")
      return (value, end)
    }
    findings.append(
      ends.isEmpty ? "it ends in event \(index)" : "event \(index) is not as it was written")
    return nil
  }

  /// Returns the offsets at which the next entry, or the end of the file, may begin.
  private func ends(after offset: Int, _ index: UInt64) -> [Int] {
    let next = ExportFraming.bigEndian(index + 1)
    var ends: [Int] = []
    let limit = min(data.count, offset + (1 << 20))
    var place = offset + 12 + 40
    while place + 12 <= limit, ends.count < 4 {
      let isNext =
        data[place + 11] == next[7] && data[(place + 4)..<(place + 12)].elementsEqual(next)
      let isEnd = data[place] == 0xff && number(at: place, bytes: 4) == UInt64(ExportFraming.end)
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
