import Basics

/// One match of an HTTPRoute, on one host and one entry point.
struct HTTPRouteMatch {
  private static let entryPoints: [(port: JSONValue, name: String)] = [
    (8000, "web"), (8443, "websecure"),
  ]

  let object: Manifest<Kinds.HTTPRoute>
  /// Empty for any host. A wildcard stands for one or more labels.
  let host: String
  let entryPoint: String
  /// Its prefix matches only whole segments.
  let shape: PathShape
  /// What Traefik 3.7 gives it. Nobody can choose another one.
  let priority: Int
  /// Whether it has a middleware.
  let isProtected: Bool
  /// Whether it passes requests on, and has no middleware.
  let isOpen: Bool
  /// Whether it asks for a method, a header or a parameter.
  let hasConditions: Bool

  /// Returns the matches that Traefik serves on the ports 80 and 443.
  static func all(_ providers: IngressProviders, _ pass: inout ControllerPass) -> [Self] {
    guard providers.hasGateways else { return [] }
    let routes = pass.list(Manifest<Kinds.HTTPRoute>.all)
    let gateways = pass.list(Manifest<Kinds.Gateway>.all)
    guard let classes = pass.list(Manifest<Kinds.GatewayClass>.all), let routes, let gateways
    else { return [] }
    let served = gateways.filter { gateway in
      classes[gateway.body["spec"]["gatewayClassName"].text]?.body["spec"]["controllerName"].text
        == IngressProviders.gatewayController
    }
    return routes.flatMap { all(of: $0, on: served) }
  }

  static func all(of route: Manifest<Kinds.HTTPRoute>, on gateways: [Manifest<Kinds.Gateway>])
    -> [Self]
  {
    let rules = route.body["spec"]["rules"].elements
    var found: [Self] = []
    for listener in gateways.flatMap({ listeners(of: $0, for: route) }) {
      guard let entryPoint = entryPoints.first(where: { $0.port == listener["port"] })?.name
      else { continue }
      let hosts = hosts(of: route, at: listener)
      let longest = hosts.map(\.utf8.count).max() ?? 0
      for (index, rule) in rules.enumerated() {
        let base = longest + rules.count - index
        for match in rule["matches"].elements {
          found += hosts.map { Self(match, of: rule, in: route, on: $0, entryPoint, base: base) }
        }
      }
    }
    return found
  }

  private init(
    _ match: JSONValue, of rule: JSONValue, in object: Manifest<Kinds.HTTPRoute>, on host: String,
    _ entryPoint: String, base: Int
  ) {
    let path = match["path"]["value"].text.isEmpty ? "/" : match["path"]["value"].text
    let matchers: [String: PathShape.Matcher] = ["Exact": .exact, "RegularExpression": .pattern]
    let matcher = matchers[match["path"]["type"].text] ?? .prefix
    let forPath =
      switch matcher {
      case .exact: 100_000
      case .prefix where path == "/": 1
      case .prefix, .pattern: 10_000 + 100 * path.utf8.count
      }
    var forConditions = match["method"] == .null ? 0 : 1000
    forConditions += 100 * match["headers"].elements.count
    forConditions += 10 * match["queryParams"].elements.count
    let filters = rule["filters"].elements.map { $0["type"].text }
    self.object = object
    self.host = host
    self.entryPoint = entryPoint
    shape = PathShape(path, matcher)
    priority = base + forPath + forConditions
    isProtected = filters.contains("ExtensionRef")
    isOpen = !isProtected && !filters.contains("RequestRedirect")
    hasConditions = forConditions > 0
  }

  private static func listeners(
    of gateway: Manifest<Kinds.Gateway>, for route: Manifest<Kinds.HTTPRoute>
  ) -> [JSONValue] {
    let own = route.metadata.namespace
    let parents = route.body["spec"]["parentRefs"].elements.filter { parent in
      let namespace = parent["namespace"] == .null ? own : parent["namespace"].text
      return ["", "Gateway"].contains(parent["kind"].text)
        && "\(namespace)/\(parent["name"].text)" == gateway.fullName
    }
    return gateway.body["spec"]["listeners"].elements.filter { listener in
      let isShared = ["All", "Selector"].contains(
        listener["allowedRoutes"]["namespaces"]["from"].text)
      guard isShared || gateway.metadata.namespace == own else { return false }
      return parents.contains { parent in
        [JSONValue.null, listener["name"]].contains(parent["sectionName"])
          && [JSONValue.null, listener["port"]].contains(parent["port"])
      }
    }
  }

  private static func hosts(of route: Manifest<Kinds.HTTPRoute>, at listener: JSONValue) -> [String]
  {
    let limit = listener["hostname"].text
    let named = route.body["spec"]["hostnames"].elements.map(\.text)
    return (named.isEmpty ? [""] : named).compactMap { name in
      covers(limit, name) ? name : covers(name, limit) ? limit : nil
    }
  }

  private static func covers(_ wide: String, _ host: String) -> Bool {
    wide.isEmpty || wide == host || wide.hasPrefix("*") && host.hasSuffix(wide.dropFirst())
  }

  /// Returns the plain HTTP requests of those matches that are protected only for HTTPS.
  static func plainParts(of matches: [Self], _ context: PathContext) -> [IngressPath] {
    let protected = matches.filter { $0.isProtected && !$0.hasConditions }
    let onWeb = Set(protected.filter { $0.entryPoint == "web" }.map { [$0.host, $0.shape.text] })
    return protected.filter { !onWeb.contains([$0.host, $0.shape.text]) }.compactMap {
      IngressPath.plainPart(of: $0.object, host: $0.host, $0.shape, isLoose: false, context)
    }
  }

  /// Returns false if no request matches both.
  func mayOverlap(_ path: IngressPath) -> Bool {
    guard Self.covers(host, path.host) || HostName.overlap(host, path.host),
      path.reach.contains(entryPoint), shape.mayOverlap(path.shape)
    else { return false }
    // Its prefix `/a` leaves `/api` alone.
    return shape.matcher != .prefix || shape.stem.count >= path.shape.stem.count
      || shape.covers(path.shape)
  }

  /// Returns whether a protected path comes first in Gateway API's own order: by the host, then by
  /// the path, and then by further conditions. The protected path wins a tie.
  func isBehind(_ path: IngressPath) -> Bool {
    guard path.role != .open, !path.protection.isEmpty, Self.covers(host, path.host) else {
      return false
    }
    guard host == path.host else { return true }
    // Gateway API gives a pattern no place in that order.
    if shape.matcher == .pattern { return false }
    // Its owner serves that very path by HTTP.
    if path.role == .plain, shape.stem == path.shape.stem { return false }
    if shape.rank == path.shape.rank { return !hasConditions }
    return shape.rank.lexicographicallyPrecedes(path.shape.rank)
  }

  /// Returns whether it would get requests that a protected path has to get.
  func exposes(_ path: IngressPath) -> Bool {
    // A denial needs a priority between the two.
    let isAbove = path.role == .plain || priority >= path.lowest - 1
    return isOpen && isAbove && path.role != .redirect && mayOverlap(path) && isBehind(path)
  }

  /// Returns whether it gets requests of a path in plain Traefik, and has to keep them.
  func keepsRequests(of path: IngressPath) -> Bool {
    guard mayOverlap(path) else { return false }
    if path.role == .plain { return !isBehind(path) }
    return priority >= path.lowest && !(isOpen && isBehind(path))
  }
}
