import KubernetesObjects

/// The routes that give each request to its most specific rule, and keep the requests of a
/// protected rule from all others.
///
/// Traefik ranks routes by the length of their rules' text, so the prefix `/api` beats the exact
/// `/api/login`. A priority holds for a whole Ingress. So each path that would lose gets a copy in
/// an Ingress of its own, with a priority that is just high enough.
///
/// Traefik drops a route after any error, and the next rule then gets its requests. So a denial
/// stands between a protected path and that rule. It answers only while the route is missing.
struct RouteRanking {
  /// A path that stays too low, since the provider for nginx takes no priority.
  struct OutrankedPath {
    enum Effect {
      case losesRequests
      /// A denial keeps its requests from the winner.
      case isDenied
      /// It gets its requests, but no denial fits between it and the other rule.
      case lacksDenial
      /// It is protected, and a priority that somebody has chosen puts the other rule above it.
      case isOutranked
    }

    let path: IngressPath
    let winner: IngressPath
    let effect: Effect
  }

  /// A route that muster adds for a path.
  struct Addition {
    let path: IngressPath
    let priority: Int
    /// Whether it is a denial that stands below the path's own route.
    var isFallback: Bool = false
  }

  private struct Route {
    let path: IngressPath
    let priority: Int
    /// Whether muster has added it, for the standard provider.
    let isAdded: Bool
  }

  /// The paths of one namespace that are ranked, on one host and in all.
  private static let hostLimit = 100
  private static let namespaceLimit = 1000
  /// The parts of one path that get routes of their own.
  private static let partLimit = 8

  /// The paths that get a copy.
  private(set) var raised: [Addition] = []
  /// The paths that get a denial.
  private(set) var closed: [Addition] = []
  private(set) var outrankedPaths: [OutrankedPath] = []
  /// By host. Paths are placed in the order of their ranks.
  private var placed: [String: [Route]] = [:]

  init(_ paths: [IngressPath]) {
    var counts: [[String]: Int] = [:]
    for path in paths.sorted(by: { $0.rank.lexicographicallyPrecedes($1.rank) }) {
      let namespace = path.ingress.metadata.namespace
      counts[[namespace], default: 0] += 1
      counts[[namespace, path.host], default: 0] += 1
      let priority = path.usualPriority + (path.treatment == .denied ? 1 : 0)
      if counts[[namespace], default: 0] <= Self.namespaceLimit,
        counts[[namespace, path.host], default: 0] <= Self.hostLimit
      {
        rank(path, from: priority)
      } else {
        _ = addRoutes(for: path, from: priority, above: [])
      }
    }
  }

  private mutating func rank(_ path: IngressPath, from usual: Int) {
    guard path.isRouted || path.treatment != .none else { return }
    let rivals = routes(below: path).filter { Self.mustYield($0, to: path) }
    var winners = rivals.filter { $0.path.shape.covers(path.shape) }
    // A rule for any host can have a longer path. A higher priority for the whole path would take
    // requests from other rules, so only that part gets one.
    var longer = rivals.filter {
      !path.shape.isSelective && !$0.path.shape.isSelective && !$0.path.shape.covers(path.shape)
        && path.shape.covers($0.path.shape) && Self.threatens($0, path, at: usual)
    }
    if longer.count > Self.partLimit, path.provider == .standard {
      winners += exchange(&longer, with: [])
    }
    let priority = place(path, from: usual, above: winners)
    if let winner = chosenWinner(over: path, at: priority) { note(path, .isOutranked, by: winner) }
    var seen: Set<String> = []
    for rival in longer.prefix(Self.partLimit) where Self.threatens(rival, path, at: priority) {
      let part = path.part(under: rival.path.shape)
      guard seen.insert(part.identity).inserted else { continue }
      _ = place(part, from: priority, above: rivals.filter { $0.path.shape.covers(part.shape) })
    }
  }

  /// muster follows a chosen priority, also if that gives a protected path's requests away.
  private func chosenWinner(over path: IngressPath, at priority: Int) -> Route? {
    guard path.treatment == .guarded else { return nil }
    return routes(below: path).last {
      (path.ownPriority ?? $0.path.ownPriority) != nil && $0.priority >= priority
        && $0.path.treatment == .none && !$0.path.shape.isSelective
        && $0.path.shape.covers(path.shape)
    }
  }

  /// Returns the priority at which the path gets its requests.
  private mutating func place(_ path: IngressPath, from usual: Int, above rivals: [Route]) -> Int {
    guard let route = addRoutes(for: path, from: usual, above: rivals) else { return usual }
    for host in path.hosts { placed[host, default: []].append(route) }
    return route.priority
  }

  /// Returns the route that gets the path's requests; nil if there is none.
  private mutating func addRoutes(for path: IngressPath, from usual: Int, above rivals: [Route])
    -> Route?
  {
    let winners = rivals.filter { Self.beats($0, path, at: usual) }
    let above = winners.map { $0.priority + 1 }.max()
    if path.treatment == .denied {
      closed.append(Addition(path: path, priority: above ?? usual))
      return Route(path: path, priority: above ?? usual, isAdded: true)
    }
    var route = Route(path: path, priority: usual, isAdded: false)
    if let above, path.provider == .standard {
      // A guarded path leaves room for its denial.
      route = Route(path: path, priority: above + (path.treatment == .none ? 0 : 1), isAdded: true)
      raised.append(Addition(path: path, priority: route.priority))
    } else if let above {
      // A selective pattern may match none of its requests.
      let real = winners.filter { !$0.path.shape.isSelective }
      if let stranger = real.last(where: { Self.exposes(path, to: $0) }) {
        note(path, .isDenied, by: stranger)
        closed.append(Addition(path: path, priority: above))
        return Route(path: path, priority: above, isAdded: true)
      }
      if let winner = real.last { note(path, .losesRequests, by: winner) }
    }
    if path.provider == .nginx,
      let next = rivals.first(where: { Self.tiesWithDenial($0, of: path, at: usual) })
    {
      note(path, .lacksDenial, by: next)
    }
    guard let priority = fallbackPriority(below: route) else { return path.isRouted ? route : nil }
    closed.append(Addition(path: path, priority: priority, isFallback: true))
    return path.isRouted ? route : Route(path: path, priority: priority, isAdded: true)
  }

  private mutating func note(_ path: IngressPath, _ effect: OutrankedPath.Effect, by winner: Route)
  {
    if path.isRouted {
      outrankedPaths.append(OutrankedPath(path: path, winner: winner.path, effect: effect))
    }
  }

  /// Returns the priority of the denial that stands below a route; nil if it needs none.
  ///
  /// It is as low as it can be, so it closes no working site if Traefik ranks that a little lower.
  private func fallbackPriority(below route: Route) -> Int? {
    guard route.path.treatment == .guarded else { return nil }
    let next = routes(below: route.path).filter {
      Self.exposes(route.path, to: $0) && $0.priority < route.priority
        && $0.path.shape.mayOverlap(route.path.shape)
    }
    return next.map(\.priority).max().map { min(max($0 + 1, 1), route.priority - 1) }
  }

  /// Returns the less specific routes on the hosts and entry points of a path.
  private func routes(below path: IngressPath) -> [Route] {
    let hosts = Set(path.hosts + path.hosts.map(HostName.wildcard(above:)) + [""])
    return hosts.sorted().flatMap { placed[$0] ?? [] }.filter {
      $0.path.rank != path.rank && !$0.path.entryPoints.isDisjoint(with: path.entryPoints)
        && !$0.path.excludesHosts(of: path)
    }
  }

  /// Patterns keep Traefik's order, unless a protection or one of muster's routes is involved.
  private static func mustYield(_ rival: Route, to path: IngressPath) -> Bool {
    guard path.ownPriority == nil, rival.path.ownPriority == nil else { return false }
    // A default backend has no rule that could be copied.
    guard !path.host.isEmpty || !path.path.path.isEmpty else { return false }
    return path.treatment != .none || rival.isAdded || path.isPlain && rival.path.isPlain
  }

  /// Returns whether a path with some priority has to rise above a rival.
  private static func beats(_ rival: Route, _ path: IngressPath, at priority: Int) -> Bool {
    let canRise = path.provider == .standard || !path.isRouted
    return canRise ? threatens(rival, path, at: priority) : rival.priority >= priority
  }

  private static func threatens(_ rival: Route, _ path: IngressPath, at priority: Int) -> Bool {
    rival.priority >= priority || tiesWithDenial(rival, of: path, at: priority)
  }

  /// At the same priority, a denial wins only against a route of the provider for nginx.
  private static func tiesWithDenial(_ rival: Route, of path: IngressPath, at priority: Int) -> Bool
  {
    path.treatment == .guarded && exposes(path, to: rival) && rival.priority == priority - 1
      && (rival.isAdded || rival.path.provider == .standard)
  }

  /// Returns whether a rival lacks the protection of a path.
  private static func exposes(_ path: IngressPath, to rival: Route) -> Bool {
    path.treatment != .none && rival.path.protection != path.protection
  }
}
