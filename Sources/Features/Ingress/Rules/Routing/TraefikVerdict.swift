import Basics
import Membership
import Projections

/// Turns Traefik's words about a missing or faulty route into a problem with a cure.
struct TraefikVerdict {
  /// A dropped route that comes from no Ingress.
  private struct OtherRoute {
    let name: String
    let rule: String
    let words: String
    let isProtected: Bool
    /// Whether Traefik serves it all the same, without its TLS options.
    var isOpen = false
  }

  /// The provider for nginx leads a route there that it cannot build.
  private static let errorService = "unavailable-service"
  private static let otherLimit = 3

  private let traefik: TraefikObservation
  private let providers: IngressProviders
  /// Nil unless a route has needed it for its explanation.
  private(set) var log: TraefikLog?

  init(of traefik: TraefikObservation, _ providers: IngressProviders) {
    self.traefik = traefik
    self.providers = providers
  }

  /// Returns nil if Traefik serves all paths of an Ingress.
  /// - Parameter cure: one that the Ingress itself shows.
  mutating func problem(
    of ingress: Ingress, _ provider: IngressProvider, among routes: [TraefikRoute], cure: String?,
    _ pass: inout ControllerPass
  ) -> IngressProblem? {
    let paths = ingress.hostPaths(for: provider)
    guard !paths.isEmpty else { return nil }
    let working = routes.filter { !$0.service.hasPrefix(Self.errorService) }
    let missing = paths.first { path in !working.contains(where: path.isMentioned(by:)) }
    // The default TLS options cost an Ingress nothing unless it has asked for others. A denial
    // causes that conflict on a host of the class nginx.
    let flawed = routes.filter { route in
      route.errors.contains { $0 != route.tlsConflict || ingress.hasTLSOptions(with: provider) }
    }
    let faulty = routes.first { !$0.isEnabled } ?? flawed.first
    guard missing != nil || faulty != nil else { return nil }
    let log = errors(&pass)
    let words = faulty.map { Self.words(about: $0, log) } ?? log.ingresses[ingress.fullName]
    guard let words else {
      // muster may fail to recognise a rule, so a silent log leaves the other paths in peace.
      guard working.isEmpty, traefik.isLongSettled(ingress) else { return nil }
      return IngressProblem(
        of: ingress, "is not served: Traefik has no route for it",
        fix: cure ?? "read its errors: \(Self.logCommand(pass))", isDropped: true)
    }
    let effect =
      if !working.contains(where: \.isEnabled) {
        "is not served"
      } else if faulty?.isEnabled == true {
        "has a route with an error"
      } else {
        "is served only in part"
      }
    let edit = pass.command("edit", ingress)
    return IngressProblem(
      of: ingress, "\(effect). Traefik says: \(words)",
      fix: cure ?? self.cure(for: words, edit: edit, pass),
      isDropped: faulty?.isEnabled != true || missing != nil)
  }

  /// Returns nil unless Traefik lists a route of an Ingress without its password or TLS options.
  mutating func lostProtection(
    of ingress: Ingress, _ provider: IngressProvider, among all: ObjectList<Ingress>,
    _ pass: inout ControllerPass
  ) -> ProtectionGap? {
    guard let routes = traefik.settledRoutes(of: ingress) else { return nil }
    let edit = pass.command("edit", ingress)
    if routes.contains(where: \.lacksTLSOptions) {
      return ProtectionGap(
        reason: "its TLS options do not exist", fix: "create that TLSOption, or correct it: \(edit)"
      )
    }
    if ingress.hasTLSOptions(with: provider), let error = tlsConflict(of: routes, among: all) {
      return ProtectionGap(
        reason: "its host has lost its client certificates or TLS options. Traefik says: \(error)",
        fix: "give all routes of that host the same TLS options, as in one Ingress")
    }
    guard provider == .nginx, ingress.hasOwnNginxRoutes else { return nil }
    if ingress.hasTLSOptions(with: .nginx),
      !routes.contains(where: { Self.asksForCertificates($0, of: ingress) })
    {
      return ProtectionGap(
        reason: "it has no route with its client certificates\(words(about: ingress, &pass))",
        fix: "create its auth-tls-secret with the key ca.crt, or correct it: \(edit)")
    }
    let open = ingress[nginx: "auth-type"] == nil ? [] : routes.filter(Self.lacksPassword)
    guard !open.isEmpty else { return nil }
    if ingress.spec.defaultBackend != nil, open.allSatisfy({ $0.name.contains("default-backend") })
    {
      return ProtectionGap(
        reason: "its defaultBackend has no password", fix: "replace that by a path /: \(edit)",
        isAtDefaultBackend: true)
    }
    return ProtectionGap(
      reason: "its route has no password\(words(about: ingress, &pass))",
      fix: "create its auth-secret, or correct it: \(edit)")
  }

  /// Returns a sentence to append; it is empty if Traefik's log has none.
  private mutating func words(about ingress: Ingress, _ pass: inout ControllerPass) -> String {
    errors(&pass).ingresses[ingress.fullName].map { ". Traefik says: \($0)" } ?? ""
  }

  /// Returns Traefik's complaint that the users' routes of a host differ in their TLS options.
  /// Before version 3.7.5, it tells only one of the routes with the same options.
  private func tlsConflict(of routes: [TraefikRoute], among all: ObjectList<Ingress>) -> String? {
    for host in Set(routes.flatMap { $0.arguments(of: "Host") }).sorted() {
      let listed = (traefik.latest ?? []).filter { $0.arguments(of: "Host").contains(host) }
      // The denial that closes a host of the class nginx is a conflict by itself.
      let ofUsers = listed.filter { $0.ingress.map { all[$0]?.isOwnRoute == false } ?? true }
      guard Set(ofUsers.compactMap(\.tlsOptions)).count > 1 else { continue }
      if let error = listed.compactMap(\.tlsConflict).first { return error }
    }
    return nil
  }

  /// From version 3.7.18 on, the provider for nginx gives each host options with the host's name.
  /// Only a middleware then shows whether they ask for client certificates.
  private static func asksForCertificates(_ route: TraefikRoute, of ingress: Ingress) -> Bool {
    guard let options = route.tlsOptions, !options.isEmpty else { return false }
    // A route that Traefik cannot build keeps its options, and loses its middlewares.
    if route.service.hasPrefix(errorService), route.middlewares.isEmpty { return true }
    return !ingress.spec.rules.contains { $0.host == options }
      || route.middlewares.contains { $0.contains("-pass-certificate-to-upstream") }
  }

  /// The provider for nginx names the middlewares that it makes after their purposes.
  private static func lacksPassword(_ route: TraefikRoute) -> Bool {
    let purposes = ["-basic-auth@", "-digest-auth@", "-from-to-www-redirect@"]
    // Before version 3.7.6, the redirect to HTTPS is a route that leads to no application.
    return route.isEnabled && !route.service.hasPrefix(errorService)
      && route.service != "noop@internal"
      && !route.middlewares.contains { name in purposes.contains { name.contains($0) } }
  }

  /// Names the dropped routes that come from no Ingress.
  mutating func reportOthers(_ pass: inout ControllerPass) {
    // A keeper is dropped along with its original.
    var dropped = traefik.otherDropped.filter { !$0.name.contains("-muster-keep-") }.map {
      OtherRoute(
        name: $0.name, rule: $0.rule, words: Self.words(about: $0, errors(&pass)),
        isProtected: !$0.middlewares.isEmpty || $0.tlsOptions?.isEmpty == false,
        isOpen: $0.isEnabled)
    }
    dropped += unlistedRoutes(&pass)
    dropped = dropped.filter(\.isProtected) + dropped.filter { !$0.isProtected }
    for route in dropped.prefix(Self.otherLimit) {
      let name = escapedForDisplay(route.name, upTo: 200)
      let effect =
        route.isOpen ? "is served without its client certificates or TLS options" : "is not served"
      let fix =
        route.isOpen
        ? "give all routes of that host the same TLS options"
        : "correct the IngressRoute or HTTPRoute that has this rule, or what it names"
      pass.alerts.append(
        Alert(
          route.isProtected
            ? IngressRouteController.protectionCondition : IngressRouteController.condition,
          of: name,
          text: "the route \(escapedForDisplay(route.rule, upTo: 200)) (\(name)) \(effect). "
            + "Traefik says: \(escapedForDisplay(route.words, upTo: 500))",
          fix: fix))
    }
    guard dropped.count > Self.otherLimit else { return }
    pass.alerts.append(
      Alert(
        IngressRouteController.condition, of: "routes",
        text: "\(dropped.count - Self.otherLimit) more routes of IngressRoutes and HTTPRoutes are "
          + "not served as written", fix: "read its errors: \(Self.logCommand(pass))"))
  }

  /// Returns the routes of IngressRoutes that the provider has left out, as for a missing Service.
  private mutating func unlistedRoutes(_ pass: inout ControllerPass) -> [OtherRoute] {
    let listed = Set(traefik.latest?.filter { $0.ingress == nil }.map(\.rule) ?? [])
    var unlisted: [OtherRoute] = []
    for object in traefik.settledIngressRoutes where !object.metadata.isManaged {
      let spec = object.body["spec"]
      for route in spec["routes"].elements where !listed.contains(route["match"].text) {
        // Without an error, it may be for another Traefik.
        guard let words = errors(&pass).ingresses[object.fullName] else { continue }
        unlisted.append(
          OtherRoute(
            name: object.fullName, rule: route["match"].text, words: words,
            isProtected: !route["middlewares"].elements.isEmpty || spec["tls"]["options"] != .null))
      }
    }
    return unlisted
  }

  private mutating func errors(_ pass: inout ControllerPass) -> TraefikLog {
    let known = log ?? traefik.errors(&pass)
    log = known
    return known
  }

  /// Traefik's API says of a faulty middleware only that it does not exist.
  private static func words(about route: TraefikRoute, _ log: TraefikLog) -> String {
    let error = route.errors.first ?? "the route is disabled"
    let middleware = error.split(separator: "\"").dropFirst().first?.prefix { $0 != "@" }
    guard let cause = middleware.flatMap({ log.middlewares[String($0)] }) else { return error }
    return "\(error) (\(cause))"
  }

  private func cure(for words: String, edit: String, _ pass: ControllerPass) -> String {
    let words = words.lowercased()
    if words.hasPrefix("middleware") {
      if words.contains("@file") { return "name one that exists, such as https@file: \(edit)" }
      guard providers.hasMiddlewares else {
        return "\(pass.kubectl) apply -f \(IngressProviders.middlewareDefinitions)"
      }
      let cure =
        words.hasSuffix("does not exist")
        ? "create it, or name another as NAMESPACE-NAME@kubernetescrd"
        : "correct it, or create what it lacks"
      return "\(cure). See: \(pass.kubectl) get middlewares -A"
    }
    if words.contains("entrypoint") { return "name web or websecure: \(edit)" }
    if words.contains("regexp"), IngressProtection.lookarounds.contains(where: words.contains) {
      return "Traefik knows no lookahead, so give the exception a rule of its own: \(edit)"
    }
    return "correct what Traefik names, or: \(edit)"
  }

  private static func logCommand(_ pass: ControllerPass) -> String {
    "\(pass.kubectl) -n \(AddOnObjects.namespace) logs daemonset/\(IngressController.objectName)"
  }
}
