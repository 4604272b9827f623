/// Reads the files in which operators give passwords, tokens and keys.
///
/// A value is kept exactly as it stands in the file, without the quotes around it. If a shell,
/// Docker and a person would not all read it alike, it is refused. No error quotes a line.
package enum CredentialFile {
  /// One line that sets a variable.
  package struct Variable: Equatable, Sendable {
    package let line: Int
    package let name: String
    package let value: String
  }

  private static let advice = "If it is part of the value, put single quotes around the value"

  /// Reads lines like `NAME=value`, as a shell, Docker or AWS's own file has them.
  package static func variables(in bytes: [UInt8]) throws(TextError) -> [Variable] {
    var variables: [Variable] = []
    for (number, line) in try lines(of: bytes) {
      if line.hasPrefix("["), line.hasSuffix("]") {
        guard variables.isEmpty else {
          throw TextError(line: number, "a second profile begins here. Keep only one in the file")
        }
        continue
      }
      let parts = line.trimmingPrefix("export ").split(
        separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
      let name = trimmed(parts[0]).uppercased()
      guard parts.count == 2, !name.isEmpty,
        parts[0].allSatisfy(\.isASCII), name.allSatisfy({ $0.isLetter || $0.isNumber || $0 == "_" })
      else { throw TextError(line: number, "this is not like NAME=value") }
      if let first = variables.first(where: { $0.name == name }) {
        throw TextError(
          line: number, "line \(first.line) sets that variable, too. Keep one of them")
      }
      let written = trimmed(parts[1])
      let value = try unquoted(written, line: number)
      try requireSameInShell(value, startingWith: written.first, line: number)
      variables.append(Variable(line: number, name: name, value: String(value)))
    }
    return variables
  }

  /// Reads a file with one value, such as a login or a URL.
  /// - Parameter form: what the value is like, for the error.
  package static func value(in bytes: [UInt8], like form: String) throws(TextError) -> String {
    let lines = try lines(of: bytes)
    guard lines.count == 1 else { throw TextError("it must have one line, like \(form)") }
    return String(try unquoted(lines[0].text, line: lines[0].number))
  }

  /// Returns the lines that are neither empty nor comments.
  private static func lines(of bytes: [UInt8]) throws(TextError) -> [(number: Int, text: Substring)]
  {
    let all = try TextFile.decode(bytes).split(separator: "\n", omittingEmptySubsequences: false)
    return zip(1..., all.map(trimmed)).filter { $1.first.map("#;".contains) == false }
      .map { (number: $0, text: $1) }
  }

  private static func unquoted(_ text: Substring, line: Int) throws(TextError) -> Substring {
    guard let first = text.first else { throw TextError(line: line, "the value is missing") }
    guard "\"'".contains(first) else {
      try requirePlain(text, line: line)
      return text
    }
    let parts = text.dropFirst().split(
      separator: first, maxSplits: 1, omittingEmptySubsequences: false)
    guard parts.count == 2 else { throw TextError(line: line, "a quote is not closed") }
    guard parts[1].isEmpty || parts[1].first != "#" && trimmed(parts[1]).hasPrefix("#") else {
      throw TextError(line: line, "the line goes on after the closing quote. Give one value a line")
    }
    guard !parts[0].isEmpty else { throw TextError(line: line, "the value is missing") }
    return parts[0]
  }

  /// Checks a value without quotes.
  private static func requirePlain(_ value: Substring, line: Int) throws(TextError) {
    try TextFile.requireStraightQuotes(value, line: line)
    guard !value.unicodeScalars.contains(where: TextFile.isLookalike) else {
      throw TextError(
        line: line,
        "a character is invisible, or only looks like a blank or a hyphen. Type the line again. "
          + advice)
    }
    let words = value.split(whereSeparator: \.isWhitespace)
    guard !words.contains(where: { $0.hasPrefix("#") || $0.hasPrefix(";") }) else {
      throw TextError(line: line, "the end of this line may be a comment. Remove it. \(advice)")
    }
  }

  /// Refuses a value that a shell would expand, unescape or split.
  private static func requireSameInShell(
    _ value: Substring, startingWith first: Character?, line: Int
  )
    throws(TextError)
  {
    let special = first == "'" ? "" : first == "\"" ? "$`\\" : "$`\\\"'; \t"
    guard value.contains(where: special.contains) else { return }
    throw TextError(
      line: line,
      "a shell would change this value at a blank, a quote, $, ; or \\, and muster is no shell. "
        + advice)
  }

  /// Removes blanks and tabs at both ends, and no other white space.
  private static func trimmed(_ text: Substring) -> Substring {
    var rest = text.drop(while: " \t".contains)
    while rest.last.map(" \t".contains) == true { rest.removeLast() }
    return rest
  }
}
