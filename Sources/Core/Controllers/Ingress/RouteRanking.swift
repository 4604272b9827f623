import KubernetesObjects
import Membership

/// One path of an Ingress on one host.
struct IngressPath {
  let ingress: Ingress
  let provider: IngressProviders.Provider
  let host: String
  let path: Ingress.Path
  /// Whether its requests must get 403.
  let isDenied: Bool
  /// The priority that Traefik gives it.
  private(set) var usualPriority = 0
  private let segments: [Substring]

  init(
    _ path: Ingress.Path, on host: String, of ingress: Ingress,
    _ provider: IngressProviders.Provider, isDenied: Bool
  ) {
    self.ingress = ingress
    self.provider = provider
    self.host = host
    self.path = path
    self.isDenied = isDenied
    segments = path.path.split(separator: "/")
    usualPriority = ownPriority ?? rule.utf8.count
  }

  private var isExact: Bool { path.pathType == "Exact" }

  private var ownPriority: Int? {
    guard provider == .standard, let number = ingress[router: "priority"].flatMap({ Int($0) }),
      number != 0
    else { return nil }
    return min(number, Int.max / 2)
  }

  var isPattern: Bool {
    guard provider == .nginx else {
      return path.pathType == "ImplementationSpecific" && ingress[router: "pathmatcher"] != nil
    }
    return !isExact
      && (ingress[nginx: "use-regex"] == "true" || ingress[nginx: "rewrite-target"] != nil)
  }

  /// Whether Kubernetes's order applies to it.
  var isRanked: Bool { ownPriority == nil && !isPattern }

  var hosts: [String] {
    let aliases =
      provider == .nginx && !host.isEmpty
      ? TypedValue.items(ingress[nginx: "server-alias"] ?? "") : []
    return [host] + aliases.filter { NodeName.rfc1123Error(String($0.trimmingPrefix("*."))) == nil }
  }

  /// As Traefik writes it. For a pattern, this text is longer than Traefik's.
  private var rule: String {
    let names = hosts.map { "Host('\($0)')" }.joined(separator: " || ")
    let bare = path.path.hasSuffix("/") ? String(path.path.dropLast()) : path.path
    let place =
      isExact
      ? "Path('\(path.path)')"
      : bare.isEmpty && !isPattern
        ? "PathPrefix('/')" : "(Path('\(bare)') || PathPrefix('\(bare)/'))"
    let parts =
      (host.isEmpty ? [] : [hosts.count > 1 ? "(\(names))" : names])
      + (path.path.isEmpty ? [] : [place])
    return parts.joined(separator: " && ")
  }

  /// A named host comes before a wildcard, then the longer path, then the exact one.
  var rank: [Int] {
    [host.isEmpty ? 0 : host.hasPrefix("*") ? 1 : 2, segments.count, isExact ? 1 : 0]
  }

  /// Returns whether some request matches both paths.
  func overlaps(_ other: IngressPath) -> Bool {
    if isExact, other.isExact { return path.path == other.path.path }
    return !other.isExact && segments.starts(with: other.segments)
      || !isExact && other.segments.starts(with: segments)
  }
}

/// Traefik ranks routes by the length of their rules' text, so the prefix `/api` beats the exact
/// `/api/login`. A priority holds for a whole Ingress. So each path that would lose gets a copy in
/// an Ingress of its own, with a priority that is just high enough.
struct RouteRanking {
  /// The paths of one namespace that are ranked, on one host and in all.
  private static let hostLimit = 100
  private static let namespaceLimit = 1000

  private(set) var copies: [Ingress] = []
  /// The routes that answer in place of unprotected ones.
  private(set) var denials: [Ingress] = []
  /// The paths that lose all the same, since the provider for nginx takes no priority.
  private(set) var losers: [(path: IngressPath, winner: IngressPath)] = []

  init(_ paths: [IngressPath]) {
    var placed: [String: [(path: IngressPath, priority: Int)]] = [:]
    var counts: [[String]: Int] = [:]
    for path in paths.sorted(by: { $0.rank.lexicographicallyPrecedes($1.rank) }) {
      let namespace = path.ingress.metadata.namespace
      counts[[namespace], default: 0] += 1
      counts[[namespace, path.host], default: 0] += 1
      var priority = path.usualPriority + (path.isDenied ? 1 : 0)
      if path.isRanked, counts[[namespace], default: 0] <= Self.namespaceLimit,
        counts[[namespace, path.host], default: 0] <= Self.hostLimit
      {
        let rivals = Set([path.host, HostName.wildcard(above: path.host), ""]).sorted().flatMap {
          placed[$0] ?? []
        }
        let strongest = rivals.filter {
          $0.priority >= priority && $0.path.rank != path.rank && $0.path.overlaps(path)
        }.max { $0.priority < $1.priority }
        if let strongest, path.provider == .nginx, !path.isDenied {
          losers.append((path, strongest.path))
        } else if let strongest {
          priority = strongest.priority + 1
        }
        placed[path.host, default: []].append((path, priority))
      }
      if path.isDenied {
        denials.append(Self.denial(of: path, priority: priority))
      } else if priority != path.usualPriority {
        copies.append(Self.copy(of: path, priority: priority))
      }
    }
  }

  private static func name(_ kind: String, _ path: IngressPath) -> String {
    let identity: JSONValue =
      "\(path.ingress.fullName) \(path.host) \(path.path.pathType) \(path.path.path)"
    return "muster-\(kind)-\(identity.fingerprint)"
  }

  private static func copy(of path: IngressPath, priority: Int) -> Ingress {
    let original = path.ingress.metadata
    var copy = OwnRoutes.route(
      name("rank", path), for: IngressRouteController.purpose, hosts: [path.host], path.path,
      priority: priority)
    copy.metadata.namespace = original.namespace
    copy.metadata.annotations.merge(
      original.annotations.filter { $0.key.hasPrefix(Ingress.traefikPrefix + "router.") }
    ) { own, _ in own }
    copy.metadata.annotations["muster/for"] = original.name
    return copy
  }

  private static func denial(of path: IngressPath, priority: Int) -> Ingress {
    var place =
      path.isPattern || path.path.path.isEmpty
      ? Ingress.Path("/", to: OwnRoutes.noBackend) : path.path
    place.backend = OwnRoutes.noBackend
    var denial = OwnRoutes.route(
      name("deny", path), for: IngressRouteController.purpose, hosts: path.hosts, place,
      priority: priority)
    denial[router: "middlewares"] = "deny@file"
    for option in ["entrypoints", "tls.options"] where path.provider == .standard {
      denial[router: option] = path.ingress[router: option]
    }
    denial.metadata.annotations["muster/for"] = path.ingress.fullName
    return denial
  }
}

/// The hosts of Ingresses and certificates.
enum HostName {
  /// Returns `*.example.org` for `shop.example.org`.
  static func wildcard(above host: String) -> String { "*" + host.drop { $0 != "." } }

  static func covers(_ names: some Collection<String>, _ host: String) -> Bool {
    names.contains(host) || names.contains(wildcard(above: host))
  }
}
