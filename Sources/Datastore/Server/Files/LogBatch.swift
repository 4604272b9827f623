// The format of the datastore's log.
//
// Each batch begins at a block of 4096 bytes, so that no write touches a block with durable data:
//
//     8  "MUSTERDS"    8  number of the file    8  number of the batch
//     8  index before the first entry    8  its term
//     8  term    8  vote    8  commit index (Raft's hard state)
//     4  number of entries    4  bytes after this header    4  CRC-32 of all other bytes
//     for each entry:  4  size of the rest    8  term    1  kind    1  transition of a change
//         1  number of its steps    for each step:  1  kind    8  member    the payload
//
// Numbers are big-endian. Files are used again, so a batch is only valid with the number of its
// file and the number after the batch before.

import Platform
import Raft

struct LogBatch {
  static let blockSize = 4096
  static let headerSize = 76
  private static let magic = Array("MUSTERDS".utf8)

  var file: UInt64
  var number: UInt64
  /// The position before the first entry.
  var previous: (index: Index, term: Term)
  var hardState: HardState
  /// The encoded entries, and where each begins and ends in the whole batch.
  var entries: [EncodedEntry] = []
  var size = 0

  struct EncodedEntry {
    var term: Term
    var bytes: Range<Int>
    var checksum: UInt32

    init(_ term: Term, _ place: Range<Int>, in batch: [UInt8]) {
      self.term = term
      bytes = place
      checksum = Zlib.checksum(batch.span.extracting(place))
    }
  }

  /// The bytes that an entry takes in a batch.
  static func size(of entry: Entry) -> Int {
    15 + 9 * (entry.change?.steps.count ?? 0) + entry.payload.count
  }

  /// Returns the bytes of a batch, up to the end of its last block: the system would have to read a
  /// block that is only written in part.
  static func encode(
    _ entries: ArraySlice<Entry>, file: UInt64, number: UInt64, after previous: (Index, Term),
    _ hardState: HardState
  ) -> (bytes: [UInt8], entries: [EncodedEntry]) {
    var bytes = magic
    bytes.reserveCapacity(entries.reduce(headerSize) { $0 + size(of: $1) }.roundedUpToBlocks)
    let numbers = [
      file, number, previous.0, previous.1, hardState.term, hardState.vote, hardState.commit,
      UInt64(entries.count) << 32,
    ]
    for number in numbers { bytes.append(bigEndian: number) }
    bytes += [0, 0, 0, 0]
    var places: [EncodedEntry] = []
    for entry in entries {
      let start = bytes.count
      bytes += [0, 0, 0, 0]
      bytes.append(bigEndian: entry.term)
      bytes.append(entry.kind.rawValue)
      bytes.append(entry.change?.transition.rawValue ?? 0)
      bytes.append(UInt8(clamping: entry.change?.steps.count ?? 0))
      for step in entry.change?.steps ?? [] {
        let (kind, member) = step.parts
        bytes.append(kind)
        bytes.append(bigEndian: member)
      }
      bytes += entry.payload
      bytes.set(UInt32(bytes.count - start - 4), at: start)
      places.append(EncodedEntry(entry.term, start..<bytes.count, in: bytes))
    }
    bytes.set(UInt32(bytes.count - headerSize), at: headerSize - 8)
    bytes.set(Zlib.checksum(bytes.span), at: headerSize - 4)
    bytes += [UInt8](repeating: 0, count: bytes.count.roundedUpToBlocks - bytes.count)
    return (bytes, places)
  }

  /// Reads the batch at `offset`.
  /// - Returns: nil if there is no valid one, as after a write that a crash interrupted.
  init?(in file: Span<UInt8>, at offset: Int) {
    func number(_ place: Int) -> UInt64 { file.bigEndian64(at: offset + place) ?? 0 }
    guard offset + Self.headerSize <= file.count,
      file.bytes(from: offset, to: offset + 8) == Self.magic
    else { return nil }
    self.file = number(8)
    self.number = number(16)
    previous = (number(24), number(32))
    hardState = HardState(term: number(40), vote: number(48), commit: number(56))
    let count = Int(number(64) >> 32)
    size = Self.headerSize + Int(number(64) & 0xffff_ffff)
    guard size <= file.count - offset else { return nil }
    var bytes = file.bytes(from: offset, to: offset + size)
    let checksum = UInt32(truncatingIfNeeded: number(68))
    bytes.set(0, at: Self.headerSize - 4)
    guard Zlib.checksum(bytes.span) == checksum else { return nil }
    var place = Self.headerSize
    for _ in 0..<count {
      guard place + 15 <= size else { return nil }
      let rest = Int(bytes[place..<place + 4].reduce(0 as UInt32) { $0 << 8 | UInt32($1) })
      guard rest >= 11, place + 4 + rest <= size else { return nil }
      let term = bytes.span.bigEndian64(at: place + 4) ?? 0
      entries.append(EncodedEntry(term, place..<place + 4 + rest, in: bytes))
      place += 4 + rest
    }
  }
}

extension Entry {
  /// Reads an entry as `LogBatch` stores it; nil if it is damaged.
  init?(_ bytes: [UInt8], at index: Index) {
    guard bytes.count >= 15, let kind = Kind(rawValue: bytes[12]),
      let transition = ConfigurationChange.Transition(rawValue: bytes[13]),
      let term = bytes.span.bigEndian64(at: 4)
    else { return nil }
    var place = 15
    var steps: [ConfigurationChange.Step] = []
    for _ in 0..<bytes[14] {
      guard let member = bytes.span.bigEndian64(at: place + 1),
        let step = ConfigurationChange.Step(bytes[place], member)
      else { return nil }
      steps.append(step)
      place += 9
    }
    self.init(
      index: index, term: term, kind: kind,
      change: kind == .change ? ConfigurationChange(transition: transition, steps: steps) : nil,
      payload: Array(bytes[place...]))
  }
}

extension ConfigurationChange.Step {
  fileprivate var parts: (kind: UInt8, member: PeerID) {
    switch self {
    case .addVoter(let id): (0, id)
    case .addLearner(let id): (1, id)
    case .remove(let id): (2, id)
    case .update(let id): (3, id)
    }
  }

  fileprivate init?(_ kind: UInt8, _ member: PeerID) {
    switch kind {
    case 0: self = .addVoter(member)
    case 1: self = .addLearner(member)
    case 2: self = .remove(member)
    case 3: self = .update(member)
    default: return nil
    }
  }
}
