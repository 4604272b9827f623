/// The paths of requests that one path of an Ingress matches.
struct PathShape {
  enum Matcher {
    case exact, prefix, pattern
    /// A pattern that ignores case, and matches from the start.
    case nginxPattern
  }

  let text: String
  let matcher: Matcher
  /// The text up to its first operator.
  let stem: String
  private let segments: [Substring]

  init(_ text: String, _ matcher: Matcher) {
    self.text = text
    self.matcher = matcher
    var literal = text[...]
    if matcher == .pattern || matcher == .nginxPattern {
      literal = text.prefix { !#"\^$*+?()[]{}|"#.contains($0) }
      if literal.endIndex < text.endIndex, literal.last == "." { literal.removeLast() }
    }
    stem = String(literal)
    segments = literal.split(separator: "/")
  }

  var isPattern: Bool { matcher == .pattern || matcher == .nginxPattern }
  var isLiteral: Bool { stem == text }
  private var tail: Substring { text.dropFirst(stem.count) }

  /// Whether it is a pattern that leaves out some paths below its stem, unlike `/api(/|$)(.*)`.
  var isSelective: Bool {
    !isLiteral && !(tail.contains(".") && tail.allSatisfy("()/|$.*?+".contains))
  }

  /// The higher rank is more specific.
  var rank: [Int] {
    [
      text.isEmpty ? -1 : segments.joined(separator: "/").count,
      matcher == .exact ? 2 : isSelective ? 1 : 0,
    ]
  }

  /// The regular expression that Traefik compiles.
  var expression: String { matcher == .nginxPattern ? "(?i)^" + text : text }

  /// A regular expression for a prefix, which matches whole segments only.
  var prefixExpression: String {
    let escaped = text.map { #"\^$.*+?()[]{}|"#.contains($0) ? "\\\($0)" : "\($0)" }.joined()
    return "^\(escaped.hasSuffix("/") ? String(escaped.dropLast()) : escaped)(/|$)"
  }

  /// A text that is as long as Traefik's rule for it.
  var rule: String {
    func call(_ name: String, _ argument: String) -> String {
      "\(name)('\(argument.map { #"\""#.contains($0) ? "\\\($0)" : "\($0)" }.joined())')"
    }
    if text.isEmpty { return "" }
    if matcher == .exact { return call("Path", text) }
    if isPattern { return call("PathRegexp", expression) }
    if text == "/" { return call("PathPrefix", text) }
    let bare = text.hasSuffix("/") ? String(text.dropLast()) : text
    return "(\(call("Path", bare)) || \(call("PathPrefix", bare + "/")))"
  }

  /// Returns whether the stem of another path lies at or below its own.
  func covers(_ other: PathShape) -> Bool {
    if matcher == .exact { return other.matcher == .exact && text == other.text }
    if isPattern, !tail.contains("/") {
      return other.stem.lowercased().hasPrefix(stem.lowercased())
    }
    return other.segments.starts(with: segments)
  }

  /// Returns false if no request matches both.
  func mayOverlap(_ other: PathShape) -> Bool {
    isPattern || other.isPattern || covers(other) || other.covers(self)
  }
}
