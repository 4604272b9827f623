package import Basics

/// One HTTP route of a running Traefik, as its API lists it.
package struct TraefikRoute: Equatable, Sendable {
  /// One part of a rule, like `PathPrefix("/api")`.
  package struct Condition: Hashable, Sendable {
    package let name: String
    package let argument: String
    /// Whether the rule excludes the requests that match it, as with `!Host("a.example")`.
    package let isNegated: Bool
  }

  /// The newest version of Traefik whose recorded answers the tests read.
  package static let newestTestedVersion: String = "3.7.15"

  /// Ends with its provider, like `shop-web@kubernetes`.
  package let name: String
  /// The full name of the Ingress that it comes from; nil for any other route.
  package let ingress: String?
  package let entryPoints: [String]
  package let rule: String
  package let conditions: [Condition]
  /// Nil if Traefik has dropped the route before it gave it one.
  package let priority: Int?
  package let service: String
  package let middlewares: [String]
  /// The name of its TLS options, without their provider. It is empty for the default ones, and nil
  /// for a route without TLS.
  package let tlsOptions: String?
  /// The same with their provider, as any route can name them; nil for the default ones.
  package let qualifiedTLSOptions: String?
  /// False if Traefik has dropped it. An enabled route can have errors, too.
  package let isEnabled: Bool
  package let errors: [String]

  /// Reads an element of `/api/http/routers`.
  package init(_ router: JSONValue) {
    let name = router["name"].text
    self.name = name
    ingress = Self.ingress(in: router["observability"]["metadata"]["ingress"])
    entryPoints = router["entryPoints"].elements.map(\.text)
    rule = router["rule"].text
    conditions = Self.conditions(in: rule)
    priority = if case .number(let number) = router["priority"] { number } else { nil }
    service = router["service"].text
    middlewares = router["middlewares"].elements.map(\.text)
    let written = router["tls"]["options"].text
    let options = String(written.prefix { $0 != "@" })
    let provider = (written.contains("@") ? written : name).drop { $0 != "@" }
    tlsOptions = router["tls"] == .null ? nil : options == "default" ? "" : options
    qualifiedTLSOptions = ["", "default"].contains(options) ? nil : "\(options)\(provider)"
    isEnabled = router["status"] != "disabled"
    errors = router["error"].elements.map { withoutPasswords($0.text) }
  }

  /// The hosts whose requests it leaves to other routes.
  package var excludedHosts: Set<String> {
    Set(conditions.filter { $0.isNegated && $0.name == "Host" }.map(\.argument))
  }

  /// Whether Traefik has dropped it because its TLS options do not exist.
  package var lacksTLSOptions: Bool { errors.contains { $0.contains("unknown TLS options") } }

  /// Traefik's complaint that the routes of its host differ in their TLS options, so that it uses
  /// the default ones.
  package var tlsConflict: String? { errors.first { $0.contains("default TLS options") } }

  /// Whether it comes from an IngressRoute with TLS options, and is served without those.
  package var isIngressRouteWithLostOptions: Bool {
    name.hasSuffix("@kubernetescrd") && isEnabled && qualifiedTLSOptions != nil
      && tlsConflict != nil
  }

  /// Returns the arguments of the conditions that have one of some names, and are not negated.
  package func arguments(of names: String...) -> [String] {
    conditions.filter { !$0.isNegated && names.contains($0.name) }.map(\.argument)
  }

  /// Before version 3.7.14, Traefik writes `ingressName`. Later versions write `name` and `kind`,
  /// and do so for IngressRoutes, too.
  private static func ingress(in origin: JSONValue) -> String? {
    let name = origin["kind"] == "Ingress" ? origin["name"] : origin["ingressName"]
    return name == .null ? nil : "\(origin["namespace"].text)/\(name.text)"
  }

  private static func conditions(in rule: String) -> [Condition] {
    var found: [Condition] = []
    // For each open parenthesis, whether its content is negated.
    var groups: [Bool] = []
    var negatesNext = false
    var rest = rule.unicodeScalars[...]
    while !rest.isEmpty {
      // A further argument may contain operators.
      if takeQuoted(from: &rest) != nil { continue }
      let name = rest.prefix { $0.properties.isAlphabetic }
      rest = rest[name.endIndex...]
      switch rest.popFirst() {
      case "!": negatesNext.toggle()
      case ")": _ = groups.popLast()
      case "(":
        let isNegated = (groups.last ?? false) != negatesNext
        groups.append(isNegated)
        negatesNext = false
        while !name.isEmpty, let argument = takeQuoted(from: &rest) {
          found.append(Condition(name: String(name), argument: argument, isNegated: isNegated))
          // In the syntax of Traefik 2, these take several arguments.
          guard ["Host", "Path", "PathPrefix"].contains(String(name)) else { break }
          rest = rest.drop { $0 == "," || $0 == " " }
        }
      default: break
      }
    }
    return found
  }
}
