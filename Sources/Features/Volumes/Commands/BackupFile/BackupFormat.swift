// A backup has named parts, each in numbered blocks. An empty block ends a part. Every block can be
// found, checked and decrypted without any other, so damage costs only the blocks that it touches:
//
//     "muster backup 1\n"
//     salt (16)  check of the secret (8)  size of the sealed content (4)
//     the first bytes of the SHA-256 of all that (4)
//     sealed by ChaCha20-Poly1305: nonce (12)  "NUMBER PART\0" and the block's bytes  tag (16)
//
// All blocks of a file have the same random salt, from which its key is derived. The size is
// big-endian. A part may be in the file twice.

import Crypto

/// The unencrypted beginning of a block.
struct BlockHeader {
  static let family = Array("muster backup ".utf8)
  static let marker = family + Array("1\n".utf8)
  static let saltSize = 16
  static let checkSize = 8
  static let size = marker.count + saltSize + checkSize + 8
  /// More than a page of objects with the largest one at its end.
  static let maxContentSize = 8 << 20

  var salt: [UInt8]
  var check: [UInt8]
  var contentSize: Int

  var bytes: [UInt8] {
    let size = [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: contentSize >> $0) }
    let fields = Self.marker + salt + check + size
    return fields + SHA256.hash(data: fields).prefix(4)
  }
}

extension BlockHeader {
  /// Returns nil unless the bytes are an intact header.
  init?(_ bytes: [UInt8]) {
    let fields = bytes.dropFirst(Self.marker.count).dropLast(4)
    self.init(
      salt: Array(fields.prefix(Self.saltSize)),
      check: Array(fields.dropFirst(Self.saltSize).prefix(Self.checkSize)),
      contentSize: fields.suffix(4).reduce(0) { $0 << 8 | Int($1) })
    guard contentSize <= Self.maxContentSize, self.bytes == bytes else { return nil }
  }
}

/// The content of a block.
struct BackupBlock {
  var part: String
  var number: Int
  var bytes: [UInt8]

  func sealed(with key: SymmetricKey) throws -> [UInt8] {
    Array(try ChaChaPoly.seal(Array("\(number) \(part)\0".utf8) + bytes, using: key).combined)
  }
}

extension BackupBlock {
  /// Returns nil if the content was changed, or sealed with another key.
  init?(sealed: [UInt8], key: SymmetricKey) {
    guard let plain = try? Array(ChaChaPoly.open(.init(combined: sealed), using: key)),
      let end = plain.firstIndex(of: 0), let space = plain[..<end].firstIndex(of: 32),
      let number = UInt32(String(decoding: plain[..<space], as: UTF8.self))
    else { return nil }
    self.init(
      part: String(decoding: plain[(space + 1)..<end], as: UTF8.self), number: Int(number),
      bytes: Array(plain[(end + 1)...]))
  }
}
