// Reads the pages of a damaged `data.mdb` without LMDB, which trusts every number in them and then
// ends by a signal. The layout is that of LMDB 0.9 on 64-bit little-endian machines:
//
//     page   8 number  2 unused  2 kind  2 end of the offsets  2 unused  2 for each node's offset
//     node   4 size of the value  2 flags  2 size of the key  the key  the value
//     table  32 unused  8 number of rows  8 root page
//
// In a branch page, a node's first 6 bytes are the number of a child. A large value has pages of
// its own, and its node has the number of the first. Pages 0 and 1 each describe a transaction:
// the root of its catalog, whose rows are the tables, and its number.

/// The rows in a file of LMDB. No content makes this trap or hang; rows may be wrong or missing.
struct RecordPages: Sendable {
  struct Table: Sendable {
    var rowCount: Int
    var root: Int
  }
  /// A key, and where its value is in the file.
  struct Row: Sendable {
    var key: [UInt8]
    var place: Range<Int>
  }

  private let file: SnapshotFile
  private let pageSize: Int

  private static let headerSize = 16
  private static let nodeSize = 8
  private static let branch = 1
  private static let leaf = 2
  private static let catalogOffset = 128
  private static let transactionOffset = 144
  /// More than any record has.
  private static let maxValueSize = 8 << 20

  init(in directory: String) throws {
    let file = try SnapshotFile(reading: directory)
    self.file = file
    // The second page begins with its number and has LMDB's magic number. Damage spares one.
    pageSize =
      [4096, 8192, 16384, 32768, 65536].first { size in
        // An unreadable header matches no size.
        let header = size < file.size ? (try? file.read(at: size, count: 20)) ?? [] : []
        return header.number(at: 0, size: 8) == 1 || header.number(at: 16, size: 4) == 0xbeef_c0de
      } ?? 4096
  }

  /// Returns bytes of the file; empty if they cannot be read.
  func bytes(at place: Range<Int>) -> [UInt8] {
    guard place.upperBound <= file.size else { return [] }
    return (try? file.read(at: place.lowerBound, count: place.count)) ?? []
  }

  var pageCount: Int { file.size / pageSize }

  private func page(_ number: Int) -> [UInt8] {
    number < pageCount ? bytes(at: number * pageSize..<(number + 1) * pageSize) : []
  }

  /// The catalog's page in each of the last two transactions.
  var catalogs: (newer: Int, older: Int) {
    let numbers = [Self.transactionOffset, Self.catalogOffset]
    let both = [page(0), page(1)].map { page in numbers.map { page.number(at: $0, size: 8) } }
    return both[0][0] > both[1][0] ? (both[0][1], both[1][1]) : (both[1][1], both[0][1])
  }

  /// Finds a table by its name.
  func table(_ name: String, in catalog: Int) -> Table? {
    let key = Array(name.utf8)
    guard let row = possibleRows(in: catalog, keySize: key.count).last(where: { $0.key == key })
    else { return nil }
    let value = bytes(at: row.place)
    return Table(rowCount: value.number(at: 32, size: 8), root: value.number(at: 40, size: 8))
  }

  /// Passes the rows that a table's root leads to, in any order.
  func forEachRow(of table: Table?, _ body: (Row) -> Void) {
    var pending = table.map { [$0.root] } ?? []
    var seen = Set<Int>()
    while let number = pending.popLast() {
      guard seen.insert(number).inserted else { continue }
      let page = page(number)
      let kind = page.number(at: 10, size: 2)
      let end = page.number(at: 12, size: 2)
      guard end <= page.count else { continue }
      for slot in stride(from: Self.headerSize, to: end, by: 2) {
        let offset = page.number(at: slot, size: 2)
        if kind == Self.branch { pending.append(page.number(at: offset, size: 6)) }
        if kind == Self.leaf, let row = row(at: offset, in: page, number) { body(row) }
      }
    }
  }

  /// Returns everything in a page that looks like a row. It needs no intact header.
  func possibleRows(in number: Int, keySize: Int) -> [Row] {
    let page = page(number)
    var rows: [Row] = []
    var offset: Int = Self.headerSize
    while offset + Self.nodeSize < page.count {
      if page[offset + 6] == keySize, page[offset + 7] == 0,
        let row = row(at: offset, in: page, number)
      {
        rows.append(row)
      }
      offset += 2
    }
    return rows
  }

  private func row(at offset: Int, in page: [UInt8], _ number: Int) -> Row? {
    let size = page.number(at: offset, size: 4)
    let keyEnd = offset + Self.nodeSize + page.number(at: offset + 6, size: 2)
    guard keyEnd <= page.count, size <= Self.maxValueSize else { return nil }
    var start = number * pageSize + keyEnd
    if page.number(at: offset + 4, size: 2) & 1 != 0 {
      start = min(page.number(at: keyEnd, size: 8), pageCount) * pageSize + Self.headerSize
    }
    return Row(key: Array(page[offset + Self.nodeSize..<keyEnd]), place: start..<start + size)
  }
}

extension [UInt8] {
  /// Returns a little-endian number, which is never negative; 0 beyond the end.
  fileprivate func number(at offset: Int, size: Int) -> Int {
    guard offset + size <= count else { return 0 }
    return Int(clamping: self[offset..<offset + size].reversed().reduce(0) { $0 << 8 | UInt64($1) })
  }
}
