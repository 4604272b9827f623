import TraefikReports

/// What Traefik's routes say about a redirect to HTTPS: whether it finds a route, and whether it
/// takes the requests from one that only HTTP has.
struct HTTPSEvidence {
  /// What a route asks of a request, apart from its host. It is empty if the route takes all.
  private typealias Scope = Set<TraefikRoute.Condition>

  /// By the hosts that the routes name. Routes that name none have the empty host.
  private var secure: [String: Set<Scope>] = [:]
  private var plainOnly: [String: TraefikRoute] = [:]
  private var hostsByWildcard: [String: Set<String>] = [:]

  /// - Parameter routes: those of the users. A dropped one counts, since it is reported.
  init(_ routes: [TraefikRoute]) {
    for route in routes where route.entryPoints.contains("websecure") {
      for host in Self.hosts(of: route) { secure[host, default: []].insert(Self.scope(of: route)) }
    }
    for route in routes where route.entryPoints.contains("web") && route.tlsOptions == nil {
      for host in Self.hosts(of: route) where secure[host]?.contains(Self.scope(of: route)) != true
      {
        plainOnly[host] = plainOnly[host] ?? route
      }
    }
    for host in Set(secure.keys).union(plainOnly.keys)
    where !host.hasPrefix("*") && HostName.fitsRule(host) {
      hostsByWildcard[HostName.wildcard(above: host), default: []].insert(host)
    }
  }

  /// Returns whether a route by HTTPS names a host.
  func hasHTTPS(_ host: String) -> Bool { secure[host] != nil }

  /// Returns a route that would lose its requests for a host to the redirect; nil if there is none.
  func lostRoute(on host: String) -> TraefikRoute? {
    if let own = plainOnly[host] { return own }
    // Less specific routes get nothing of a host that has a route for all its paths.
    guard secure[host]?.contains([]) != true else { return nil }
    return plainOnly[HostName.wildcard(above: host)] ?? plainOnly[""]
  }

  /// Returns the hosts that have routes of their own.
  func hosts(below wildcard: String) -> Set<String> { hostsByWildcard[wildcard] ?? [] }

  private static func hosts(of route: TraefikRoute) -> [String] {
    let named = route.arguments(of: "Host") + route.arguments(of: "HostRegexp").map(wildcard(for:))
    return named.isEmpty ? [""] : named.map { $0.lowercased() }
  }

  /// Reads the pattern that Traefik writes for an HTTPRoute's wildcard, like `^[a-z]+\.a\.io$`. Any
  /// other pattern may match any host.
  private static func wildcard(for pattern: String) -> String {
    let domain = (pattern.split(separator: "+").last ?? "").filter { !#"\$"#.contains($0) }
    return domain.hasPrefix(".") && HostName.fitsRule("*" + domain) ? "*" + domain : ""
  }

  private static func scope(of route: TraefikRoute) -> Scope {
    Set(
      route.conditions.filter {
        !$0.name.hasPrefix("Host") && !($0.name == "PathPrefix" && $0.argument == "/")
      })
  }
}
