/// One path of an Ingress on one host.
struct HostPath {
  /// Empty for any host.
  let host: String
  /// Its text is empty for a default backend.
  let path: Ingress.Path

  /// Returns whether a route of its Ingress has its host and its path.
  func isMentioned(by route: TraefikRoute) -> Bool {
    if path.path.isEmpty { return true }
    let named = route.arguments(of: "Host")
    guard host.isEmpty ? named.isEmpty : named.contains(host) else { return false }
    return route.arguments(of: "Path", "PathPrefix", "PathRegexp").contains {
      $0.trimmingPrefix("(?i)^").split(separator: "/") == path.path.split(separator: "/")
    }
  }
}

extension Ingress {
  /// Returns the paths of which a provider makes routes, with the default backend.
  func hostPaths(for provider: IngressProvider) -> [HostPath] {
    var rules = spec.rules
    if let backend = spec.defaultBackend {
      let hosts = rules.isEmpty ? [""] : provider == .nginx ? rules.map(\.host) : []
      rules += hosts.map { Rule(host: $0, paths: [Path("", type: Self.freeType, to: backend)]) }
    }
    var seen: Set<[String]> = []
    return rules.flatMap { rule in
      rule.paths.filter {
        $0.backend.service != nil && seen.insert([rule.host, $0.path, $0.pathType]).inserted
      }
      .map { HostPath(host: rule.host, path: $0) }
    }
  }
}
