import Crypto
import Datastore
import Platform

@testable import muster

/// The readers of files. Hashes and seals are added here, since no fuzzer can guess them, and the
/// decoders behind them would never run.
enum FileTargets {
  static func yaml(_ input: [UInt8]) {
    _ = try? YAMLDocument(input)
  }

  /// Reads an export as a file, and as the pages of a backup. What is accepted must load.
  ///
  /// Pieces of other kinds than the format's stand for bytes without a head.
  static func export(_ input: [UInt8]) throws {
    let pages =
      [ExportFormat.firstLine]
      + pieces(of: input).map { kind, content in
        ExportFormat.Kind(rawValue: kind % 8).map { ExportFormat.piece($0, content) } ?? content
      }
    let body = Array(pages.joined())
    var file = [body, Array(SHA256.hash(data: body))][...]
    if let index = try? ExportIndex(checking: "input", next: { file.popFirst() }) {
      try load(index, from: body)
    }
    var intact = ExportPages()
    guard (try? pages.forEach { try intact.add($0) }) != nil else { return }
    _ = intact.losses
    try load(ExportIndex(intact), from: body)
  }

  private static func load(_ index: ExportIndex, from file: [UInt8]) throws {
    var store = try Store()
    try index.load(copy: 2, { try Record(message: file[$0.offset...].prefix($0.size)) }) {
      let result = try store.apply(.load($0))
      try demand(result == .loaded, "an accepted export is refused: \(result)")
    }
    try demand(!store.isLoading, "an accepted export is not loaded to its end")
  }

  /// Searches a backup of sealed blocks, cut blocks and other bytes. No whole block may be missed.
  static func backup(_ input: [UInt8]) throws {
    let key = SymmetricKey(data: [UInt8](repeating: 1, count: 32))
    var file = [UInt8]()
    var wholeBytes = 0
    var names = Set<String>()
    for (kind, content) in pieces(of: input) {
      guard kind % 4 > 0, let box = try? ChaChaPoly.seal(content, using: key) else {
        file += content
        continue
      }
      let sealed = Array(box.combined)
      let header = BlockHeader(
        salt: .init(repeating: 0, count: BlockHeader.saltSize),
        check: .init(repeating: 0, count: BlockHeader.checkSize), contentSize: sealed.count)
      let bytes = header.bytes + sealed
      file += kind % 4 == 1 ? Array(bytes.prefix(Int(kind / 4))) : bytes
      guard kind % 4 > 1, let block = BackupBlock(sealed: sealed, key: key) else { continue }
      wholeBytes += bytes.count
      names.insert(block.part)
    }
    let index = try? BackupIndex(size: file.count, key: key) { Array(file[$0]) }
    try demand(index?.damagedBytes == file.count - wholeBytes, "a whole block was missed")
    for name in names where index?.isComplete(name) == true {
      try demand(index?.blocks(of: name).first?.number ?? 0 == 0, "a part lacks its beginning")
    }
  }
}
