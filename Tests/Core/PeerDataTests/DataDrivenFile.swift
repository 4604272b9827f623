// The file format of etcd-io/raft's recorded behaviour.

/// A directive: a command with arguments, such as `command key key=value key=(v1,v2)`.
struct Directive: Sendable {
  struct Argument: Sendable {
    var key: String
    var values: [String]
  }

  var command: String
  var arguments: [Argument]

  init?(_ line: String) {
    var words: [String] = []
    var word = ""
    var depth = 0
    for character in line {
      switch character {
      case "(": depth += 1
      case ")": depth -= 1
      case " ", "\t":
        if depth == 0 {
          if !word.isEmpty { words.append(word) }
          word = ""
        }
        // Inside parentheses, spaces only follow a comma.
        continue
      default: break
      }
      word.append(character)
    }
    if !word.isEmpty { words.append(word) }
    guard let first = words.first else { return nil }
    command = first
    arguments = words.dropFirst().map(Self.argument)
  }

  private static func argument(_ word: String) -> Argument {
    guard let equals = word.firstIndex(of: "=") else { return Argument(key: word, values: []) }
    let key = String(word[..<equals])
    let value = word[word.index(after: equals)...]
    guard value.first == "(", value.last == ")" else {
      return Argument(key: key, values: [String(value)])
    }
    let inner = value.dropFirst().dropLast()
    return Argument(
      key: key, values: inner.isEmpty ? [] : inner.split(separator: ",").map(String.init))
  }

  func values(_ key: String) -> [String] { arguments.first { $0.key == key }?.values ?? [] }
}

/// A file of recorded behaviour: directives with their input and expected output.
///
/// Lines that begin with `#` are comments. The lines after a directive are its input, up to `----`.
/// The expected output follows, up to a blank line. If `----` is doubled, the output ends at the
/// next doubled one.
struct DataDrivenFile: Sendable {
  struct Case: Sendable {
    /// The line number of the directive, from 1.
    var line: Int
    var directive: Directive
    var input: [String]
    var expected: [String]
  }

  var cases: [Case] = []

  init(_ text: String) {
    var lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)[...]
    while let line = lines.first {
      let number = lines.startIndex + 1
      lines.removeFirst()
      if line.hasPrefix("#") || line.allSatisfy(\.isWhitespace) { continue }
      var whole = line
      while whole.hasSuffix("\\"), let next = lines.popFirst() {
        whole.removeLast()
        whole += " " + next
      }
      guard let directive = Directive(whole) else { continue }
      var input: [String] = []
      while let next = lines.popFirst(), next != "----" { input.append(next) }
      while input.last?.allSatisfy(\.isWhitespace) == true { input.removeLast() }
      cases.append(
        Case(
          line: number, directive: directive, input: input, expected: Self.takeExpected(&lines)))
    }
  }

  private static func takeExpected(_ lines: inout ArraySlice<String>) -> [String] {
    var expected: [String] = []
    if lines.first == "----" {
      lines.removeFirst()
      while let line = lines.popFirst() {
        if line == "----", lines.first == "----" {
          lines.removeFirst()
          break
        }
        expected.append(line)
      }
    } else {
      while let line = lines.popFirst(), !line.isEmpty { expected.append(line) }
    }
    return expected
  }
}
