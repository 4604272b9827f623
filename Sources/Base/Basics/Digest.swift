/// A SHA-256 value, 32 bytes.
package struct Digest: Hashable, Comparable, Sendable, CustomStringConvertible {
  package let words: [4 of UInt64]
  package init(words: [4 of UInt64]) { self.words = words }
  /// Creates a digest; nil unless there are exactly 32 bytes.
  package init?(bytes: [UInt8]) {
    guard bytes.count == 32 else { return nil }
    var words: [4 of UInt64] = [0, 0, 0, 0]
    for i in 0..<32 { words[i / 8] = words[i / 8] << 8 | UInt64(bytes[i]) }
    self.words = words
  }
  /// Parses exactly 64 hex digits.
  package init?(_ text: String) {
    guard let bytes = Basics.bytes(hex: text) else { return nil }
    self.init(bytes: bytes)
  }
  package var bytes: [UInt8] {
    var out = [UInt8](repeating: 0, count: 32)
    for i in 0..<32 { out[i] = UInt8(truncatingIfNeeded: words[i / 8] >> (56 - 8 * (i % 8))) }
    return out
  }
  package static func == (a: Digest, b: Digest) -> Bool {
    // Takes constant time, since secrets are compared by their digests.
    (a.words[0] ^ b.words[0]) | (a.words[1] ^ b.words[1]) | (a.words[2] ^ b.words[2])
      | (a.words[3] ^ b.words[3]) == 0
  }
  package static func < (a: Digest, b: Digest) -> Bool {
    (a.words[0], a.words[1], a.words[2], a.words[3])
      < (b.words[0], b.words[1], b.words[2], b.words[3])
  }
  /// Hashes all words, since made-up digests often begin with the same ones.
  package func hash(into hasher: inout Hasher) {
    hasher.combine(words[0] ^ words[1] ^ words[2] ^ words[3])
  }
  package var description: String {
    hex(words[0]) + hex(words[1]) + hex(words[2]) + hex(words[3])
  }
}
