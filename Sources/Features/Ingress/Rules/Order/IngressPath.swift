/// One path of an Ingress on one host, and the priority that Traefik gives it.
struct IngressPath {
  enum Role {
    case open
    /// Its requests must not reach a route without its protection.
    case protected
    /// Traefik would serve it without its protection, so its requests must get 403.
    case exposed
    /// The redirect to HTTPS that its Ingress asks for.
    case redirect
    /// The plain HTTP requests of a path whose protection is only for HTTPS. No route may get them.
    case plain
  }

  let ingress: Ingress
  let provider: IngressProvider
  private(set) var host: String
  let path: Ingress.Path
  let shape: PathShape
  /// Equal for paths that keep the same strangers out.
  let protection: [String: String]
  /// The priorities that its route may have, without an alias or a canary.
  let ownLengths: ClosedRange<Int>
  /// How much longer the rule of its canary may be.
  let canaryLength: Int
  /// Whether its prefix may end within a segment.
  private(set) var isLoose: Bool
  /// Whether a neighbour's rewrite may have turned its prefix into a regular expression.
  let mayBePattern: Bool
  /// The entry points that its route is meant for.
  private(set) var entryPoints: Set<String>
  private(set) var role: Role
  /// A named host comes before a wildcard, then the path's rank, and then the protected path.
  private(set) var rank: [Int]
  /// No route of it has a higher priority.
  private(set) var highest: Int
  /// The hosts that Traefik leaves out, although it is for any host.
  private(set) var excludedHosts: Set<String> = []
  /// The priority at which Traefik lists its route, if that depends on more than its rule.
  private var listedPriority: Int?

  init(
    _ place: HostPath, of ingress: Ingress, _ provider: IngressProvider, as role: Role,
    _ context: PathContext
  ) {
    let isNginx = provider == .nginx
    let host = place.host
    // The default backend of all hosts has the lowest priority.
    let isLastResort = host.isEmpty && place.path.path.isEmpty
    let path = isLastResort ? Ingress.Path("/", to: place.path.backend) : place.path
    let shape = PathShape(
      path.path, Self.matcher(of: path, in: ingress, provider), isForNginx: isNginx)
    self.ingress = ingress
    self.provider = provider
    self.host = host
    self.path = path
    self.shape = shape
    self.role = role
    protection = IngressProtection.annotations(of: ingress)
    entryPoints = isNginx ? Set(Ingress.usualEntryPoints) : context.entryPoints(of: ingress)
    isLoose = !isNginx && shape.isNamedPrefix && context.strictness.contains(false)
    mayBePattern = isNginx && shape.matcher == .prefix && context.patternHosts.contains(host)
    canaryLength = isNginx ? context.canaryLength(of: path, in: ingress) : 0

    var lengths = (isNginx ? [true] : context.strictness).map {
      shape.ruleLength(on: host, isStrict: $0)
    }
    if mayBePattern, !path.path.isEmpty {
      let pattern = PathShape(path.path, .pattern, isForNginx: true)
      lengths.append(pattern.ruleLength(on: host, isStrict: true))
    }
    if !isNginx, let chosen = ingress.ownPriority { lengths = [chosen] }
    if isLastResort { lengths = [Int(Int32.min)] }
    ownLengths = (lengths.min() ?? 0)...(lengths.max() ?? 0)
    let aliases = isNginx && !host.isEmpty ? ingress.aliases : []
    let aliasLength = aliases.map { Self.aliasOverhead + $0.utf8.count }.reduce(0, +)
    highest = ownLengths.upperBound + aliasLength + canaryLength
    let hostRank = host.isEmpty ? 0 : host.hasPrefix("*") ? 1 : 2
    rank = [hostRank] + shape.rank + [role == .open ? 0 : 1, 0]
  }

  /// What one alias adds to a rule, beside its name.
  static let aliasOverhead = #"( || Host(""))"#.count

  private static func matcher(
    of path: Ingress.Path, in ingress: Ingress, _ provider: IngressProvider
  ) -> PathShape.Matcher {
    if path.path.isEmpty { return .prefix }
    if path.pathType == "Exact" { return .exact }
    if provider == .nginx { return ingress.asksForPatterns ? .pattern : .prefix }
    guard path.pathType == Ingress.freeType else { return .prefix }
    return ["Path": .exact, "PathRegexp": .pattern][ingress[router: "pathmatcher"] ?? ""] ?? .prefix
  }

  /// Its route has no lower priority.
  var lowest: Int { ownLengths.lowerBound }

  var hasOwnPriority: Bool { provider == .standard && ingress.ownPriority != nil }

  /// Whether Kubernetes's specification says which requests it gets.
  var isSpecified: Bool { shape.matcher != .pattern && !mayBePattern && !hasOwnPriority }

  /// The entry points on which its route takes requests. With `router.tls`, it takes no plain HTTP.
  var reach: Set<String> {
    guard provider == .standard, role != .redirect, role != .plain else { return entryPoints }
    return ingress.asksForTLS ? entryPoints.subtracting(["web"]) : entryPoints
  }

  /// The further hosts on which its route takes requests.
  var aliases: [String] { provider == .nginx && !host.isEmpty ? ingress.aliases : [] }

  /// Whether it answers plain HTTP with a redirect, or has a middleware that may do so.
  var mayRedirect: Bool {
    provider == .nginx ? ingress.redirectsWithNginx : ingress.asksForRedirect || !protection.isEmpty
  }

  /// Returns its plain HTTP requests; nil unless its protection is only for HTTPS. They rank below
  /// a route for the same path by HTTP, unless that is its own.
  var plainPart: IngressPath? {
    let hasOwnRoute = reach.contains("web")
    guard role == .protected, reach.contains("websecure"), !hasOwnRoute || asksOnlyByTLS else {
      return nil
    }
    var part = self
    part.role = .plain
    part.isLoose = false
    part.entryPoints = ["web"]
    if hasOwnRoute { part.rank[rank.count - 1] = 1 } else { part.rank[rank.count - 2] = -1 }
    return part
  }

  /// Returns the plain HTTP requests of another kind's route that is protected only for HTTPS; nil
  /// if no Ingress can match them. An Ingress that is never written stands in for that route.
  /// - Parameter isLoose: whether the route's prefix may end within a segment.
  static func plainPart<Object: APIObject>(
    of object: Object, host: String, _ shape: PathShape, isLoose: Bool, _ context: PathContext
  ) -> IngressPath? {
    let text = shape.text.isEmpty ? "/" : shape.text
    guard host.isEmpty || HostName.fitsRule(host), shape.matcher != .pattern, text.hasPrefix("/")
    else { return nil }
    let name = "\(Object.kind.name)/\(object.metadata.name)"
    var standIn = Ingress(named: name, in: object.metadata.namespace)
    standIn[router: "entrypoints"] = "websecure"
    standIn[router: "middlewares"] = name
    let type = shape.matcher == .exact ? "Exact" : "Prefix"
    let place = HostPath(host: host, path: .init(text, type: type, to: OwnRoutes.noBackend))
    var part = IngressPath(place, of: standIn, .standard, as: .protected, context).plainPart
    part?.isLoose = isLoose && shape.isNamedPrefix
    return part
  }

  /// With the class `nginx`, a path with client certificates also has a route without TLS.
  private var asksOnlyByTLS: Bool { provider == .nginx && ingress.hasTLSOptions(with: .nginx) }

  /// Returns the redirect of its plain HTTP requests. That stands above its own route, and below a
  /// route that serves the same path by HTTP in its place.
  var redirect: IngressPath {
    var redirect = self
    redirect.role = .redirect
    redirect.entryPoints = ["web"]
    redirect.rank[rank.count - 1] = 1
    if !reach.contains("web") { redirect.rank[rank.count - 2] = -1 }
    return redirect
  }

  /// Returns the part of a wildcard's path that is for HTTPS on one host, to be closed.
  func exposed(on host: String) -> IngressPath {
    var part = self
    part.host = host
    part.role = .exposed
    part.entryPoints = ["websecure"]
    part.rank[rank.count - 1] = 1
    return part
  }

  /// Takes Traefik's word where a version of it writes a longer rule than muster expects.
  mutating func adopt(_ routes: [TraefikRoute]) {
    let place = HostPath(host: host, path: path)
    guard provider == .nginx, !path.path.isEmpty else { return }
    for route in routes where place.isMentioned(by: route) {
      guard route.arguments(of: "PathPrefix", "PathRegexp").isEmpty == (shape.matcher == .exact)
      else { continue }
      highest = max(highest, route.priority ?? highest)
      listedPriority = [listedPriority, route.priority].compactMap(\.self).min()
      excludedHosts = route.excludedHosts
    }
  }

  /// Returns whether Traefik ranks an IngressRoute at least as high. A doubt favours protection.
  func loses(to rule: IngressRouteRule) -> Bool {
    rule.priority >= listedPriority ?? (role == .protected && !rule.isProtected ? highest : lowest)
  }

  /// Returns false if no request matches both.
  func mayOverlap(_ lower: IngressPath) -> Bool {
    shape.mayOverlap(lower.shape) && !reach.isDisjoint(with: lower.reach)
      && !HostName.covers(lower.excludedHosts, host)
  }

  /// Returns whether it is protected, and another path lacks that protection.
  func isExposed(by other: IngressPath) -> Bool {
    switch role {
    case .exposed: true
    case .protected: other.protection != protection
    case .plain: other.role != .plain && (other.protection != protection || other.asksOnlyByTLS)
    case .open, .redirect: false
    }
  }
}
