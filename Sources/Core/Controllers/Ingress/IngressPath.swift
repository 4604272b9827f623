import KubernetesObjects
import Membership

/// One path of an Ingress on one host, and the requests that Traefik gives to it.
struct IngressPath {
  /// What muster does about the protection of its Ingress.
  enum Treatment {
    case none
    /// Its requests must not reach another rule.
    case guarded
    /// The protection has no effect, so its requests must get 403.
    case denied
  }

  static let freeType = "ImplementationSpecific"

  let ingress: Ingress
  let provider: IngressProviders.Provider
  let host: String
  /// The host and its aliases.
  let hosts: [String]
  let treatment: Treatment
  /// Equal for paths that keep the same strangers out.
  let protection: [String: String]
  let entryPoints: Set<String>
  /// False if Traefik makes no route of it.
  let isRouted: Bool
  /// It is empty for a default backend.
  private(set) var path: Ingress.Path
  private(set) var shape: PathShape
  /// A named host comes before a wildcard, then the longer path, then the exact one, and then the
  /// protected one.
  private(set) var rank: [Int] = []
  /// The priority that Traefik gives it. It is an estimate until Traefik has listed the route.
  var usualPriority = 0
  /// Names the path, or the part of it.
  private(set) var identity: String

  init(
    _ path: Ingress.Path, on host: String, of ingress: Ingress,
    _ provider: IngressProviders.Provider, _ treatment: Treatment, nginx: NginxRules
  ) {
    self.ingress = ingress
    self.provider = provider
    self.host = host
    self.path = path
    self.treatment = treatment
    let isNginx = provider == .nginx
    let aliases = isNginx && !host.isEmpty ? ingress[nginx: "server-alias"] : nil
    hosts =
      [host]
      + TypedValue.items(aliases ?? "").filter {
        !nginx.hosts.contains($0) && NodeName.rfc1123Error(String($0.trimmingPrefix("*."))) == nil
      }
    protection = IngressGuard.protection(of: ingress)
    entryPoints = Set(isNginx ? Ingress.usualEntryPoints : ingress.entryPoints)
    isRouted = !isNginx || nginx.hasRoutes(ingress)
    identity = "\(ingress.fullName) \(host) \(path.pathType) \(path.path)"
    shape = PathShape(
      path.path, Self.matcher(of: path, in: ingress, provider, nginx.patternHosts.contains(host)))
    let names = hosts.map { "Host('\($0)')" }.joined(separator: " || ")
    let parts = [host.isEmpty ? "" : hosts.count > 1 ? "(\(names))" : names, shape.rule]
    usualPriority = ownPriority ?? parts.filter { !$0.isEmpty }.joined(separator: " && ").utf8.count
    let hostRank = host.isEmpty ? 0 : host.hasPrefix("*") ? 1 : 2
    rank = [hostRank] + shape.rank + [treatment == .none ? 0 : 1]
  }

  private static func matcher(
    of path: Ingress.Path, in ingress: Ingress, _ provider: IngressProviders.Provider,
    _ hostHasPatterns: Bool
  ) -> PathShape.Matcher {
    if path.path.isEmpty { return .prefix }
    if path.pathType == "Exact" { return .exact }
    if provider == .nginx {
      return hostHasPatterns || ingress.asksForPatterns ? .nginxPattern : .prefix
    }
    guard path.pathType == freeType else { return .prefix }
    return ["Path": .exact, "PathRegexp": .pattern][ingress[router: "pathmatcher"] ?? ""] ?? .prefix
  }

  /// The priority that its owner has chosen.
  var ownPriority: Int? {
    guard provider == .standard, let number = ingress[router: "priority"].flatMap({ Int($0) }),
      number != 0
    else { return nil }
    return max(min(number, Int.max / 2), Int.min / 2)
  }

  /// Whether Kubernetes specifies its order.
  var isPlain: Bool { !shape.isPattern || shape.isLiteral && !ingress.asksForPatterns }

  /// Returns the part of it that a longer path of a rule for any host would take.
  func part(under longer: PathShape) -> IngressPath {
    var part = self
    part.path.path = longer.stem
    part.path.pathType = Self.freeType
    part.shape = PathShape(longer.stem, longer.matcher == .exact ? .exact : .prefix)
    part.identity += " \(part.shape.matcher) \(part.path.path)"
    return part
  }
}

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

/// The hosts of Ingresses and certificates.
enum HostName {
  /// Returns `*.example.org` for `shop.example.org`.
  static func wildcard(above host: String) -> String { "*" + host.drop { $0 != "." } }

  static func covers(_ names: some Collection<String>, _ host: String) -> Bool {
    names.contains(host) || names.contains(wildcard(above: host))
  }
}
