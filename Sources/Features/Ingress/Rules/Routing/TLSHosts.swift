/// The TLS options that the routes of each host ask for. Traefik gives a host the default options,
/// without client certificates, if its routes disagree.
struct TLSHosts {
  /// An empty text stands for the default options.
  private var byHost: [String: Set<String>] = [:]

  init(_ ingresses: [Ingress], _ rules: [IngressRouteRule], _ providers: IngressProviders) {
    for ingress in ingresses {
      guard let provider = providers.provider(of: ingress),
        let options = Self.options(of: ingress, provider)
      else { continue }
      for place in ingress.hostPaths(for: provider) where !place.host.isEmpty {
        byHost[place.host, default: []].insert(options)
      }
    }
    for rule in rules {
      guard let options = rule.tlsOptions else { continue }
      for host in rule.hosts { byHost[host, default: []].insert(options) }
    }
  }

  /// Each Ingress of the class `nginx` has options of its own. Returns nil for an Ingress without a
  /// route on `websecure`.
  private static func options(of ingress: Ingress, _ provider: IngressProvider) -> String? {
    let isSecure =
      provider == .nginx ? ingress.hasOwnNginxRoutes : ingress.entryPoints.contains("websecure")
    guard isSecure else { return nil }
    guard ingress.hasTLSOptions(with: provider) else { return "" }
    return provider == .nginx ? ingress.fullName : ingress[router: "tls.options"]
  }

  /// A host without a route of its own has the options of its wildcard.
  func options(of host: String) -> Set<String> {
    byHost[host] ?? byHost[HostName.wildcard(above: host)] ?? []
  }

  /// Returns the hosts below a wildcard whose own routes have the default options.
  func withoutOptions(below wildcard: String) -> [String] {
    byHost.filter { $0.value == [""] && HostName.wildcard(above: $0.key) == wildcard }.keys.sorted()
  }

  /// The hosts whose routes agree on their options.
  var inForce: [String: String] { byHost.compactMapValues { $0.count == 1 ? $0.first : nil } }
}
