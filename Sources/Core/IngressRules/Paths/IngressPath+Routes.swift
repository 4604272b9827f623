import KubernetesObjects
package import TraefikReports

extension IngressPath {
  /// Returns whether a route of its Ingress has its host and its path.
  package func isMentioned(by route: TraefikRoute) -> Bool {
    if path.path.isEmpty { return true }
    let named = route.arguments(of: "Host")
    guard host.isEmpty ? named.isEmpty : named.contains(host) else { return false }
    return route.arguments(of: "Path", "PathPrefix", "PathRegexp").contains {
      $0.trimmingPrefix("(?i)^").split(separator: "/") == path.path.split(separator: "/")
    }
  }

  /// Returns it with the priority that Traefik has given it, if that has such a route already.
  package func withPriority(among routes: [TraefikRoute]) -> IngressPath {
    guard ownPriority == nil, !path.path.isEmpty else { return self }
    // A route from before the last change has another priority than the path will get.
    let route = routes.first {
      $0.isEnabled && isMentioned(by: $0)
        && Self.matcher(of: $0) == shape.matcher
        && Set($0.arguments(of: "Host")) == Set(hosts).subtracting([""])
    }
    var observed = self
    observed.usualPriority = route?.priority ?? usualPriority
    observed.excludedHosts = route?.excludedHosts ?? []
    return observed
  }

  private static func matcher(of route: TraefikRoute) -> PathShape.Matcher {
    if let pattern = route.arguments(of: "PathRegexp").first {
      return pattern.hasPrefix("(?i)^") ? .nginxPattern : .pattern
    }
    return route.arguments(of: "PathPrefix").isEmpty ? .exact : .prefix
  }
}
