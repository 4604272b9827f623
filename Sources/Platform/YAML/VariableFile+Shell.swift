extension VariableFile {
  /// Reads a file that a person has written, or has pasted from the manual of a program.
  ///
  /// A line in which a shell would find quotes, escapes or several variables means what it means
  /// there. `parse` cannot do that, since `text(of:)` escapes nothing.
  /// - Parameter program: its command line is passed over.
  package static func parse(_ text: String, pastedBefore program: String) throws(TextError)
    -> [Variable]
  {
    var variables: [Variable] = []
    var isInCommand = false
    let lines = TextFile.normalizeTypography(text).split(
      omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    for (number, line) in zip(1..., lines.map(trimmed)) {
      if isInCommand || line.hasPrefix(program + " -") {
        isInCommand = line.last == "\\"
        continue
      }
      for (name, value) in try assignments(in: line, number: number) {
        guard !value.isEmpty, !variables.contains(where: { $0.name == name }) else {
          throw TextError(line: number, "it has no value, or a second one")
        }
        let stored = try? parse(Self.text(of: [name: value], comment: ""))
        guard stored?.map(\.value) == [value] else {
          throw TextError(line: number, "muster cannot keep a value with both kinds of quotes")
        }
        variables.append(Variable(line: number, name: name, value: value))
      }
    }
    return variables
  }

  private static func assignments(in line: Substring, number: Int) throws(TextError) -> [(
    name: String, value: String
  )] {
    guard let first = line.first, !"#;[".contains(first) else { return [] }
    let words = ShellWords(withoutContinuation(line).trimmingPrefix("export "))
    guard !words.hasSubstitution else {
      throw TextError(
        line: number, "muster fills in no ${...} or $(...); give the value, in single quotes")
    }
    let pairs = words.all.compactMap { word -> (name: String, value: String)? in
      let name = word.prefix { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") }
      let rest = word.dropFirst(name.count)
      return name.isEmpty || rest.first != "=" ? nil : (name.uppercased(), String(rest.dropFirst()))
    }
    // Docker takes the rest of a line as it is, so a plain value keeps its backslashes and quotes.
    // A shell does not know the curly quotes of a word processor.
    let start = line.drop { $0 != "=" }.dropFirst().first ?? " "
    let isForShell =
      "\"'".contains(start) || start.isASCII && (pairs.count > 1 || line.hasPrefix("export "))
    if isForShell, words.isClosed, !pairs.isEmpty, pairs.count == words.all.count { return pairs }
    do { return try parse(String(line)).map { ($0.name, $0.value) } } catch {
      throw TextError(line: number, error.reason)
    }
  }
}

/// The words of a line, as a POSIX shell splits and unquotes them.
private struct ShellWords {
  private(set) var all: [String] = []
  /// Whether a shell would fill in `${...}` or `$(...)`.
  private(set) var hasSubstitution = false
  private var quote: Character?

  init(_ line: Substring) {
    var word: String?
    var rest = line
    while let character = rest.popFirst() {
      if character == quote {
        quote = nil
      } else if quote == "'" {
        word?.append(character)
      } else if character == "\\", let next = rest.first, quote == nil || "$`\"\\".contains(next) {
        word = (word ?? "") + String(rest.removeFirst())
      } else if quote == nil, "\"'".contains(character) {
        quote = character
        word = word ?? ""
      } else if quote == nil, character == "#" && word == nil {
        break
      } else if quote == nil,
        character.isWhitespace || character == ";" && rest.first?.isWhitespace != false
      {
        if let word { all.append(word) }
        word = nil
      } else {
        if character == "$", rest.first.map("{(".contains) == true { hasSubstitution = true }
        word = (word ?? "") + String(character)
      }
    }
    if let word { all.append(word) }
  }

  var isClosed: Bool { quote == nil }
}
