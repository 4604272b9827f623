// Finds the intact blocks of a backup, and then reads its parts. Only the places of the blocks are
// in memory.

import Crypto
import DatastoreCopy
import LocalNode
import Transport

struct BackupReader {
  private struct PartIndex {
    /// Where the sealed content of each block is, by its number.
    var places: [Int: Range<Int>] = [:]
    /// The number of blocks; nil if the end of the part is lost.
    var count: Int?
  }

  private let file: ReadableFile
  private let key: SymmetricKey
  private var parts: [String: PartIndex] = [:]
  /// The number of bytes that belong to no intact block.
  private(set) var damagedBytes: Int
  /// The search in a larger file takes noticeable time.
  private static let quickSearchSize = 32 << 20

  /// Checks the whole file.
  /// - Parameter secret: called once the file is known to be a backup.
  /// - Throws: `Failure` with exit code 4 if the secret is wrong, and 65 if the file is no backup.
  init(
    _ path: String, report: (String) -> Void = { _ in }, secret: () throws -> BackupSecret
  ) throws {
    guard path != "-" else {
      throw Failure(
        "a backup is read more than once, so it cannot come from standard input. Save it to a "
          + "file, and name that", exitCode: 2)
    }
    guard let status = FileStatus(path, followingLinks: true) else {
      throw Failure.system("read", path)
    }
    guard status.kind == .file else {
      throw Failure("\(path) is not a file. Name one file that muster backup wrote", exitCode: 2)
    }
    let (file, size) = (try ReadableFile(path), Int(status.size))
    let beginning = try file.read(at: 0, count: min(size, 32))
    if !beginning.starts(with: BlockHeader.marker), size > Self.quickSearchSize {
      report("\(path) does not begin like a backup; searching its \(size >> 20) MiB for one")
    }
    guard let first = try Self.header(in: file, 0..<size)?.header else {
      throw Self.noBackup(path, beginning: beginning)
    }
    guard let key = try secret().key(of: first) else {
      throw Failure(
        "the passphrase or key is not that of \(path), and nothing was changed. Give the one "
          + "that it was taken with: --key-file FILE, or --passphrase", exitCode: 4)
    }
    (self.file, self.key, damagedBytes) = (file, key, size)
    var offset = 0
    while let (header, start) = try Self.header(in: file, offset..<size) {
      let place = start..<min(size, start + header.contentSize)
      // If bytes of this block were lost, the next one begins before its end.
      offset = start
      guard let block = try block(at: place) else { continue }
      add(block, at: place)
      damagedBytes -= BlockHeader.size + place.count
      offset = place.upperBound
    }
  }

  private mutating func add(_ block: BackupBlock, at place: Range<Int>) {
    // A file may have changed between its two copies, so an intact first one stays.
    guard parts[block.part]?.places[block.number] == nil else { return }
    if let count = parts[block.part]?.count, block.number >= count { return }
    if block.bytes.isEmpty {
      parts[block.part, default: PartIndex()].count = block.number
    } else {
      parts[block.part, default: PartIndex()].places[block.number] = place
    }
  }

  private func block(at place: Range<Int>) throws -> BackupBlock? {
    BackupBlock(sealed: try file.read(at: place.lowerBound, count: place.count), key: key)
  }

  /// Returns the first intact header in a range of the file, and the offset after it.
  private static func header(
    in file: ReadableFile, _ range: Range<Int>
  ) throws -> (header: BlockHeader, end: Int)? {
    let (size, step, marker) = (BlockHeader.size, 4096, BlockHeader.marker)
    for offset in stride(from: range.lowerBound, through: range.upperBound - size, by: step) {
      let bytes = try file.read(at: offset, count: min(step + size, range.upperBound - offset))
      for start in 0...(bytes.count - size) where bytes[start] == marker[0] {
        guard bytes[start...].starts(with: marker),
          let header = BlockHeader(Array(bytes[start..<start + size]))
        else { continue }
        return (header, offset + start + size)
      }
    }
    return nil
  }

  private static func noBackup(_ path: String, beginning: [UInt8]) -> Failure {
    let kinds: [(start: [UInt8], text: String)] = [
      (BlockHeader.marker.dropLast(), "is a backup of which nothing is intact. Use another one"),
      (BlockHeader.family, "was written by a newer version of muster. Install that one"),
      (Array("muster-history".utf8), "is an exported history. Use: muster import FILE --seed"),
      (Array("muster datastore".utf8), "has only objects. Use: muster datastore import FILE"),
    ]
    let text = kinds.first { beginning.starts(with: $0.start) }?.text
    return Failure("\(path) \(text ?? "is not what muster backup writes")", exitCode: 65)
  }

  /// Returns whether every block of a part is intact in one of its copies.
  func isComplete(_ name: String) -> Bool {
    guard let part = parts[name], let count = part.count else { return false }
    return (0..<count).allSatisfy { part.places[$0] != nil }
  }

  /// Passes the intact blocks of a part in order.
  /// - Parameter gap: called where blocks are missing before the next one.
  func read(_ name: String, gap: () -> Void = {}, _ body: ([UInt8]) throws -> Void) throws {
    var next = 0
    for (number, place) in (parts[name]?.places ?? [:]).sorted(by: { $0.key < $1.key }) {
      if number != next { gap() }
      guard let block = try block(at: place), block.part == name, block.number == number else {
        throw Failure("\(file.path) was changed while it was read", exitCode: 65)
      }
      try body(block.bytes)
      next = number + 1
    }
  }
}
