import Basics

/// Quotes a text as one word of a shell command.
package func shellQuoted(_ text: String) -> String {
  let isPlain = text.utf8.allSatisfy {
    $0 > 127 || $0 >= 0x2b && $0 <= 0x3a && $0 != 0x2c || $0 >= 0x40 && $0 <= 0x5a || $0 == 0x5f
      || $0 >= 0x61 && $0 <= 0x7a
  }
  return isPlain && !text.isEmpty ? text : "'\(escaping(text, ["'": "'\\''"]))'"
}

/// Quotes a word of a command that is printed. Unprintable characters take the form `$'\x09'`.
package func shellQuotedForDisplay(_ text: String) -> String {
  if isPrintable(text) { return shellQuoted(text) }
  let pieces = text.unicodeScalars.map { scalar in
    let isPlain = isPrintable(String(scalar)) && scalar != "'" && scalar != "\\"
    return isPlain ? String(scalar) : scalar.utf8.map { "\\x" + hex([$0]) }.joined()
  }
  return "$'\(pieces.joined())'"
}

/// Percent-encodes a part of a URL: everything except letters, digits, `-`, `_` and `.`.
package func percentEncoded(_ text: String) -> String {
  text.utf8.map { byte in
    let isPlain =
      (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte)
      || (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(byte)
      || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) || byte == UInt8(ascii: "-")
      || byte == UInt8(ascii: "_") || byte == UInt8(ascii: ".")
    return isPlain ? String(UnicodeScalar(byte)) : "%" + hex([byte])
  }.joined()
}
