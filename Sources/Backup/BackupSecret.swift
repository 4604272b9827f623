// The passphrase or key that protects backups, and the key of one file that is derived from it.

import Crypto
import CryptoExtras
import DatastoreCopy
import FoundationEssentials
package import LocalNode
import Membership

/// A passphrase, or a random key of 64 hex digits.
package struct BackupSecret {
  private let text: [UInt8]
  private static let sizes = 12...4096

  /// Takes a secret without the line end after it.
  /// - Parameter origin: what messages call it.
  /// - Throws: `Failure` with exit code 2 if it is too short or too long.
  package init(_ typed: [UInt8], origin: String) throws(Failure) {
    text = typed.reversed().drop { $0 == 10 || $0 == 13 }.reversed()
    guard Self.sizes.contains(text.count) else {
      throw Failure(
        "\(origin) is too \(text.count < Self.sizes.lowerBound ? "short" : "long"): the passphrase "
          + "or key of a backup has \(Self.sizes.lowerBound) to \(Self.sizes.upperBound) bytes",
        exitCode: 2)
    }
  }

  /// Reads a secret from a file; `-` means standard input.
  package init(file path: String) throws(Failure) {
    let file = try ReadableFile(path)
    var content: [UInt8] = []
    while content.count <= 2 * Self.sizes.upperBound, let more = try file.next() { content += more }
    try self.init(content, origin: file.path)
  }

  /// Returns the key of the file with this salt, and bytes that tell whether a secret is right.
  func derive(salt: [UInt8]) throws -> (key: SymmetricKey, check: [UInt8]) {
    let material: SymmetricKey
    if text.count == 64, let random = bytes(hex: String(decoding: text, as: UTF8.self)) {
      material = SymmetricKey(data: random)
    } else {
      // Each guess of a passphrase takes 64 MiB, which a small node can spare.
      material = try KDF.Scrypt.deriveKey(
        from: text, salt: salt, outputByteCount: 32, rounds: 1 << 16, blockSize: 8, parallelism: 2)
    }
    func key(for purpose: String) -> SymmetricKey {
      HKDF<SHA256>.deriveKey(
        inputKeyMaterial: material, salt: salt, info: Array(purpose.utf8), outputByteCount: 32)
    }
    let check = HMAC<SHA256>.authenticationCode(for: salt, using: key(for: "muster backup check"))
    return (key(for: "muster backup blocks"), Array(check.prefix(BlockHeader.checkSize)))
  }
}
