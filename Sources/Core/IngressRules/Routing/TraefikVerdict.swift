import AddOnControllers
import ControllerKit
import KubernetesObjects
import Membership
import PlainText
import Projections
import TraefikReports

/// Turns Traefik's words about a missing or faulty route into a problem with a cure.
struct TraefikVerdict {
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
    of paths: [IngressPath], among routes: [TraefikRoute], cure: String?,
    _ pass: inout ControllerPass
  ) -> IngressProblem? {
    guard let ingress = paths.first?.ingress else { return nil }
    let working = routes.filter { !$0.service.hasPrefix(Self.errorService) }
    let missing = paths.first { path in !working.contains(where: path.isMentioned(by:)) }
    let faulty = routes.first { !$0.isEnabled } ?? routes.first { !$0.errors.isEmpty }
    guard missing != nil || faulty != nil else { return nil }
    let log = errors(&pass)
    let words = faulty.map { Self.words(about: $0, log) } ?? log.ingresses[ingress.fullName]
    guard let words else {
      // muster may fail to recognise a rule, so a silent log leaves the other paths in peace.
      guard working.isEmpty, traefik.isLongSettled(ingress) else { return nil }
      return IngressProblem(
        of: ingress, "is not served: Traefik has no route for it",
        fix: cure ?? "read its errors: \(Self.logCommand(pass))")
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
      fix: cure ?? self.cure(for: words, edit: edit, pass))
  }

  /// Names the dropped routes that come from no Ingress.
  mutating func reportOthers(_ pass: inout ControllerPass) {
    for route in traefik.otherDropped.prefix(Self.otherLimit) {
      let words = Self.words(about: route, errors(&pass))
      let name = escapedForDisplay(route.name, upTo: 200)
      pass.alerts.append(
        Alert(
          ConditionID(IngressRouteController.condition, kind: Alert.ingress), of: name,
          text: "the route \(escapedForDisplay(route.rule, upTo: 200)) (\(name)) is not served. "
            + "Traefik says: \(escapedForDisplay(words, upTo: 500))",
          fix: "correct the IngressRoute or HTTPRoute that has this rule, or what it names"))
    }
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
