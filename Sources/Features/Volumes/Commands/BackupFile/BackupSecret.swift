// The passphrase or key that protects backups, and the key of one file that is derived from it.

import Basics
import CryptoExtras
import Membership
package import Platform

/// A passphrase, or a random key of 64 hex digits.
package struct BackupSecret {
  /// The bytes of the file or of the line that was typed.
  let typed: [UInt8]
  /// Those bytes without the line end after them.
  let given: [UInt8]
  private let origin: String
  private static let sizes = 12...4096
  static let byteOrderMark = Array("\u{feff}".utf8)

  /// Takes a secret without the line end after it.
  /// - Parameter origin: what messages call it.
  /// - Throws: `Failure` with exit code 2 if it is too short or too long.
  package init(_ typed: [UInt8], origin: String) throws(Failure) {
    let given: [UInt8] = typed.reversed().drop { $0 == 10 || $0 == 13 }.reversed()
    guard Self.sizes.contains(given.count) else {
      throw Failure(
        "\(origin) is too \(given.count < Self.sizes.lowerBound ? "short" : "long"): the "
          + "passphrase or key of a backup has \(Self.sizes.lowerBound) to "
          + "\(Self.sizes.upperBound) bytes", .usage)
    }
    self.typed = typed
    self.given = given
    self.origin = origin
  }

  /// Returns the bytes from which the key of a new backup is derived: a key's digits, or the
  /// passphrase as it was given.
  /// - Throws: `Failure` with exit code 2 if typing the secret anew would not open the backup.
  package func forWriting() throws(Failure) -> [UInt8] {
    let plain = Array(given.trimmingPrefix(Self.byteOrderMark))
    let digits = plain.filter { !" \t\r\n".utf8.contains($0) }
    let secret = Self.key(in: digits) == nil ? plain : digits
    guard secret == normalized else {
      throw Failure(
        "\(origin) is UTF-16, has a blank or an invisible character at one end, or has an accent "
          + "apart from its letter. Type it again, and save it as UTF-8",
        .usage)
    }
    return secret
  }

  static func key(in text: [UInt8]) -> [UInt8]? {
    text.count == 64 ? bytes(hex: String(decoding: text, as: UTF8.self)) : nil
  }

  /// Reads a secret from a file; `-` means standard input.
  package init(file path: String) throws(Failure) {
    let file = try ReadableFile(path)
    var content: [UInt8] = []
    while content.count <= 2 * Self.sizes.upperBound, let more = try file.next() { content += more }
    try self.init(content, origin: file.path)
  }

  /// Returns the key of the file with this salt, and bytes that tell whether a secret is right.
  static func derive(_ text: [UInt8], salt: [UInt8]) throws -> (key: SymmetricKey, check: [UInt8]) {
    let material: SymmetricKey
    if let random = Self.key(in: text) {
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
