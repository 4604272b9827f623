// Colours, symbols and line breaks for a terminal.

/// Where text is shown.
package struct Screen: Hashable, Sendable {
  /// ANSI colour codes.
  package enum Colour: Int, Sendable {
    case red = 31
    case green, yellow, blue, magenta, cyan
  }

  /// The width of the terminal in columns; nil without a terminal.
  package var width: Int?
  package var isColoured: Bool

  /// A pipe or a file: text stays as it is.
  package static let pipe: Screen = Screen()

  package init(width: Int? = nil, isColoured: Bool = false) {
    self.width = width
    self.isColoured = isColoured
  }

  /// Whether a person reads the text.
  package var isTerminal: Bool { width != nil }

  /// Returns the text in a colour, if the screen has colours.
  package func painted(_ text: String, _ colour: Colour?, isBold: Bool = false) -> String {
    guard isColoured, let colour else { return text }
    return "\u{1B}[\(isBold ? "1;" : "")\(colour.rawValue)m\(text)\u{1B}[0m"
  }

  /// Returns the text after a mark, both in the mark's colour. A pipe gets only the text.
  package func marked(_ text: String, _ mark: ScreenMark) -> String {
    isTerminal ? painted(mark.rawValue + " " + text, mark.colour) : text
  }

  /// Breaks lines that are too long at spaces, and indents what follows. A word is never broken,
  /// nor are the first four words of a command.
  package func wrapped(_ text: String, indent: Int = 2) -> String {
    guard let width else { return text }
    return text.split(separator: "\n", omittingEmptySubsequences: false).flatMap { line in
      let margin = String(repeating: " ", count: line.prefix { $0 == " " }.count + indent)
      var lines: [String] = []
      for word in Self.unbreakableParts(line) {
        if let last = lines.last, last.columns + 1 + word.columns <= width {
          lines[lines.count - 1] += " " + word
        } else {
          lines.append(lines.isEmpty ? word : margin + word)
        }
      }
      return lines
    }.joined(separator: "\n")
  }

  private static func unbreakableParts(_ line: Substring) -> [String] {
    var parts: [String] = []
    var wordsToJoin = 0
    for word in line.split(separator: " ", omittingEmptySubsequences: false) {
      if wordsToJoin > 0 {
        parts[parts.count - 1] += " " + word
        wordsToJoin = ",;)".contains(word.last ?? " ") ? 0 : wordsToJoin - 1
      } else {
        parts.append(String(word))
      }
      if word == "muster" || word == "(muster" { wordsToJoin = 3 }
    }
    return parts
  }
}

/// A symbol for a node's role or for a result.
package enum ScreenMark: String, Sendable {
  case leader = "◆"
  case voter = "●"
  case standby = "◐"
  case other = "○"
  case neutral = "·"
  case good = "✓"
  case warning = "!"
  case failed = "✕"
  // The lanes of `events --graph`.
  case joins = "╷"
  case leaves = "╵"
  case leads = "┃"
  case votes = "│"
  case follows = "┊"
  case staysSuspected = "┆"
  case nothing = " "

  /// Nil for the terminal's own colour.
  package var colour: Screen.Colour? {
    switch self {
    case .leader, .leads: .magenta
    case .voter, .votes: .blue
    case .standby, .follows: .cyan
    case .failed, .staysSuspected: .red
    case .other, .joins, .leaves, .warning: .yellow
    case .good: .green
    case .neutral, .nothing: nil
    }
  }
}

extension String {
  /// The number of characters, without colour codes.
  var columns: Int {
    var isInCode = false
    return count { character in
      guard isInCode || character == "\u{1B}" else { return true }
      isInCode = character != "m"
      return false
    }
  }

  /// Returns at most `limit` characters. The middle is left out, because names differ at the end.
  package func shortened(to limit: Int) -> String {
    count <= limit ? self : "\(prefix((limit - 1) / 2))…\(suffix(limit / 2))"
  }
}
