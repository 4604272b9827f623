import KubernetesObjects
import TraefikReports

extension IngressPath {
  /// Returns it with the priority that Traefik has given it, if that has such a route already.
  func withPriority(among routes: [TraefikRoute]) -> IngressPath {
    guard ownPriority == nil, !path.path.isEmpty else { return self }
    // A route from before the last change has another priority than the path will get.
    let own = routes.filter {
      $0.isEnabled && HostPath(host: host, path: path).isMentioned(by: $0)
        && Self.matcher(of: $0) == shape.matcher
        && Set($0.arguments(of: "Host")) == Set(hosts).subtracting([""])
    }
    // A canary adds longer rules for some of its requests.
    let route = own.min { $0.rule.utf8.count < $1.rule.utf8.count }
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
