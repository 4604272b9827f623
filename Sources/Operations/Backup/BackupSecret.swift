// The passphrase or key that protects backups, and the key of one file that is derived from it.

import Basics
import CryptoExtras
import DatastoreCopy
import Membership
import PlainText
package import Platform

/// A passphrase, or a random key of 64 hex digits.
package struct BackupSecret {
  /// The secret as it was given, without the line end after it.
  private let given: [UInt8]
  /// The normalised secret, which does not depend on the editor or keyboard it went through.
  package let text: [UInt8]
  private static let sizes = 12...4096
  private static let byteOrderMark = Array("\u{feff}".utf8)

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
    self.given = given
    text = Self.decoded(typed).map(Self.normalized).flatMap { $0.isEmpty ? nil : $0 } ?? given
  }

  /// Returns nil for bytes that are no text in UTF-8, or in UTF-16.
  private static func decoded(_ bytes: [UInt8]) -> String? {
    let isBigEndian = bytes.starts(with: [0xfe, 0xff])
    guard isBigEndian || bytes.starts(with: [0xff, 0xfe]), bytes.count.isMultiple(of: 2) else {
      return String(validating: bytes, as: UTF8.self)
    }
    let units = stride(from: 0, to: bytes.count, by: 2).map { place in
      let unit = UInt16(bytes[place]) << 8 | UInt16(bytes[place + 1])
      return isBigEndian ? unit : unit.byteSwapped
    }
    return String(validating: units, as: UTF16.self)
  }

  /// Returns the digits of a key, or a passphrase in NFC without blanks at its ends.
  private static func normalized(_ text: String) -> [UInt8] {
    // The zeros are those of UTF-16 without a byte-order mark.
    func isBlank(_ scalar: Unicode.Scalar) -> Bool {
      scalar.properties.isWhitespace || [0, 0x200b, 0xfeff].contains(scalar.value)
    }
    let digits = Array(String(text.unicodeScalars.filter { !isBlank($0) }).utf8)
    if key(in: digits) != nil { return digits }
    let scalars = text.unicodeScalars.drop(while: isBlank).reversed().drop(while: isBlank)
    // The standard library has no other way to NFC, and the program has no ICU.
    return String(String.UnicodeScalarView(scalars.reversed()))._nfcCodeUnits
  }

  private static func key(in text: [UInt8]) -> [UInt8]? {
    text.count == 64 ? bytes(hex: String(decoding: text, as: UTF8.self)) : nil
  }

  /// The bytes from which a file's key may be derived. Release 0.2.0 takes a secret as it is given,
  /// so these include the usual flaws of a key's file.
  var spellings: [[UInt8]] {
    var all = [text, given]
    if Self.key(in: text) != nil {
      let wide: [UInt8] = [0xff, 0xfe] + (text + [13, 10]).flatMap { [$0, 0] }
      all += [text + [32], [32] + text, Self.byteOrderMark + text, wide]
    }
    return all.indices.filter { !all[..<$0].contains(all[$0]) }.map { all[$0] }
  }

  /// Reads a secret from a file; `-` means standard input.
  package init(file path: String) throws(Failure) {
    let file = try ReadableFile(path)
    var content: [UInt8] = []
    while content.count <= 2 * Self.sizes.upperBound, let more = try file.next() { content += more }
    try self.init(content, origin: file.path)
  }

  /// Returns the key of the file that a block belongs to; nil if this is not its secret.
  func key(of header: BlockHeader) throws -> SymmetricKey? {
    for spelling in spellings {
      let (key, check) = try Self.derive(spelling, salt: header.salt)
      if check == header.check { return key }
    }
    return nil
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
