import KubernetesObjects

/// What Traefik's provider for the class `nginx` makes of all its Ingresses together.
struct NginxRules {
  private let flags: TraefikFlags
  /// No alias can take one of these hosts.
  private(set) var hosts: Set<String> = []
  /// One rewrite turns all prefixes of its host into regular expressions.
  private(set) var patternHosts: Set<String> = []

  /// - Parameter ingresses: those of the class.
  init(_ ingresses: [Ingress], flags: TraefikFlags) {
    self.flags = flags
    for ingress in ingresses
    where NginxOmission(of: ingress, flags) == nil && !ingress.isOn(nginx: "canary") {
      hosts.formUnion(ingress.spec.rules.map(\.host))
      if ingress.asksForPatterns { patternHosts.formUnion(ingress.spec.rules.map(\.host)) }
    }
  }

  /// Returns whether the paths of an Ingress become HTTP routes.
  func hasRoutes(_ ingress: Ingress) -> Bool {
    NginxOmission(of: ingress, flags) == nil && ingress.hasOwnNginxRoutes
  }
}

extension Ingress {
  /// Whether its paths are regular expressions with the class `nginx`.
  var asksForPatterns: Bool {
    isOn(nginx: "use-regex") || self[nginx: "rewrite-target"]?.isEmpty == false
  }
}
