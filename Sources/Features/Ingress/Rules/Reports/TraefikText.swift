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
