// The newest record of each key, in the order of the keys.
//
// LMDB's keys have 511 bytes at most, those of clients may be longer. Long keys with the same first
// 510 bytes share a row, which has the rest of each, sorted. Its key is those 510 bytes and a byte
// of 255. So all rows are in the order of the keys they hold.
//
// The row of a short key ends with the share of its value: 8 bytes of the digest, and 8 of the
// lease if it has one. Release 0.2.0 ignores them, and writes rows without.

import Datastore
import Platform

struct KeyTable: Sendable {
  let table: Table

  private static let longestKey = 510

  /// What a shared row has of one key.
  private struct Suffix {
    var bytes: [UInt8]
    var pointer: RecordPointer
  }

  private static func sharedKey(of key: Key) -> Key { key[..<longestKey] + [255] }

  // MARK: Reading

  func find(_ key: Key, _ transaction: borrowing ReadTransaction) throws -> RecordPointer? {
    guard key.count > Self.longestKey else {
      return try transaction.withValue(key, in: table) { try Self.pointer(in: $0, of: key.span) }
    }
    let shared = Self.sharedKey(of: key)
    let row = try transaction.get(shared, in: table)
    return try row.flatMap { try Self.pointer(of: key, in: $0, shared) }
  }

  func forEach(
    in range: KeyRange, _ transaction: borrowing ReadTransaction,
    _ body: (Span<UInt8>, RecordPointer) throws -> Bool
  ) throws {
    // A shared row comes after its first 510 bytes, and its keys may belong to the range.
    let isLong = range.start.count > Self.longestKey
    let start = isLong ? Self.sharedKey(of: range.start) : range.start
    try transaction.withCursor(on: table) { cursor in
      var isFound = try start.isEmpty ? cursor.move(to: .first) : cursor.move(to: .atOrAfter(start))
      while isFound {
        let goesOn = try cursor.withEntry { key, row in
          guard key.count > Self.longestKey else {
            if let end = range.end, key.compare(to: end.span) >= 0 { return false }
            return try body(key, try Self.pointer(in: row, of: key))
          }
          return try passShared(key, row, range, body)
        }
        if !goesOn { return }
        isFound = try cursor.move(to: .next)
      }
    }
  }

  private func passShared(
    _ rowKey: Span<UInt8>, _ row: Span<UInt8>, _ range: KeyRange,
    _ body: (Span<UInt8>, RecordPointer) throws -> Bool
  ) throws -> Bool {
    let prefix = rowKey.bytes(from: 0, to: Self.longestKey)
    for suffix in try Self.suffixes(in: row, of: rowKey) {
      let key = prefix + suffix.bytes
      if key.span.compare(to: range.start.span) < 0 { continue }
      if let end = range.end, key.span.compare(to: end.span) >= 0 { return false }
      if try !body(key.span, suffix.pointer) { return false }
    }
    return true
  }

  // MARK: Writing

  /// Returns the newest record of a key, as changed by this transaction.
  func find(_ key: Key, _ transaction: borrowing WriteTransaction) throws -> RecordPointer? {
    guard key.count > Self.longestKey else {
      let row = try transaction.get(key, in: table)
      return try row.map { try Self.pointer(in: $0.span, of: key.span) }
    }
    let shared = Self.sharedKey(of: key)
    let row = try transaction.get(shared, in: table)
    return try row.flatMap { try Self.pointer(of: key, in: $0, shared) }
  }

  /// Sets the newest record of a key, or removes the key.
  func set(
    _ key: Key, to pointer: RecordPointer?, _ transaction: borrowing WriteTransaction
  ) throws {
    guard key.count > Self.longestKey else {
      if let pointer {
        var row = pointer.row
        if let share = pointer.share {
          row.append(bigEndian: share.digest)
          if pointer.hasLease { row.append(bigEndian: UInt64(bitPattern: share.lease)) }
        }
        try transaction.putSealed(row, for: key, in: table)
      } else {
        try transaction.delete(key, from: table)
      }
      return
    }
    let shared = Self.sharedKey(of: key)
    let rest = Array(key[Self.longestKey...])
    let old = try transaction.get(shared, in: table)
    var suffixes = try old.map { try Self.suffixes(in: $0.span, of: shared.span) } ?? []
    suffixes.removeAll { $0.bytes == rest }
    if let pointer {
      let place = suffixes.firstIndex { $0.bytes.span.compare(to: rest.span) > 0 }
      suffixes.insert(Suffix(bytes: rest, pointer: pointer), at: place ?? suffixes.count)
    }
    if suffixes.isEmpty {
      try transaction.delete(shared, from: table)
    } else {
      var row: [UInt8] = []
      for suffix in suffixes {
        row.append(bigEndian: UInt64(suffix.bytes.count))
        row += suffix.bytes + suffix.pointer.row
      }
      try transaction.putSealed(row, for: shared, in: table)
    }
  }

  // MARK: Rows

  private static func pointer(in row: Span<UInt8>, of key: Span<UInt8>) throws -> RecordPointer {
    guard row.isSealed(after: Zlib.checksum(key)), var pointer = RecordPointer(row: row, at: 4)
    else {
      throw damage
    }
    if let digest = row.bigEndian64(at: 4 + RecordPointer.rowSize) {
      let lease = row.bigEndian64(at: 12 + RecordPointer.rowSize) ?? 0
      pointer.share = RecordPointer.Share(digest: digest, lease: LeaseID(bitPattern: lease))
    }
    return pointer
  }

  private static func pointer(
    of key: Key, in row: [UInt8], _ shared: Key
  ) throws -> RecordPointer? {
    try suffixes(in: row.span, of: shared.span).first { $0.bytes[...] == key[longestKey...] }?
      .pointer
  }

  private static func suffixes(in row: Span<UInt8>, of key: Span<UInt8>) throws -> [Suffix] {
    guard row.isSealed(after: Zlib.checksum(key)) else { throw damage }
    var suffixes: [Suffix] = []
    var offset = 4
    while offset < row.count {
      guard let count = row.bigEndian64(at: offset), count <= UInt64(row.count),
        offset + 8 + Int(count) + RecordPointer.rowSize <= row.count
      else { throw damage }
      let end = offset + 8 + Int(count)
      guard let pointer = RecordPointer(row: row, at: end) else { throw damage }
      suffixes.append(Suffix(bytes: row.bytes(from: offset + 8, to: end), pointer: pointer))
      offset = end + RecordPointer.rowSize
    }
    return suffixes
  }
}

private let damage = DatastoreFault("a row of the keys is damaged")

extension RecordPointer {
  static let rowSize = 13

  /// 8 bytes revision, 4 part, 1 flags.
  var row: [UInt8] {
    var row = id.row
    row.append((isDeletion ? 1 : 0) | (hasLease ? 2 : 0))
    return row
  }

  init?(row: Span<UInt8>, at place: Int) {
    guard place + Self.rowSize <= row.count, let id = RecordID(row: row.extracting(place...)) else {
      return nil
    }
    let flags = row[place + 12]
    self.init(id: id, isDeletion: flags & 1 != 0, hasLease: flags & 2 != 0)
  }
}

extension RecordID {
  /// 8 bytes revision and 4 part, most significant first, so that LMDB sorts them.
  var row: [UInt8] {
    var row: [UInt8] = []
    row.reserveCapacity(RecordPointer.rowSize)
    row.append(bigEndian: revision)
    for shift in [24, 16, 8, 0] as [UInt32] { row.append(UInt8(truncatingIfNeeded: part >> shift)) }
    return row
  }

  /// Takes the place of the key's checksum, and costs less.
  var checksum: UInt32 { UInt32(truncatingIfNeeded: revision ^ revision >> 32) ^ part }

  init?(row: Span<UInt8>) {
    guard row.count >= 12, let revision = row.bigEndian64(at: 0),
      let rest = row.bigEndian64(at: 4)
    else { return nil }
    self.init(revision, UInt32(truncatingIfNeeded: rest))
  }
}
