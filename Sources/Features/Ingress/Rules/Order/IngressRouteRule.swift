import Basics

/// One route of an IngressRoute.
struct IngressRouteRule {
  /// The requests of a path that a keeper matches.
  enum Extent {
    /// Those of whole segments, or those of the path's own rule.
    case strict, loose
    /// Those that Traefik's prefix matches beyond its segments, like `/api-keys` for `/api`.
    case overreach
  }

  let object: Manifest<Kinds.IngressRoute>
  /// An element of its `routes`.
  let route: JSONValue
  let priority: Int
  /// Empty if it may match any host.
  let hosts: [String]
  let isProtected: Bool
  /// Nil if it asks for more than one host and one path or prefix.
  let shape: PathShape?
  private let entryPoints: Set<String>
  private let hasOwnPriority: Bool
  /// Whether it has the syntax of Traefik 2.
  private let hasOldSyntax: Bool

  /// Returns the routes of the users' IngressRoutes that are for this Traefik.
  static func all(in objects: [Manifest<Kinds.IngressRoute>], _ flags: TraefikFlags)
    -> [IngressRouteRule]
  {
    objects.filter {
      !$0.metadata.isManaged(for: IngressRouteController.purpose)
        && ["", "traefik"].contains($0.metadata.annotations[Ingress.classAnnotation] ?? "")
    }.flatMap { object in
      object.body["spec"]["routes"].elements.map { IngressRouteRule($0, of: object, flags) }
    }
  }

  private init(_ route: JSONValue, of object: Manifest<Kinds.IngressRoute>, _ flags: TraefikFlags) {
    let spec = object.body["spec"]
    let match = route["match"].text
    let parsed = TraefikRoute(["rule": route["match"]])
    let chosen = if case .number(let number) = route["priority"] { number } else { 0 }
    let names = parsed.arguments(of: "Host").map { $0.lowercased() }
    let shapes = Self.shapes(in: parsed)
    let named = spec["entryPoints"].elements.map(\.text)
    self.object = object
    self.route = route
    priority = chosen == 0 ? match.utf8.count : chosen
    hosts = parsed.arguments(of: "HostRegexp").isEmpty ? names : []
    // With `tls`, it takes no plain HTTP.
    entryPoints = Set(named.isEmpty ? Ingress.usualEntryPoints : named)
      .subtracting(spec["tls"] == .null ? [] : ["web"])
    hasOwnPriority = chosen != 0
    isProtected = !route["middlewares"].elements.isEmpty || spec["tls"]["options"] != .null
    let syntax = route["syntax"].text
    hasOldSyntax = (syntax.isEmpty ? flags.all["core.defaultrulesyntax"]?.value : syntax) == "v2"
    // In the old syntax, braces hold a pattern.
    let isSimple =
      names.count <= 1 && shapes.count <= 1 && !match.contains("||") && !match.contains("{")
      && parsed.conditions.count == names.count + shapes.count
    shape = isSimple ? shapes.first ?? PathShape("", .prefix) : nil
  }

  private static func shapes(in rule: TraefikRoute) -> [PathShape] {
    rule.arguments(of: "PathPrefix").map { PathShape($0, .prefix) }
      + rule.arguments(of: "Path").map { PathShape($0, .exact) }
  }

  /// Returns its plain HTTP requests if it is protected only for HTTPS, and its rule is a list of
  /// hosts, a list of paths, or both joined by `&&`.
  func plainParts(_ context: PathContext) -> [IngressPath] {
    guard isProtected, entryPoints.contains("websecure"), !entryPoints.contains("web") else {
      return []
    }
    let terms = route["match"].text.split(separator: "&&").map { String($0) }
    var hosts: [String]?
    var shapes: [PathShape]?
    for term in terms {
      let parsed = TraefikRoute(["rule": .string(term)])
      let names = parsed.arguments(of: "Host").map { $0.lowercased() }
      let paths = Self.shapes(in: parsed)
      let isEnclosed = term.first(where: { !$0.isWhitespace }) == "("
      guard terms.count == 1 || isEnclosed || !term.contains("||"), !term.contains("{"),
        !parsed.conditions.isEmpty
      else { return [] }
      if hosts == nil, names.count == parsed.conditions.count {
        hosts = names
      } else if shapes == nil, paths.count == parsed.conditions.count {
        shapes = paths
      } else {
        return []
      }
    }
    guard !terms.isEmpty else { return [] }
    return (hosts ?? [""]).flatMap { host in
      (shapes ?? [PathShape("", .prefix)]).compactMap {
        IngressPath.plainPart(of: object, host: host, $0, isLoose: true, context)
      }
    }
  }

  /// Its TLS options as an Ingress would name them, or empty for the default ones; nil if it has no
  /// route on `websecure`.
  var tlsOptions: String? {
    guard entryPoints.contains("websecure") else { return nil }
    let options = object.body["spec"]["tls"]["options"]
    let name = options["name"].text
    guard !["", "default"].contains(name) else { return "" }
    let namespace = options["namespace"].text
    return name.contains("@")
      ? name : "\(namespace.isEmpty ? object.metadata.namespace : namespace)-\(name)@kubernetescrd"
  }

  func mayMatch(host: String) -> Bool {
    hosts.isEmpty || hosts.contains { HostName.overlap($0, host) }
  }

  /// Returns false if no request matches both.
  func mayOverlap(_ path: IngressPath) -> Bool {
    mayMatch(host: path.host) && !entryPoints.isDisjoint(with: path.reach)
  }

  /// Returns whether it is open, has no priority, and is no more specific than a protected path.
  func yields(to path: IngressPath) -> Bool {
    let host = hosts.first ?? ""
    guard let shape, !isProtected, !hasOwnPriority,
      path.role != .open, path.role != .redirect,
      host.isEmpty || HostName.covers(hosts, path.host)
    else { return false }
    // Its owner serves that very path by HTTP.
    if path.role == .plain, host == path.host, shape.stem == path.shape.stem { return false }
    return mayOverlap(path) && shape.mayOverlap(path.shape)
      && (host != path.host || !path.shape.rank.lexicographicallyPrecedes(shape.rank))
  }

  /// Returns whether it is protected, and at least as specific as an open path that Traefik ranks
  /// above it. A chosen priority on either side decides by itself.
  func protects(_ path: IngressPath) -> Bool {
    guard let shape, isProtected, !hasOwnPriority, !path.hasOwnPriority, path.protection.isEmpty,
      path.role == .open || path.role == .redirect, priority <= path.highest,
      mayOverlap(path), shape.mayOverlap(path.shape)
    else { return false }
    let host = hosts.first ?? ""
    guard host == path.host else { return path.host.isEmpty || HostName.covers([path.host], host) }
    let rank = shape.text.isEmpty ? [0, 0] : shape.rank
    return !rank.lexicographicallyPrecedes(path.shape.rank)
  }

  /// Returns a copy that matches only some requests of a path.
  func keeper(for path: IngressPath, _ extent: Extent, priority: Int)
    -> Manifest<Kinds.IngressRoute>
  {
    let conditions = [
      "(\(route["match"].text))", condition(for: path.shape, extent), condition(for: path.host),
    ].compactMap(\.self)
    let identity: JSONValue = [
      .string(object.metadata.name), route, .string(path.identity),
      path.role == .plain ? "plain" : .bool(path.role == .redirect), .bool(extent == .overreach),
    ]
    var copy = Manifest<Kinds.IngressRoute>.managed(
      "muster-keep-\(identity.fingerprint)", in: object.metadata.namespace,
      for: IngressRouteController.purpose)
    copy.metadata.annotations["muster/for"] = object.metadata.name
    let narrowed = route.merged(with: [
      "match": .string(conditions.joined(separator: " && ")),
      "priority": .number(priority),
    ])
    let shared = entryPoints.intersection(path.reach).sorted().map(JSONValue.string)
    copy.body["spec"] = object.body["spec"].merged(with: [
      "routes": [narrowed], "entryPoints": .array(shared),
    ])
    return copy
  }

  private func condition(for shape: PathShape, _ extent: Extent) -> String? {
    // The old syntax has no matcher for a pattern, so the keeper takes all that begins like it.
    if hasOldSyntax, shape.matcher == .pattern {
      return PathShape(shape.stem, .prefix).condition(isStrict: false)
    }
    guard extent == .overreach else { return shape.condition(isStrict: extent == .strict) }
    return [false, true].compactMap(shape.condition(isStrict:)).joined(separator: " && !")
  }

  /// With `Host`, the keeper would count for the TLS options of that host.
  private func condition(for host: String) -> String? {
    guard !host.isEmpty else { return nil }
    let pattern =
      hasOldSyntax
      ? host.replacing("*", with: "{name:[^.]+}")
      : "^\(PathShape.escaped(host).replacing(#"\*"#, with: "[^.]+"))$"
    return PathShape.call("HostRegexp", pattern)
  }
}
