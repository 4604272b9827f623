/// Reads lines like `NAME=value`, as a shell, Docker or AWS's own file has them.
package enum VariableFile {
  /// One line that sets a variable.
  package struct Variable: Equatable, Sendable {
    package let line: Int
    package let name: String
    package let value: String
  }

  /// No error quotes a line, which may have a secret.
  package static func parse(_ text: String) throws(TextError) -> [Variable] {
    var variables: [Variable] = []
    let lines = TextFile.normalizeTypography(text).split(
      omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    for (number, line) in zip(1..., lines.map(trimmed)) {
      guard let first = line.first, !"#;[".contains(first) else { continue }
      let parts = withoutContinuation(line).trimmingPrefix("export ").split(
        separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
      let name = trimmed(parts[0]).uppercased()
      guard parts.count == 2, !name.isEmpty,
        name.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") })
      else { throw TextError(line: number, "this is not like NAME=value") }
      guard let value = value(in: parts[1]) else {
        throw TextError(line: number, "a quote is not closed")
      }
      guard !value.isEmpty, !variables.contains(where: { $0.name == name }) else {
        throw TextError(line: number, "it has no value, or a second one")
      }
      variables.append(Variable(line: number, name: name, value: String(value)))
    }
    return variables
  }

  /// Returns a value without its quotes, and without a comment behind it; nil for an open quote.
  package static func value(in text: Substring) -> Substring? {
    func isCommentOrEnd(_ rest: Substring) -> Bool {
      guard rest.first?.isWhitespace != false else { return false }
      return rest.first { !$0.isWhitespace }.map("#;".contains) ?? true
    }
    let bare = trimmed(text)
    let closers: [Character: Character] = [
      "\"": "\"", "'": "'", "\u{201c}": "\u{201d}", "\u{2018}": "\u{2019}",
    ]
    guard let closer = bare.first.flatMap({ closers[$0] }) else {
      return trimmed(text[..<(text.indices.first { isCommentOrEnd(text[$0...]) } ?? text.endIndex)])
    }
    let rest = bare.dropFirst()
    return rest.indices.first { rest[$0] == closer && isCommentOrEnd(rest[$0...].dropFirst()) }.map
    { rest[..<$0] }
  }

  /// Returns a text from which `parse` reads these variables.
  package static func text(of variables: [String: String], comment: String) -> String {
    let lines = variables.map { name, value in
      Self.value(in: "\"\(value)\"") == value[...]
        ? "\(name)=\"\(value)\"\n" : "\(name)='\(value)'\n"
    }
    return "# \(comment)\n" + lines.sorted().joined()
  }

  /// Returns a line without the backslash with which a shell's command goes on.
  static func withoutContinuation(_ line: Substring) -> Substring {
    line.last == "\\" && line.dropLast().last?.isWhitespace == true
      ? trimmed(line.dropLast()) : line
  }

  static func trimmed(_ text: Substring) -> Substring {
    var rest = text.drop(while: \.isWhitespace)
    while rest.last?.isWhitespace == true { rest.removeLast() }
    return rest
  }
}
