import ControllerKit
import KubernetesObjects
import PlainText
import TraefikReports

/// One route of an IngressRoute.
struct IngressRouteRule {
  let object: Manifest<Kinds.IngressRoute>
  /// An element of its `routes`.
  let route: JSONValue
  let priority: Int
  /// Empty if it may match any host.
  let hosts: [String]
  private let entryPoints: Set<String>
  /// Nil unless it is open, has no priority, and asks only for one host and a prefix.
  private let openPrefix: String?

  /// Returns the routes of the users' IngressRoutes that are for this Traefik.
  static func all(in objects: [Manifest<Kinds.IngressRoute>]) -> [IngressRouteRule] {
    objects.filter {
      !$0.metadata.isManaged(for: IngressRouteController.purpose)
        && ["", "traefik"].contains($0.metadata.annotations[Ingress.classAnnotation] ?? "")
    }.flatMap { object in
      object.body["spec"]["routes"].elements.map { IngressRouteRule($0, of: object) }
    }
  }

  private init(_ route: JSONValue, of object: Manifest<Kinds.IngressRoute>) {
    let spec = object.body["spec"]
    let match = route["match"].text
    let parsed = TraefikRoute(["rule": route["match"]])
    let chosen = if case .number(let number) = route["priority"] { number } else { 0 }
    let names = parsed.arguments(of: "Host").map { $0.lowercased() }
    let prefixes = parsed.arguments(of: "PathPrefix")
    let named = spec["entryPoints"].elements.map(\.text)
    self.object = object
    self.route = route
    priority = chosen == 0 ? match.utf8.count : chosen
    hosts = parsed.arguments(of: "HostRegexp").isEmpty ? names : []
    entryPoints = Set(named.isEmpty ? Ingress.usualEntryPoints : named)
    let isSimple =
      names.count == 1 && prefixes.count <= 1 && parsed.conditions.count == 1 + prefixes.count
      && !match.contains("||")
    let isOpen = route["middlewares"].elements.isEmpty && spec["tls"]["options"] == .null
    openPrefix = isSimple && isOpen && chosen == 0 ? prefixes.first ?? "" : nil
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

  /// Returns whether it is open, and less specific than a protected path: by a shorter prefix on
  /// the same host, or by a wildcard.
  func yields(to path: IngressPath) -> Bool {
    guard let openPrefix, path.role == .protected || path.role == .exposed,
      HostName.covers(hosts, path.host)
    else { return false }
    let shape = PathShape(openPrefix, .prefix)
    return mayOverlap(path) && shape.mayOverlap(path.shape)
      && (hosts != [path.host] || shape.rank.lexicographicallyPrecedes(path.shape.rank))
  }

  /// Returns a copy that matches only the requests of an addition, and has its priority.
  func keeper(for addition: RouteOrder.Addition) -> Manifest<Kinds.IngressRoute> {
    let path = addition.path
    let isStrict = addition.isStrict || path.provider == .nginx
    var conditions = [
      "(\(route["match"].text))",
      PathShape.call("PathRegexp", path.shape.expression(isStrict: isStrict)),
    ]
    if !path.host.isEmpty {
      // With `Host`, the copy would count for the TLS options of that host.
      let host = PathShape.escaped(path.host).replacing(#"\*"#, with: "[^.]+")
      conditions.append(PathShape.call("HostRegexp", "^\(host)$"))
    }
    let identity: JSONValue = [
      .string(object.metadata.name), route, .string(path.identity), .bool(path.role == .redirect),
    ]
    var copy = Manifest<Kinds.IngressRoute>.managed(
      "muster-keep-\(identity.fingerprint)", in: object.metadata.namespace,
      for: IngressRouteController.purpose)
    copy.metadata.annotations["muster/for"] = object.metadata.name
    let narrowed = route.merged(with: [
      "match": .string(conditions.joined(separator: " && ")),
      "priority": .number(addition.priority),
    ])
    let shared = entryPoints.intersection(path.reach).sorted().map(JSONValue.string)
    copy.body["spec"] = object.body["spec"].merged(with: [
      "routes": [narrowed], "entryPoints": .array(shared),
    ])
    return copy
  }
}
