// Decodes every file that a person edits: editors save text in various encodings and with various
// line ends.

/// An error in a text. Lines and columns are counted from 1.
package struct TextError: Error, Equatable, Sendable, CustomStringConvertible {
  package var line: Int?
  package var column: Int?
  package var reason: String

  package init(line: Int? = nil, column: Int? = nil, _ reason: String) {
    self.line = line
    self.column = column
    self.reason = reason
  }

  /// The position and the reason, to be written after a file's name: `:3:7: REASON`.
  package var description: String {
    [line, column].compactMap { $0 }.map { ":\($0)" }.joined() + ": \(reason)"
  }
}

/// Decodes text files.
package enum TextFile {
  /// Decodes UTF-8 or UTF-16. Removes the byte-order mark and converts line ends to line feeds.
  /// - Throws: `TextError` for other encodings and for control characters.
  package static func decode(_ bytes: [UInt8]) throws(TextError) -> String {
    let units = lineFeeds(try utf8(bytes))
    if let control = units.firstIndex(where: { $0 < 32 && $0 != 9 && $0 != 10 }) {
      let line = 1 + units[..<control].count { $0 == 10 }
      throw TextError(line: line, "a control character; the file may be damaged")
    }
    if let text = String(validating: units, as: UTF8.self) { return text }
    let lines = units.split(separator: 10, omittingEmptySubsequences: false)
    let line = lines.firstIndex { String(validating: $0, as: UTF8.self) == nil }
    throw TextError(line: line.map { $0 + 1 }, "this is not UTF-8; save the file as UTF-8")
  }

  /// Removes the byte-order mark. Converts UTF-16, which is recognized by its mark or its first
  /// character, to UTF-8.
  private static func utf8(_ bytes: [UInt8]) throws(TextError) -> ArraySlice<UInt8> {
    if bytes.starts(with: [0xef, 0xbb, 0xbf]) { return bytes.dropFirst(3) }
    guard bytes.count > 1 else { return bytes[...] }
    let (high, low): (Int, Int)
    switch (bytes[0], bytes[1]) {
    case (0xff, 0xfe), (1..., 0):
      high = 1
      low = 0
    case (0xfe, 0xff), (0, 1...):
      high = 0
      low = 1
    default: return bytes[...]
    }
    let units = stride(from: 0, to: bytes.count - 1, by: 2).map {
      UInt16(bytes[$0 + high]) << 8 | UInt16(bytes[$0 + low])
    }
    guard bytes.count.isMultiple(of: 2), let text = String(validating: units, as: UTF16.self) else {
      throw TextError("this is broken UTF-16; save the file as UTF-8")
    }
    let start = text.unicodeScalars.first == "\u{feff}" ? 3 : 0
    return Array(text.utf8)[start...]
  }

  /// Replaces CR LF and single CR by line feeds.
  private static func lineFeeds(_ bytes: ArraySlice<UInt8>) -> [UInt8] {
    guard bytes.contains(13) else { return Array(bytes) }
    var out: [UInt8] = []
    out.reserveCapacity(bytes.count)
    var previous: UInt8 = 0
    for byte in bytes {
      if byte != 10 || previous != 13 { out.append(byte == 13 ? 10 : byte) }
      previous = byte
    }
    return out
  }

  /// Replaces typographic characters that word processors and web pages insert by the typed ones:
  /// spaces, hyphens, and a dash at the start of a line.
  package static func normalizeTypography(_ text: String) -> String {
    guard text.utf8.contains(where: { $0 > 127 }) else { return text }
    var out = String.UnicodeScalarView()
    var isLineStart = true
    for scalar in text.unicodeScalars {
      switch scalar {
      // Only YAML 1.1 treats the last three as line ends.
      case "\u{a0}", "\u{2007}", "\u{202f}", "\u{85}", "\u{2028}", "\u{2029}": out.append(" ")
      case "\u{200b}", "\u{2060}", "\u{feff}": continue
      case "\u{2010}", "\u{2011}": out.append("-")
      case "\u{2012}"..."\u{2015}", "\u{2212}": out.append(isLineStart ? "-" : scalar)
      default: out.append(scalar)
      }
      isLineStart = scalar == "\n" || isLineStart && out.last == " "
    }
    return String(out)
  }
}
