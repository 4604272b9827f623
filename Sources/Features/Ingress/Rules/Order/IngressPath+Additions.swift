import Basics

/// The Ingresses that muster adds for a path.
extension IngressPath {
  /// The longest alias that muster writes. It passes an exact path of an HTTPRoute, and stays below
  /// half of the size that Kubernetes allows for annotations.
  private static let aliasLimit = 110_000

  var identity: String { "\(ingress.fullName) \(host) \(path.pathType) \(path.path)" }

  /// - Parameter kind: `rank`, `guard`, `deny`, `plain`, `alias` or `https`.
  func name(_ kind: String) -> String { "muster-\(kind)-\(JSONValue.string(identity).fingerprint)" }

  // MARK: Copies

  /// The provider for nginx takes no priority. An alias lengthens a rule, and so raises it. It
  /// comes from the Ingress's UID, so that no stranger can guess it.
  private func alias(for priority: Int) -> String {
    let name = JSONValue.string(ingress.metadata.uid + identity).fingerprint + ".invalid"
    let lacking = priority - lowest - Self.aliasOverhead - name.count
    return String(repeating: "x", count: max(lacking, 0)) + name
  }

  /// A rule without a host takes no alias. And a second Ingress of the class `nginx` would cost a
  /// host its client certificates.
  func canRise(above priority: Int) -> Bool {
    provider == .standard
      || !host.isEmpty && !ingress.hasTLSOptions(with: .nginx)
        && priority - lowest < Self.aliasLimit
  }

  /// Returns the highest priority among the routes of a copy.
  func highestOfCopy(at priority: Int) -> Int {
    guard provider == .nginx else { return priority }
    return ownLengths.upperBound + Self.aliasOverhead + alias(for: priority).count + canaryLength
  }

  /// Returns an Ingress in its namespace that serves it with at least some priority.
  func copy(priority: Int) -> Ingress {
    guard provider == .nginx else { return route("rank", priority: priority, isStrict: true) }
    var copy = Ingress.managed(
      name("rank"), in: ingress.metadata.namespace, for: IngressRouteController.purpose)
    copy.metadata.annotations = ingress.metadata.annotations.filter {
      $0.key.hasPrefix(Ingress.nginxPrefix) && !$0.key.hasSuffix("/from-to-www-redirect")
    }
    copy.metadata.annotations[Ingress.nginxPrefix + "server-alias"] = alias(for: priority)
    copy.metadata.annotations["muster/for"] = ingress.metadata.name
    copy.spec.ingressClassName = IngressProviders.nginxClass
    copy.spec.rules = [.init(host: host, paths: [path])]
    // The provider redirects to HTTPS if an Ingress has this.
    copy.spec.tls = ingress.spec.tls
    return copy
  }

  /// Returns an Ingress that redirects its plain HTTP requests. Those that a trusted proxy has got
  /// by HTTPS pass that middleware, and are served as by the path's own route.
  func redirect(priority: Int, isStrict: Bool) -> Ingress {
    let isOnWeb = ingress.entryPoints.contains("web") && !ingress.asksForTLS
    var redirect =
      isOnWeb
      ? route("https", priority: priority, isStrict: isStrict)
      : answer("https", on: [host], priority: priority, isStrict: isStrict)
    redirect[router: "entrypoints"] = "web"
    let own = redirect[router: "middlewares"] ?? ""
    redirect[router: "middlewares"] = OwnRoutes.redirectMiddleware + (own.isEmpty ? "" : ",\(own)")
    return redirect
  }

  /// Returns an Ingress with its backend, and the annotations of its router.
  private func route(_ kind: String, priority: Int, isStrict: Bool) -> Ingress {
    var route = Ingress.managed(
      name(kind), in: ingress.metadata.namespace, for: IngressRouteController.purpose)
    route.metadata.annotations = ingress.metadata.annotations.filter {
      $0.key.hasPrefix(Ingress.traefikPrefix + "router.")
    }
    route.metadata.annotations["muster/for"] = ingress.metadata.name
    setRule(of: &route, on: [host], to: path.backend, priority: priority, isStrict: isStrict)
    return route
  }

  // MARK: Denials

  /// Returns an Ingress that answers its requests with 403; nil if no entry point is left for that.
  /// - Parameters:
  ///   - aliases: the further hosts that its Ingress serves.
  ///   - tlsOptions: empty for the default ones; nil if it must have no route for HTTPS.
  func denial(priority: Int, isStrict: Bool, aliases: [String], tlsOptions: String?) -> Ingress? {
    let isClosed = role == .exposed
    let places = tlsOptions != nil ? entryPoints : reach.intersection(["web"])
    guard !places.isEmpty else { return nil }
    var denial = answer(
      isClosed ? "deny" : "guard", on: [host] + (isClosed && !host.isEmpty ? aliases : []),
      priority: priority, isStrict: isStrict)
    denial.metadata.annotations[isClosed ? "muster/for" : "muster/guards"] = ingress.fullName
    denial[router: "middlewares"] = OwnRoutes.denyMiddleware
    denial[router: "entrypoints"] = places.sorted().joined(separator: ",")
    if provider == .standard, ingress.asksForTLS {
      denial[router: "tls"] = "true"
      denial[router: "tls.options"] = tlsOptions == "" ? nil : tlsOptions
    }
    return denial
  }

  /// Returns an Ingress that answers its plain HTTP requests, and passes none on.
  func plainAnswer(priority: Int, redirects: Bool, aliases: [String]) -> Ingress {
    var route = answer("plain", on: [host] + aliases, priority: priority, isStrict: !isLoose)
    route.metadata.annotations["muster/guards"] = ingress.fullName
    route[router: "entrypoints"] = "web"
    route[router: "middlewares"] =
      redirects ? OwnRoutes.redirectMiddleware : OwnRoutes.denyMiddleware
    return route
  }

  /// Returns an Ingress that answers its requests on some aliases with 403.
  func denial(onAliases aliases: [String], priority: Int) -> Ingress {
    var route = answer("alias", on: aliases, priority: priority, isStrict: true)
    route.metadata.annotations["muster/guards"] = ingress.fullName
    route[router: "middlewares"] = OwnRoutes.denyMiddleware
    return route
  }

  /// Returns an Ingress in `kube-system` for a middleware that answers by itself.
  private func answer(_ kind: String, on hosts: [String], priority: Int, isStrict: Bool) -> Ingress
  {
    var route = OwnRoutes.route(
      name(kind), for: IngressRouteController.purpose, hosts: [], path, priority: priority)
    if provider == .standard {
      for option in ["pathmatcher", "rulesyntax"] {
        route[router: option] = ingress[router: option]
      }
    }
    setRule(of: &route, on: hosts, to: OwnRoutes.noBackend, priority: priority, isStrict: isStrict)
    return route
  }

  /// Has the standard provider match its requests.
  private func setRule(
    of route: inout Ingress, on hosts: [String], to backend: Ingress.Backend, priority: Int,
    isStrict: Bool
  ) {
    var place = Ingress.Path(path.path, type: path.pathType, to: backend)
    if let expression = expression(isStrict: isStrict) {
      // A path must begin with a slash, and `/{0}` matches the empty text.
      place = Ingress.Path("/{0}" + expression, type: Ingress.freeType, to: backend)
      route[router: "pathmatcher"] = "PathRegexp"
      route[router: "rulesyntax"] = "default"
    }
    route.spec.ingressClassName = IngressController.classes[0]
    route.spec.rules = hosts.map { Ingress.Rule(host: $0, paths: [place]) }
    route[router: "priority"] = "\(priority)"
  }

  /// Returns nil if the standard provider can take the path as it is written.
  private func expression(isStrict: Bool) -> String? {
    guard provider == .nginx else {
      // The syntax of Traefik 2 has no such matcher.
      let needsOne = isStrict && shape.isNamedPrefix && ingress[router: "rulesyntax"] != "v2"
      return needsOne ? shape.expression : nil
    }
    if role == .exposed, mayBePattern {
      return PathShape(path.path, .pattern, isForNginx: true).text
    }
    return shape.matcher == .pattern || shape.isNamedPrefix ? shape.expression : nil
  }
}
