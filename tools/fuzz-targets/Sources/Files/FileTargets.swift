// Turns inputs into exports and backups. Hashes and seals are added here, since no fuzzer can guess
// them, and the decoders behind them would never run.

import Crypto
import Datastore

package enum FileTargets {
  /// Reads an export as a file, and as the pages of a backup. What is accepted must load.
  ///
  /// Each piece of the input is a byte for its kind, a byte for its length, and its content. Other
  /// kinds than the format's stand for bytes without a head.
  package static func export(_ input: [UInt8]) {
    let pages =
      [ExportFormat.firstLine]
      + pieces(of: input).map { kind, content in
        ExportFormat.Kind(rawValue: kind % 8).map { ExportFormat.piece($0, content) } ?? content
      }
    let body = Array(pages.joined())
    var file = [body, Array(SHA256.hash(data: body))][...]
    if let index = try? ExportIndex(checking: "input", next: { file.popFirst() }) {
      load(index, from: body)
    }
    var intact = ExportPages()
    guard (try? pages.forEach { try intact.add($0) }) != nil else { return }
    _ = intact.losses
    load(ExportIndex(intact), from: body)
  }

  private static func load(_ index: ExportIndex, from file: [UInt8]) {
    do {
      var store = try Store()
      try index.load(copy: 2, { try Record(message: file[$0.offset...].prefix($0.size)) }) {
        let result = try store.apply(.load($0))
        precondition(result == .loaded, "an accepted export is refused: \(result)")
      }
      precondition(!store.isLoading, "an accepted export is not loaded to its end")
    } catch {
      preconditionFailure("an accepted export cannot be loaded: \(error)")
    }
  }

  /// Searches a backup of sealed blocks, cut blocks and other bytes. No whole block may be missed.
  package static func backup(_ input: [UInt8]) {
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
    precondition(index?.damagedBytes == file.count - wholeBytes, "a whole block was missed")
    for name in names where index?.isComplete(name) == true {
      precondition(index?.blocks(of: name).first?.number ?? 0 == 0, "a part lacks its beginning")
    }
  }

  private static func pieces(of input: [UInt8]) -> [(kind: UInt8, content: [UInt8])] {
    var rest = input[...]
    var pieces = [(kind: UInt8, content: [UInt8])]()
    while let kind = rest.popFirst(), let length = rest.popFirst() {
      pieces.append((kind, Array(rest.prefix(Int(length)))))
      rest = rest.dropFirst(Int(length))
    }
    return pieces
  }
}
