package import PlainText

/// One HTTP route of a running Traefik, as its API lists it.
package struct TraefikRoute: Equatable, Sendable {
  /// One part of a rule, like `PathPrefix("/api")`.
  package struct Condition: Equatable, Sendable {
    package let name: String
    package let argument: String
  }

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
  /// The name of its TLS options, without their provider. It is empty for the default ones, and nil
  /// for a route without TLS.
  package let tlsOptions: String?
  /// False if Traefik has dropped it. An enabled route can have errors, too.
  package let isEnabled: Bool
  package let errors: [String]

  /// Reads an element of `/api/http/routers`.
  package init(_ router: JSONValue) {
    let origin = router["observability"]["metadata"]["ingress"]
    name = router["name"].text
    ingress = origin == .null ? nil : "\(origin["namespace"].text)/\(origin["ingressName"].text)"
    entryPoints = router["entryPoints"].elements.map(\.text)
    rule = router["rule"].text
    conditions = Self.conditions(in: rule)
    priority = if case .number(let number) = router["priority"] { number } else { nil }
    service = router["service"].text
    let options = String(router["tls"]["options"].text.prefix { $0 != "@" })
    tlsOptions = router["tls"] == .null ? nil : options == "default" ? "" : options
    isEnabled = router["status"] != "disabled"
    errors = router["error"].elements.map { withoutPasswords($0.text) }
  }

  /// Returns the arguments of the conditions that have one of some names.
  package func arguments(of names: String...) -> [String] {
    conditions.filter { names.contains($0.name) }.map(\.argument)
  }

  private static func conditions(in rule: String) -> [Condition] {
    var found: [Condition] = []
    var rest = rule.unicodeScalars[...]
    while !rest.isEmpty {
      let name = rest.prefix { $0.properties.isAlphabetic }
      rest = rest[name.endIndex...].dropFirst()
      if !name.isEmpty, let argument = takeQuoted(from: &rest) {
        found.append(Condition(name: String(name), argument: argument))
      }
    }
    return found
  }
}
