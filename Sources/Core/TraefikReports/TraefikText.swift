/// Removes a text in Go's quotes from the start of another, and returns its content; nil if none
/// begins there.
func takeQuoted(from text: inout Substring.UnicodeScalarView) -> String? {
  guard let quote = text.first, quote == "\"" || quote == "`" else { return nil }
  text = text.dropFirst()
  var content = String.UnicodeScalarView()
  while let scalar = text.popFirst(), scalar != quote {
    if scalar == "\\", quote == "\"", let next = text.first, next == "\\" || next == "\"" {
      content.append(next)
      text = text.dropFirst()
    } else {
      content.append(scalar)
    }
  }
  return String(content)
}

/// Traefik quotes a line of a Secret that is no valid entry of passwords, as in
/// `error parsing BasicUser: LINE`. That must reach neither `status` nor an Event.
func withoutPasswords(_ error: String) -> String {
  guard let quote = error.firstRange(of: "User: ") else { return error }
  return error[..<quote.upperBound] + "(a line of the Secret)"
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
