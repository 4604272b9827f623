import KubernetesObjects
import Membership
import PlainText

/// One path of an Ingress on one host, and the requests that Traefik gives to it.
struct IngressPath {
  /// What muster does about the protection of its Ingress.
  enum Treatment {
    case none
    /// Its requests must not reach another rule.
    case guarded
    /// The protection has no effect, so its requests must get 403.
    case denied
  }

  let ingress: Ingress
  let provider: IngressProvider
  let host: String
  /// The host and its aliases.
  let hosts: [String]
  let treatment: Treatment
  /// Equal for paths that keep the same strangers out.
  let protection: [String: String]
  let entryPoints: Set<String>
  /// False if Traefik makes no route of it.
  let isRouted: Bool
  /// It is empty for a default backend.
  private(set) var path: Ingress.Path
  private(set) var shape: PathShape
  /// A named host comes before a wildcard, then the longer path, then the exact one, and then the
  /// protected one.
  private(set) var rank: [Int] = []
  /// The priority that Traefik gives it. It is an estimate until Traefik has listed the route.
  var usualPriority = 0
  /// The hosts that Traefik leaves out of this path, although it is for any host.
  var excludedHosts: Set<String> = []
  /// Names the path, or the part of it.
  private(set) var identity: String

  init(
    _ path: Ingress.Path, on host: String, of ingress: Ingress,
    _ provider: IngressProvider, _ treatment: Treatment, nginx: NginxRules
  ) {
    self.ingress = ingress
    self.provider = provider
    self.host = host
    self.path = path
    self.treatment = treatment
    let isNginx = provider == .nginx
    let aliases = isNginx && !host.isEmpty ? ingress[nginx: "server-alias"] : nil
    hosts =
      [host]
      + TypedValue.items(aliases?.lowercased() ?? "").filter {
        !nginx.hosts.contains($0) && NodeName.rfc1123Error(String($0.trimmingPrefix("*."))) == nil
      }
    protection = IngressProtection.annotations(of: ingress)
    entryPoints = Set(isNginx ? Ingress.usualEntryPoints : ingress.entryPoints)
    isRouted = !isNginx || nginx.hasRoutes(ingress)
    identity = "\(ingress.fullName) \(host) \(path.pathType) \(path.path)"
    shape = PathShape(
      path.path, Self.matcher(of: path, in: ingress, provider, nginx.patternHosts.contains(host)))
    let names = hosts.map { "Host('\($0)')" }.joined(separator: " || ")
    let parts = [host.isEmpty ? "" : hosts.count > 1 ? "(\(names))" : names, shape.rule]
    usualPriority = ownPriority ?? parts.filter { !$0.isEmpty }.joined(separator: " && ").utf8.count
    let hostRank = host.isEmpty ? 0 : host.hasPrefix("*") ? 1 : 2
    rank = [hostRank] + shape.rank + [treatment == .none ? 0 : 1]
  }

  private static func matcher(
    of path: Ingress.Path, in ingress: Ingress, _ provider: IngressProvider,
    _ hostHasPatterns: Bool
  ) -> PathShape.Matcher {
    if path.path.isEmpty { return .prefix }
    if path.pathType == "Exact" { return .exact }
    if provider == .nginx {
      return hostHasPatterns || ingress.asksForPatterns ? .nginxPattern : .prefix
    }
    guard path.pathType == Ingress.freeType else { return .prefix }
    return ["Path": .exact, "PathRegexp": .pattern][ingress[router: "pathmatcher"] ?? ""] ?? .prefix
  }

  /// The priority that its owner has chosen.
  var ownPriority: Int? { provider == .standard ? ingress.ownPriority : nil }

  /// Whether Kubernetes specifies its order.
  var isPlain: Bool { !shape.isPattern || shape.isLiteral && !ingress.asksForPatterns }

  /// Returns whether Traefik gives it no request for the hosts of another path.
  func excludesHosts(of other: IngressPath) -> Bool {
    other.hosts.allSatisfy {
      excludedHosts.contains($0) || excludedHosts.contains(HostName.wildcard(above: $0))
    }
  }

  /// Returns the part of it that a longer path of a rule for any host would take.
  func part(under longer: PathShape) -> IngressPath {
    var part = self
    part.path.path = longer.stem
    part.path.pathType = Ingress.freeType
    part.shape = PathShape(longer.stem, longer.matcher == .exact ? .exact : .prefix)
    part.identity += " \(part.shape.matcher) \(part.path.path)"
    return part
  }
}
