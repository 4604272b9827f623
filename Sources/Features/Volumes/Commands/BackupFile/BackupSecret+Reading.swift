// Opens existing backups. Releases up to 0.7.0 derived a file's key from a normalised secret, or
// from a flawed one, so a reader tries those spellings. No new key is derived from them.

import CryptoExtras

extension BackupSecret {
  /// The secret in the form that does not depend on the editor or keyboard it went through.
  package var normalized: [UInt8] {
    Self.decoded(typed).map(Self.normalize).flatMap { $0.isEmpty ? nil : $0 } ?? given
  }

  /// The bytes from which a file's key may be derived. Release 0.2.0 takes a secret as it is given,
  /// so these include the usual flaws of a key's file.
  var spellings: [[UInt8]] {
    let text = normalized
    var all = [text, given]
    if Self.key(in: text) != nil {
      let wide: [UInt8] = [0xff, 0xfe] + (text + [13, 10]).flatMap { [$0, 0] }
      all += [text + [32], [32] + text, Self.byteOrderMark + text, wide]
    }
    return all.indices.filter { !all[..<$0].contains(all[$0]) }.map { all[$0] }
  }

  /// Returns the key of the file that a block belongs to; nil if this is not its secret.
  func key(of header: BlockHeader) throws -> SymmetricKey? {
    for spelling in spellings {
      let (key, check) = try Self.derive(spelling, salt: header.salt)
      if check == header.check { return key }
    }
    return nil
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
  private static func normalize(_ text: String) -> [UInt8] {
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
}
