// Turns the bytes of every file that a person edits into text, or refuses them.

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
  /// Decodes UTF-8, without its byte-order mark, and with line feeds for CR LF.
  /// - Throws: `TextError` for anything else, and for control characters.
  package static func decode(_ bytes: [UInt8]) throws(TextError) -> String {
    let advice = "Save the file as UTF-8. To convert UTF-16: iconv -f UTF-16 -t UTF-8 FILE >NEW"
    let lines = bytes.trimmingPrefix("\u{feff}".utf8).split(
      separator: 10, omittingEmptySubsequences: false)
    var texts: [String] = []
    for (number, line) in zip(1..., lines) {
      let content = line.last == 13 ? line.dropLast() : line
      guard let text = String(validating: content, as: UTF8.self) else {
        throw TextError(line: number, "this is not UTF-8. \(advice)")
      }
      guard !content.contains(13) else {
        throw TextError(
          line: number, #"a line ends with CR alone. To convert it: tr '\r' '\n' <FILE >NEW"#)
      }
      guard content.allSatisfy({ $0 >= 32 || $0 == 9 }) else {
        throw TextError(line: number, "a control character, as in a damaged file. \(advice)")
      }
      texts.append(text)
    }
    return texts.joined(separator: "\n")
  }

  /// Decodes a file of options. Outside of comment lines, it refuses what word processors and web
  /// pages put in the place of blanks and hyphens: the file would not mean what its reader sees.
  package static func decodeOptions(_ bytes: [UInt8]) throws(TextError) -> String {
    let text = try decode(bytes)
    for (number, line) in zip(1..., text.split(separator: "\n", omittingEmptySubsequences: false)) {
      let scalars = line.unicodeScalars.drop { $0 == " " || $0 == "\t" }
      // libyaml ends a comment at any of Unicode's line breaks.
      let found =
        scalars.first == "#"
        ? scalars.first { Character($0).isNewline }
        : scalars.prefix(1).first(where: isLongDash) ?? scalars.first(where: isLookalike)
      if let found { throw TextError(line: number, advice(about: found)) }
    }
    return text
  }

  /// Throws if a value begins with a word processor's quote, which no format takes for a quote.
  package static func requireStraightQuotes(_ value: Substring, line: Int) throws(TextError) {
    guard let first = value.first, "“”„‘’‚«".contains(first) else { return }
    throw TextError(line: line, "\(first) is a curly quote. Type straight ones: ' or \"")
  }

  /// Returns whether a character is invisible, or looks like a blank or a hyphen and is none.
  static func isLookalike(_ scalar: Unicode.Scalar) -> Bool {
    // The joiners belong to emoji, and to words in several scripts.
    guard !scalar.isASCII, scalar != "\u{200c}", scalar != "\u{200d}" else { return false }
    return scalar.properties.isWhitespace || scalar.properties.generalCategory == .format
      || scalar == "\u{2010}" || scalar == "\u{2011}"
  }

  private static func isLongDash(_ scalar: Unicode.Scalar) -> Bool {
    (0x2012...0x2015).contains(scalar.value) || scalar == "\u{2212}"
  }

  private static func advice(about scalar: Unicode.Scalar) -> String {
    let digits = String(scalar.value, radix: 16, uppercase: true)
    let code = String(repeating: "0", count: max(0, 4 - digits.count)) + digits
    return "this line has U+\(code), which is invisible or only looks like a blank or a hyphen. "
      + "Type the line again"
  }
}
