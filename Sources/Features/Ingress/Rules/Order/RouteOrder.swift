/// Finds the routes that give each request to its most specific path, as Kubernetes specifies.
///
/// Traefik ranks routes by the length of their rules, so the prefix `/` beats the exact `/admin`.
/// A path that would lose gets a copy with a priority that is just high enough. An IngressRoute
/// that the copy would pass gets a copy, too. `HTTPRouteOrder` looks after the HTTPRoutes.
///
/// Traefik drops a route after any error, and the next rule then gets its requests. So a denial
/// stands just below each protected path. It answers only while that route is missing.
///
/// A protected path has no route on another Ingress's alias, and may have none for plain HTTP. If
/// a less specific route would get those requests, muster answers them itself.
struct RouteOrder {
  /// A route that muster adds for a path.
  struct Addition {
    enum Kind {
      case copy, denial, redirect
      /// Answers the plain HTTP requests of a path that is protected only for HTTPS.
      case plain(redirects: Bool)
      /// Denies the path on some aliases of its host.
      case aliases([String])
      /// Keeps some requests of the path with a route of an IngressRoute.
      case keeper(IngressRouteRule, IngressRouteRule.Extent)
    }

    let kind: Kind
    let path: IngressPath
    let priority: Int
    /// Whether its prefix matches only whole segments. Otherwise it has the path's own rule.
    let isStrict: Bool
  }

  private struct Placed {
    let path: IngressPath
    /// The highest priority among its route and the additions for it.
    let top: Int
    var isRaised: Bool { top > path.highest || path.role == .redirect || path.role == .plain }
  }

  private(set) var additions: [Addition] = []
  /// The protected paths that can have no copy, with the path that gets their requests.
  private(set) var outranked: [(path: IngressPath, winner: IngressPath)] = []
  private(set) var httpRoutes: HTTPRouteOrder
  private let byHost: [String: [IngressPath]]
  /// In the order of their priorities.
  private let rules: [IngressRouteRule]
  /// By host. Paths are placed in the order of their ranks.
  private var placed: [String: [Placed]] = [:]

  init(_ paths: [IngressPath], beside rules: [IngressRouteRule], and matches: [HTTPRouteMatch] = [])
  {
    byHost = Dictionary(grouping: paths, by: \.host)
    self.rules = rules.sorted { $0.priority < $1.priority }
    httpRoutes = HTTPRouteOrder(matches)
    let sorted = paths.sorted { $0.rank.lexicographicallyPrecedes($1.rank) }
    repeat { placeAnew(sorted) } while httpRoutes.holdHarmfulPaths()
  }

  private mutating func placeAnew(_ paths: [IngressPath]) {
    additions = []
    outranked = []
    placed = [:]
    for path in paths {
      closeAliases(of: path)
      var top = place(path)
      if let own = top, path.role != .plain { top = max(own, undoOverreach(of: path)) }
      httpRoutes.note(path, top: top)
      if let top { placed[path.host, default: []].append(Placed(path: path, top: top)) }
    }
  }

  /// Adds the routes for a path, and returns their highest priority; nil if it has no route.
  private mutating func place(_ path: IngressPath) -> Int? {
    let rivals = rivals(of: path)
    let matches = httpRoutes.rivals(of: path)
    let priorities = rivals.map(\.top) + competitors(of: path) + matches.map(\.priority)
    let isBeaten = !priorities.isEmpty
    // Traefik takes the priority 0 for none.
    let bar = max(priorities.max() ?? 0, 0)
    switch path.role {
    case .plain: return closePlain(path, against: matches)
    case .exposed:
      return add([.denial], for: path, above: max(bar, path.highest), isStrict: false)
    case .redirect:
      let isStrict = rivals.contains { $0.isRaised && $0.path.ingress == path.ingress }
      return add([.redirect], for: path, above: max(bar, path.lowest - 1), isStrict: isStrict)
    case .open:
      if isBeaten, path.canRise(above: bar) {
        return add([.copy], for: path, above: bar, isStrict: true)
      }
      guard rules.contains(where: { $0.protects(path) }) else { return path.highest }
      return add([], for: path, above: path.highest, isStrict: false)
    case .protected:
      if isBeaten, path.canRise(above: bar) {
        return add([.denial, .copy], for: path, above: max(bar, path.lowest - 1), isStrict: true)
      }
      if matches.contains(where: { !path.canRise(above: $0.priority) }) {
        return add([.denial], for: path, above: bar, isStrict: true)
      }
      if let winner = rivals.last(where: { path.isExposed(by: $0.path) }) {
        outranked.append((path, winner.path))
        // A longer path of another host takes only some requests of a prefix.
        let isLost = rivals.contains { rival in
          path.isExposed(by: rival.path) && rival.top >= path.lowest
            && rival.path.shape.matcher != .exact
            && path.shape.stem.hasPrefix(rival.path.shape.stem)
        }
        if isLost || path.shape.matcher == .exact {
          return add([.denial], for: path, above: bar, isStrict: true)
        }
      }
      let below = path.lowest == 1 ? -1 : path.lowest - 1
      additions.append(Addition(kind: .denial, path: path, priority: below, isStrict: false))
      return path.highest
    }
  }

  /// Answers plain HTTP in place of the routes that would get it; returns nil if there is none. The
  /// answer is 403, unless one of those routes may be the site's redirect.
  private mutating func closePlain(_ path: IngressPath, against matches: [HTTPRouteMatch]) -> Int? {
    let below = placed(for: path.host).filter { path.mayOverlap($0.path) }
    let takers = below.filter { path.isExposed(by: $0.path) }
    let priorities = takers.map(\.top) + competitors(of: path) + matches.map(\.priority)
    guard let highest = priorities.max() else { return nil }
    let bar = max(highest, 0)
    let others = rules.filter { $0.mayOverlap(path) && !$0.yields(to: path) }
    // In plain Traefik, no route below one of these gets any of the path's requests.
    var whole = takers.filter { $0.path.shape.covers(path.shape) }.map(\.path.lowest)
    whole += matches.filter { $0.shape.covers(path.shape) }.map(\.priority)
    whole += rules.filter { $0.yields(to: path) && $0.shape?.covers(path.shape) == true }
      .map(\.priority)
    let floor = whole.max() ?? Int.min
    let redirects =
      path.ingress.asksForRedirect || takers.contains(where: \.path.mayRedirect)
      || others.contains { $0.isProtected && $0.priority < floor }
      || httpRoutes.matches.contains { !$0.isOpen && $0.priority <= bar && $0.mayOverlap(path) }
    let kind = Addition.Kind.plain(redirects: redirects)
    additions.append(Addition(kind: kind, path: path, priority: bar + 1, isStrict: !path.isLoose))
    let kept = others.filter { $0.priority >= floor && $0.shape?.mayOverlap(path.shape) != false }
    return keep(kept, path.isLoose ? .loose : .strict, of: path, bar + 1)
  }

  /// In ingress-nginx, an alias holds for all Ingresses of a host. In Traefik it holds for one, and
  /// for no copy. This denies a protected path on the aliases where a less specific path wins.
  private mutating func closeAliases(of path: IngressPath) {
    guard path.role == .protected || path.role == .exposed else { return }
    var bars: [String: Int] = [:]
    for other in placed[path.host, default: []].map(\.path)
    where other.role != .plain && other.rank != path.rank && path.isExposed(by: other)
      && path.shape.mayOverlap(other.shape) && !other.ingress.hasTLSOptions(with: .nginx)
    {
      let wins = other.highest >= path.highest - path.canaryLength
      for alias in other.aliases
      where (wins || !path.aliases.contains(alias)) && HostName.fitsRule(alias)
        && byHost[alias, default: []].allSatisfy({ $0.role == .plain })
      {
        bars[alias] = max(bars[alias] ?? 0, other.highest)
      }
    }
    guard let bar = bars.values.max() else { return }
    additions.append(
      Addition(kind: .aliases(bars.keys.sorted()), path: path, priority: bar + 1, isStrict: true))
  }

  /// Stacks some routes above a priority, and returns the highest that they reach.
  private mutating func add(
    _ kinds: [Addition.Kind], for path: IngressPath, above bar: Int, isStrict: Bool
  ) -> Int {
    var top = bar
    for kind in kinds {
      top += 1
      additions.append(Addition(kind: kind, path: path, priority: top, isStrict: isStrict))
      if case .copy = kind { top = path.highestOfCopy(at: top) }
    }
    let winners = rules.filter {
      path.loses(to: $0) && $0.mayOverlap(path) && !$0.yields(to: path) || $0.protects(path)
    }
    return keep(winners, isStrict || path.provider == .nginx ? .strict : .loose, of: path, top)
  }

  /// Stacks keepers above a priority, for the rules that stand below it or below another keeper.
  /// Returns the highest priority.
  private mutating func keep(
    _ rules: [IngressRouteRule], _ extent: IngressRouteRule.Extent, of path: IngressPath, _ bar: Int
  ) -> Int {
    var top = bar
    for rule in rules where rule.priority <= top {
      top += 1
      additions.append(
        Addition(kind: .keeper(rule, extent), path: path, priority: top, isStrict: false))
    }
    return top
  }

  /// Traefik's prefix `/api` also takes `/api-keys`. This returns such requests to a protected
  /// IngressRoute that is next in line for them. Returns the highest priority for the path.
  private mutating func undoOverreach(of path: IngressPath) -> Int {
    guard path.isLoose, !path.path.path.hasSuffix("/"),
      path.role == .open || path.role == .protected
    else { return path.highest }
    let others = placed(for: path.host).filter {
      $0.path.shape.mayMatch(beside: path.shape, isStrict: true)
    }
    let next = rules.filter { rule in
      rule.mayOverlap(path) && rule.shape?.mayMatch(beside: path.shape, isStrict: false) != false
    }.drop { rule in
      !rule.isProtected
        || others.contains {
          $0.top >= rule.priority && rule.mayOverlap($0.path) && !rule.protects($0.path)
        }
    }
    return keep(Array(next), .overreach, of: path, path.highest)
  }

  /// Returns the paths so far that match all requests for a host.
  private func placed(for host: String) -> [Placed] {
    Set([host, HostName.wildcard(above: host), ""]).sorted().flatMap { placed[$0] ?? [] }
  }

  /// Returns the less specific paths that a path has to rise above.
  private func rivals(of path: IngressPath) -> [Placed] {
    placed(for: path.host).filter { rival in
      Self.threatens(rival, path) && rival.path.rank != path.rank && path.mayOverlap(rival.path)
        && Self.yields(rival, to: path)
    }
  }

  private static func threatens(_ rival: Placed, _ path: IngressPath) -> Bool {
    if rival.top >= path.lowest { return true }
    // A denial needs a priority between the two. And Traefik's `/a/` leaves `/a` to any rival.
    let lacksStem = path.isLoose && path.path.path.hasSuffix("/")
    return (rival.top == path.lowest - 1 || lacksStem) && path.isExposed(by: rival.path)
  }

  private static func yields(_ rival: Placed, to path: IngressPath) -> Bool {
    let other = rival.path
    let areSpecified = path.isSpecified && other.isSpecified
    // muster's additions take no requests from a more specific path.
    if rival.isRaised, path.highest >= other.lowest || areSpecified && other.role != .redirect {
      return true
    }
    if path.role == .redirect, other.host == path.host, other.ingress == path.ingress {
      return true
    }
    // An open path leaves a rule for any host alone, since a site may rely on that.
    guard path.isExposed(by: other) else { return areSpecified && other.host == path.host }
    // A chosen priority decides between two protections, and between equal paths.
    guard path.hasOwnPriority || other.hasOwnPriority else { return true }
    return other.protection.isEmpty
      && (other.host, other.shape.rank) != (path.host, path.shape.rank)
  }

  /// Returns the priorities of the other routes that would get requests of a protected path: open
  /// IngressRoutes, and prefixes like `/pub` that Traefik also matches with `/publications`.
  private func competitors(of path: IngressPath) -> [Int] {
    guard path.role == .protected || path.role == .plain else { return [] }
    let open = rules.filter { $0.yields(to: path) }.map(\.priority)
    let keepers = (open.isEmpty ? [] : additions).filter {
      guard case .keeper(let rule, _) = $0.kind else { return false }
      return rule.yields(to: path) && HostName.overlap($0.path.host, path.host)
        && path.mayOverlap($0.path)
    }
    // A rule for any host is left out: Kubernetes matches the host first.
    let hosts = byHost.filter { HostName.covers([path.host], $0.key) }
    let loose = hosts.values.flatMap { neighbours in
      neighbours.filter { other in
        other.isLoose && other.role != .plain && path.rank.lexicographicallyPrecedes(other.rank)
          && other.mayOverlap(path) && path.isExposed(by: other)
          && (other.host != path.host || other.shape.stem != path.shape.stem)
          && !neighbours.contains { Self.stands($0, between: path, and: other) }
      }
    }
    return (open + keepers.map(\.priority) + loose.map(\.highest)).filter {
      path.role == .plain || $0 >= path.lowest - 1
    }
  }

  /// Returns whether a prefix is more specific than one path, and gets all that another one leaves.
  private static func stands(_ prefix: IngressPath, between low: IngressPath, and high: IngressPath)
    -> Bool
  {
    prefix.shape.matcher == .prefix && prefix.role != .redirect
      && high.shape.stem.hasPrefix(prefix.shape.stem + "/")
      && low.rank.lexicographicallyPrecedes(prefix.rank) && prefix.reach.isSuperset(of: low.reach)
  }
}
