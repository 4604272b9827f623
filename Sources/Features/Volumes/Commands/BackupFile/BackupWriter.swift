// Writes the parts of a backup as encrypted blocks.

import Crypto
import Platform

final class BackupWriter {
  private let salt: [UInt8]
  private let key: SymmetricKey
  private let check: [UInt8]
  private let output: ([UInt8]) throws -> Void
  /// The number of bytes written so far.
  private(set) var size: UInt64 = 0

  /// - Parameter secret: what `BackupSecret.forWriting` returns.
  init(_ secret: [UInt8], to output: @escaping ([UInt8]) throws -> Void) throws {
    salt = Random.bytes(BlockHeader.saltSize)
    (key, check) = try BackupSecret.derive(secret, salt: salt)
    self.output = output
  }

  /// Writes a part. Each call of `add` becomes a block.
  func write(
    _ part: String, _ body: (_ add: ([UInt8]) throws -> Void) async throws -> Void
  ) async throws {
    var number = 0
    try await body { bytes in
      guard !bytes.isEmpty else { return }
      try write(BackupBlock(part: part, number: number, bytes: bytes))
      number += 1
    }
    try write(BackupBlock(part: part, number: number, bytes: []))
  }

  private func write(_ block: BackupBlock) throws {
    let content = try block.sealed(with: key)
    guard content.count <= BlockHeader.maxContentSize else {
      throw Failure("cannot back up \(block.part): a piece of it has \(content.count) bytes")
    }
    try output(BlockHeader(salt: salt, check: check, contentSize: content.count).bytes + content)
    size += UInt64(BlockHeader.size + content.count)
  }
}
