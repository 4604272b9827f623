// Reads the parts of a backup. Only the places of the blocks are in memory.

import Basics
import Crypto
import Membership
import Platform

struct BackupReader {
  private let file: ReadableFile
  private let key: SymmetricKey
  let index: BackupIndex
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
          + "file, and name that", .usage)
    }
    guard let status = FileStatus(path, followingLinks: true) else {
      throw Failure.system("read", path)
    }
    guard status.kind == .file else {
      throw Failure("\(path) is not a file. Name one file that muster backup wrote", .usage)
    }
    let file = try ReadableFile(path)
    let size = Int(status.size)
    let beginning = try file.read(0..<min(size, 32))
    if !beginning.starts(with: BlockHeader.marker), size > Self.quickSearchSize {
      report("\(path) does not begin like a backup; searching its \(size >> 20) MiB for one")
    }
    guard let first = try BackupIndex.header(in: 0..<size, file.read)?.header else {
      throw Self.noBackup(path, beginning: beginning)
    }
    guard let key = try secret().key(of: first) else {
      throw Failure(
        "the passphrase or key is not that of \(path), and nothing was changed. Give the one "
          + "that it was taken with: --key-file FILE, or --passphrase", .identity)
    }
    self.file = file
    self.key = key
    index = try BackupIndex(size: size, key: key, file.read)
  }

  private static func noBackup(_ path: String, beginning: [UInt8]) -> Failure {
    let kinds: [(start: [UInt8], text: String)] = [
      (BlockHeader.marker.dropLast(), "is a backup of which nothing is intact. Use another one"),
      (BlockHeader.family, "was written by a newer version of muster. Install that one"),
      (Array("muster-history".utf8), "is an exported history. Use: muster import FILE --seed"),
      (Array("muster datastore".utf8), "has only objects. Use: muster datastore import FILE"),
    ]
    let text = kinds.first { beginning.starts(with: $0.start) }?.text
    return Failure("\(path) \(text ?? "is not what muster backup writes")", .damaged)
  }

  /// Passes the intact blocks of a part in order.
  /// - Parameter gap: called where blocks are missing before the next one.
  func read(_ name: String, gap: () -> Void = {}, _ body: ([UInt8]) throws -> Void) throws {
    var next = 0
    for (number, place) in index.blocks(of: name) {
      if number != next { gap() }
      let block = BackupBlock(sealed: try file.read(place), key: key)
      guard let block, block.part == name, block.number == number else {
        throw Failure("\(file.path) was changed while it was read", .damaged)
      }
      try body(block.bytes)
      next = number + 1
    }
  }
}
