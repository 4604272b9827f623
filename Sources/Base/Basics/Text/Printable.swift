// Checks and escapes untrusted text before it reaches a terminal or the log. Control characters (C0
// and C1) could move the cursor or forge a line; bidirectional controls could reorder other text.

/// Returns whether the text has neither control characters nor bidirectional controls.
package func isPrintable(_ text: String) -> Bool { text.unicodeScalars.allSatisfy(isPrintable) }

/// Returns whether the text has a control character.
package func hasControlCharacters(_ text: String) -> Bool {
  text.unicodeScalars.contains(where: isControl)
}

/// Returns the text in double quotes, with quotes, backslashes and unprintable characters escaped.
package func quoted(_ text: some CustomStringConvertible) -> String {
  var out = "\""
  for scalar in text.description.unicodeScalars {
    if scalar == "\"" || scalar == "\\" {
      out += "\\\(scalar)"
    } else {
      append(scalar, to: &out)
    }
  }
  return out + "\""
}

/// Returns the text with unprintable characters escaped as in JSON (`\u202e`).
/// - Parameter kept: the characters that are not escaped.
package func escapedForDisplay(_ text: String, keeping kept: String = "") -> String {
  let kept = kept.unicodeScalars
  guard !text.unicodeScalars.allSatisfy({ isPrintable($0) || kept.contains($0) }) else {
    return text
  }
  var out = ""
  for scalar in text.unicodeScalars {
    if kept.contains(scalar) { out.unicodeScalars.append(scalar) } else { append(scalar, to: &out) }
  }
  return out
}

/// Returns the start of a text, escaped. It counts scalars, since one character can have any size.
package func escapedForDisplay(_ text: String, upTo limit: Int, keeping kept: String = "") -> String
{
  escapedForDisplay(String(text.unicodeScalars.prefix(limit)), keeping: kept)
}

/// Replaces scalars. `String.replacing` misses one that forms a character with its neighbour.
package func escaping(_ text: String, _ replacements: [Unicode.Scalar: String]) -> String {
  text.unicodeScalars.reduce(into: "") { $0 += replacements[$1] ?? String($1) }
}

private func append(_ scalar: Unicode.Scalar, to text: inout String) {
  if isPrintable(scalar) {
    text.unicodeScalars.append(scalar)
  } else {
    text += "\\u" + hex(UInt64(scalar.value)).suffix(4)
  }
}

private func isControl(_ scalar: Unicode.Scalar) -> Bool {
  scalar.value < 32 || (0x7f...0x9f).contains(scalar.value)
}

private func isPrintable(_ scalar: Unicode.Scalar) -> Bool {
  if scalar.value < 0x7f { return scalar.value >= 32 }
  switch scalar.value {
  case 0x7f...0x9f, 0x61c, 0x200e, 0x200f, 0x2028...0x202e, 0x2066...0x2069: return false
  default: return true
  }
}

/// Returns a line of a log without the escape sequences that colour it.
package func withoutColours(_ line: Substring) -> String {
  var plain = String.UnicodeScalarView()
  var isInEscape = false
  for scalar in line.unicodeScalars {
    if isInEscape {
      isInEscape = scalar != "m"
    } else if scalar == "\u{1B}" {
      isInEscape = true
    } else {
      plain.append(scalar)
    }
  }
  return String(plain)
}
