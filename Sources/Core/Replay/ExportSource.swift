// Reads an exported file in place. The whole file is checked when it is opened; of a damaged one,
// only the part that can be proven is read (`ExportRepair`).

import Basics
package import EventLog
package import Membership
package import Raft

/// The history in an exported file.
package struct ExportSource: HistorySource {
  package let header: ExportHeader
  package let name: String
  /// What is wrong with the file; nil if it is intact.
  package let damage: ExportDamage?
  private let file: FileBytes
  /// The offset of every 256th entry, and the chain hash before it.
  private let seekPoints: [SeekPoint]
  /// States in the order of the log; none unless `keepStates` has run.
  private var states: [Cluster] = []
  private static let spacing: UInt64 = 256

  private typealias SeekPoint = (offset: Int, hash: ChainHash)

  package var cluster: ClusterID { header.cluster }
  package var node: NodeID { header.node }
  package var firstIndex: UInt64 { header.first }
  package var lastIndex: UInt64 { header.last }
  package var redaction: String? { header.redaction }

  /// Opens a file and checks every hash, every index and the end. If the file is damaged, `damage`
  /// is set and the history is the part that can be proven.
  /// - Throws: `HistoryQueryError` (65) if nothing can be proven.
  package init(path: String) throws {
    let file: FileBytes
    do throws(LogError) {
      file = try FileBytes(path: path)
    } catch {
      throw HistoryQueryError("cannot read \(path): \(Self.explanation(error))", .failed)
    }
    try self.init(file)
  }

  private static func explanation(_ fault: LogError) -> String {
    switch fault.code {
    case 2: "there is no such file"
    case 13: "permission denied"
    default: fault.text
    }
  }

  /// Opens the bytes of a file.
  package init(_ bytes: [UInt8], name: String) throws {
    try self.init(FileBytes(bytes, name: name))
  }

  private init(_ file: FileBytes) throws {
    do {
      try self.init(whole: file, damage: nil)
    } catch let error as HistoryQueryError where error.exitCode == .damaged {
      guard ExportRepair.isExport(try file.read(at: 0, size: 64)),
        let repaired = try ExportRepair.repair(file)
      else { throw error }
      try self.init(whole: repaired.file, damage: repaired.damage)
    }
  }

  private init(whole file: FileBytes, damage: ExportDamage?) throws {
    name = file.name
    self.file = file
    self.damage = damage
    let headerEnd = try Self.headerEnd(file)
    guard let header = ExportHeader.parse(try file.read(at: 0, size: headerEnd)) else {
      throw HistoryQueryError("\(name) is damaged: its header is unreadable", .damaged)
    }
    self.header = header
    var marks: [SeekPoint] = []
    var iterator = EntryIterator(file, SeekPoint(headerEnd, header.baseHash), header.first)
    while iterator.next <= header.last {
      if (iterator.next - header.first).isMultiple(of: Self.spacing) {
        marks.append((iterator.offset, iterator.hash))
      }
      _ = try iterator.step()
    }
    self.seekPoints = marks
    let end = ExportFraming.trailer(header, iterator.hash)
    guard try file.read(at: iterator.offset, size: end.count + 1) == end else {
      throw HistoryQueryError(
        "\(name) is damaged: its header or its end was changed. Export it again", .damaged)
    }
  }

  private static func headerEnd(_ file: FileBytes) throws -> Int {
    func problem(_ words: String) -> HistoryQueryError {
      HistoryQueryError("\(file.name) \(words)", .damaged)
    }
    let head = try file.read(at: 0, size: 4096)
    guard head.starts(with: Array((ExportHeader.magic + "\n").utf8)) else {
      if isRewritten(head) {
        throw problem(
          "was damaged by a text editor or by copying it as text; copy the original file from "
            + "muster export again, as binary")
      }
      if head.starts(with: Array("muster-history ".utf8)) {
        throw problem("was written by a newer version of muster")
      }
      if head.dropFirst(257).starts(with: Array("ustar".utf8)) {
        throw problem(
          "is a support archive. The exported history is inside: tar xf \(file.name), then "
            + "--file muster-support/history.muster")
      }
      throw problem("is not an exported history; muster export writes one")
    }
    if let emptyLine = head.firstRange(of: Array("\n\n".utf8)) { return emptyLine.upperBound }
    throw problem("is damaged: its header does not end")
  }

  /// Whether the first line is intact except for an encoding or line end that an editor changed.
  private static func isRewritten(_ head: [UInt8]) -> Bool {
    let text = head.prefix(64).filter { $0 != 0 && $0 != 13 && $0 < 128 }
    return text.starts(with: Array((ExportHeader.magic + "\n").utf8))
  }

  /// Reads one entry after the other and proves each, even after opening: the file may have
  /// changed.
  private struct EntryIterator {
    private var window: FileWindow
    private(set) var offset: Int
    private(set) var hash: ChainHash
    /// The index of the next entry.
    private(set) var next: UInt64

    init(_ file: FileBytes, _ mark: SeekPoint, _ next: UInt64) {
      window = FileWindow(file)
      (offset, hash) = mark
      self.next = next
    }

    mutating func step() throws -> Entry {
      guard let head = try window.bytes(at: offset, size: 12) else {
        throw damageError("the file ends there")
      }
      let size = head.prefix(4).reduce(0) { $0 << 8 | Int($1) }
      let index = head.dropFirst(4).reduce(0) { $0 << 8 | UInt64($1) }
      guard index == next, let value = try window.bytes(at: offset + 12, size: size) else {
        throw damageError("the file ends or was changed there")
      }
      do throws(EntryLayout.CorruptEntry) {
        let (entry, proven) = try EntryLayout.whole.decode(
          Array(value).span, at: index, after: hash)
        hash = proven
        next = next + 1
        offset = offset + 12 + size
        return entry
      } catch {
        throw damageError(error.text)
      }
    }

    private func damageError(_ why: String) -> HistoryQueryError {
      HistoryQueryError(
        "\(window.file.name) is damaged at index \(next): \(why). Export it again", .damaged)
    }
  }

  package func forEach(
    from first: UInt64, through last: UInt64, _ body: (Entry, ChainHash) throws -> Bool
  ) throws {
    guard first >= firstIndex, first <= min(last, lastIndex) else { return }
    var iterator = iterator(to: first)
    while iterator.next <= min(last, lastIndex) {
      let entry = try iterator.step()
      if entry.index >= first, try !body(entry, iterator.hash) { return }
    }
  }

  package func chainHash(at index: UInt64) throws -> ChainHash? {
    guard index + 1 >= firstIndex, index <= lastIndex else { return nil }
    if index + 1 == firstIndex { return header.baseHash }
    var iterator = iterator(to: index)
    while iterator.next <= index { _ = try iterator.step() }
    return iterator.hash
  }

  /// Returns an iterator that begins at or before an index.
  private func iterator(to index: UInt64) -> EntryIterator {
    let mark = (index - firstIndex) / Self.spacing
    return EntryIterator(file, seekPoints[Int(mark)], firstIndex + mark * Self.spacing)
  }

  package var baseTerm: UInt64 { header.baseTerm }

  package func storedStateIndex(atOrBefore index: UInt64) throws -> UInt64? {
    try checkpoint(atOrBefore: index)?.lastIndex
  }

  package func checkpoint(atOrBefore index: UInt64) throws -> Cluster? {
    states.last { $0.lastIndex <= index }
  }

  package func newestState() throws -> Cluster? { nil }

  /// Folds the history once and keeps some states, so that each later question need not fold it.
  /// Most questions are about the end, so the states lie the closer, the nearer that is.
  mutating func keepStates() throws {
    guard firstIndex == 1 else { return }
    let history = EventHistory(self)
    var state = try history.state(at: 0)
    while state.lastIndex < lastIndex {
      let step = max(StoredStates.spacing / 2, (lastIndex - state.lastIndex) / 4)
      try history.fold(&state, through: state.lastIndex + step)
      states.append(state)
    }
  }
}
