import KubernetesObjects
import PlainText

extension RouteRanking {
  /// The Ingresses that raise paths above less specific ones.
  var copies: [Ingress] { raised.map { $0.path.copy(priority: $0.priority) } }

  /// The Ingresses that answer with 403.
  var denials: [Ingress] {
    closed.map { $0.path.denial(priority: $0.priority, isFallback: $0.isFallback) }
  }
}

extension IngressPath {
  private func name(_ kind: String) -> String {
    "muster-\(kind)-\(JSONValue.string(identity).fingerprint)"
  }

  /// How the standard provider has to read its path, unless the type says that.
  private var pathMatcher: String? {
    if shape.isPattern { return "PathRegexp" }
    return shape.matcher == .exact && path.pathType == Ingress.freeType ? "Path" : nil
  }

  fileprivate func copy(priority: Int) -> Ingress {
    let original = ingress.metadata
    var copy = OwnRoutes.route(
      name("rank"), for: IngressRouteController.purpose, hosts: [host], path, priority: priority)
    copy.metadata.namespace = original.namespace
    copy.metadata.annotations.merge(
      original.annotations.filter { $0.key.hasPrefix(Ingress.traefikPrefix + "router.") }
    ) { _, theirs in theirs }
    copy[router: "priority"] = "\(priority)"
    copy[router: "pathmatcher"] = pathMatcher
    copy.metadata.annotations["muster/for"] = original.name
    return copy
  }

  /// Returns a route that answers the same requests with 403.
  /// - Parameter isFallback: whether it stands below the path's own route.
  func denial(priority: Int, isFallback: Bool = false) -> Ingress {
    let isDenied = treatment == .denied
    var place = Ingress.Path(path.path, type: path.pathType, to: OwnRoutes.noBackend)
    if path.path.isEmpty { place = Ingress.Path("/", to: OwnRoutes.noBackend) }
    if shape.isPattern { place.pathType = Ingress.freeType }
    // A path must begin with a slash, and `/{0}` matches the empty text.
    if shape.matcher == .nginxPattern { place.path = "/{0}" + shape.expression }
    // The operator can loosen the prefixes of the standard provider, but not those for nginx.
    let isStrict = provider == .nginx && shape.matcher == .prefix && shape.text.count > 1
    if isStrict {
      place.path = "/{0}" + shape.prefixExpression
      place.pathType = Ingress.freeType
    }
    // Traefik takes 0 for no priority.
    var denial = OwnRoutes.route(
      name(isDenied ? "deny" : "guard"), for: IngressRouteController.purpose,
      hosts: hosts.filter { $0.isEmpty || HostName.fitsRule($0) }, place,
      priority: priority != 0 ? priority : isFallback ? -1 : 1)
    denial[router: "middlewares"] = OwnRoutes.denyMiddleware
    if provider == .standard {
      for option in ["entrypoints", "tls", "tls.options"] {
        denial[router: option] = ingress[router: option]
      }
      if ingress[router: "tls.certresolver"] != nil { denial[router: "tls"] = "true" }
    } else if isRouted, !isDenied, ingress[nginx: "auth-tls-secret"] != nil {
      // A route for HTTPS would cost the host its client certificates.
      denial[router: "entrypoints"] = "web"
    }
    denial[router: "pathmatcher"] = isStrict ? "PathRegexp" : pathMatcher
    denial.metadata.annotations[isDenied ? "muster/for" : "muster/guards"] = ingress.fullName
    return denial
  }
}
