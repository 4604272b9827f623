/// The paths of requests that one path of an Ingress matches.
struct PathShape {
  enum Matcher { case exact, prefix, pattern }

  private static let operators = #"\^$*+?()[]{}|"#

  let matcher: Matcher
  /// For a pattern, the regular expression that Traefik compiles. It is empty for any path.
  let text: String
  /// Every matching path begins so. It has no slash at its end.
  let stem: String

  init(_ path: String, _ matcher: Matcher, isForNginx: Bool = false) {
    self.matcher = matcher
    text = matcher == .pattern && isForNginx ? "(?i)^" + path : path
    var literal = path[...]
    if matcher == .pattern {
      literal = path.prefix { !Self.operators.contains($0) }
      if literal.endIndex < path.endIndex, literal.last == "." { literal.removeLast() }
    }
    stem = String(literal.last == "/" ? literal.dropLast() : literal)
  }

  /// The higher rank is more specific: the longer path, and then the exact one.
  var rank: [Int] { [text.isEmpty ? -1 : stem.count, matcher == .exact ? 1 : 0] }

  /// Whether it is a prefix other than `/`. Traefik's standard provider lets `/a` match `/about`.
  var isNamedPrefix: Bool { matcher == .prefix && !stem.isEmpty }

  /// Returns false if no request matches both.
  func mayOverlap(_ other: PathShape) -> Bool {
    matcher != .exact && other.stem.hasPrefix(stem)
      || other.matcher != .exact && stem.hasPrefix(other.stem) || text == other.text
  }

  /// Returns whether it matches all requests of another one. A pattern counts as its stem's prefix.
  func covers(_ other: PathShape) -> Bool {
    guard matcher != .exact else { return other.matcher == .exact && text == other.text }
    return (other.stem + "/").hasPrefix(stem + "/")
  }

  /// Returns false if it matches no request that goes on within the last segment of a prefix, as
  /// `/api-keys` does after `/api`.
  func mayMatch(beside prefix: PathShape, isStrict: Bool) -> Bool {
    if stem.count > prefix.stem.count {
      return stem.hasPrefix(prefix.stem) && !stem.hasPrefix(prefix.stem + "/")
    }
    let endsSegment = matcher == .prefix && (isStrict || text.hasSuffix("/"))
    return matcher != .exact && prefix.stem.hasPrefix(endsSegment ? stem + "/" : stem)
  }

  /// A regular expression for it, in which a prefix matches only whole segments.
  var expression: String {
    switch matcher {
    case .pattern: text
    case .exact: "^\(Self.escaped(text))$"
    case .prefix: "^\(Self.escaped(stem))(/|$)"
    }
  }

  /// Returns Traefik's condition for it; nil for any path.
  /// - Parameter isStrict: whether a prefix matches only whole segments, as Kubernetes specifies.
  func condition(isStrict: Bool) -> String? {
    if isStrict, isNamedPrefix {
      return "(\(Self.call("Path", stem)) || \(Self.call("PathPrefix", stem + "/")))"
    }
    let name = matcher == .exact ? "Path" : matcher == .prefix ? "PathPrefix" : "PathRegexp"
    return text.isEmpty ? nil : Self.call(name, text)
  }

  /// Returns the length of Traefik's rule for it on a host, which is the route's priority.
  func ruleLength(on host: String, isStrict: Bool) -> Int {
    [host.isEmpty ? nil : Self.call("Host", host), condition(isStrict: isStrict)]
      .compactMap(\.self).joined(separator: " && ").utf8.count
  }

  /// Returns one condition of a rule of Traefik.
  static func call(_ name: String, _ argument: String) -> String {
    let quoted = argument.replacing(#"\"#, with: #"\\"#).replacing(#"""#, with: #"\""#)
    return "\(name)(\"\(quoted)\")"
  }

  /// Returns a regular expression that matches a text.
  static func escaped(_ text: String) -> String {
    text.map { $0 == "." || operators.contains($0) ? "\\\($0)" : "\($0)" }.joined()
  }
}
