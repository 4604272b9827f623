import AddOnControllers
import ControllerKit
import KubernetesObjects
import Membership
import PlainText

/// Puts a denial just below each protected path of the standard provider.
///
/// Traefik drops a route after any error, and the next rule then gets its requests. A denial has
/// the rule of its path, so it gets only the requests that the path's own route has lost. It
/// depends on no other Ingress, and on nothing that Traefik says.
struct StandingDenials: RouteAdditions {
  func validations(_ providers: IngressProviders) -> [JSONValue] { [] }

  func routes(_ survey: inout IngressSurvey, _ pass: inout ControllerPass) -> [Ingress] {
    guard pass.cluster.setup[\.ingressGuard] else { return [] }
    let protected = survey.ingresses.filter {
      survey.providers.provider(of: $0) == .standard
        && IngressProtection.protects($0, with: .standard)
    }
    guard !protected.isEmpty else { return [] }
    let entryPoints = TraefikPod.entryPoints(&pass)
    // A default backend has the lowest priority, so no rule can get its requests.
    return protected.filter { !$0.spec.rules.isEmpty }.flatMap { ingress in
      ingress.hostPaths(for: .standard).map { Self.denial(of: $0, in: ingress, entryPoints) }
    }
  }

  /// - Parameter known: the entry points that Traefik has.
  static func denial(of place: HostPath, in ingress: Ingress, _ known: Set<String>) -> Ingress {
    let path = Ingress.Path(place.path.path, type: place.path.pathType, to: OwnRoutes.noBackend)
    let identity = "\(ingress.fullName) \(place.host) \(path.pathType) \(path.path)"
    let below = (ingress.ownPriority ?? ruleLength(of: place, in: ingress)) - 1
    // Traefik takes 0 for no priority.
    var denial = OwnRoutes.route(
      "muster-guard-\(JSONValue.string(identity).fingerprint)", for: IngressRouteController.purpose,
      hosts: [place.host], path, priority: below == 0 ? -1 : below)
    denial.metadata.annotations["muster/guards"] = ingress.fullName
    denial[router: "middlewares"] = OwnRoutes.denyMiddleware
    // Other TLS options than the route's would cost the host its client certificates.
    for option in ["pathmatcher", "rulesyntax", "entrypoints", "tls", "tls.options"] {
      denial[router: option] = ingress[router: option]
    }
    let asksForTLS = ingress.metadata.annotations.keys.contains {
      $0.hasPrefix(Ingress.traefikPrefix + "router.tls.")
    }
    if asksForTLS, ingress[router: "tls"] == nil { denial[router: "tls"] = "true" }
    // A name like `https` can be meant for either of the usual entry points.
    if !known.isSuperset(of: ingress.entryPoints) {
      denial[router: "entrypoints"] = known.intersection(ingress.entryPoints)
        .union(Ingress.usualEntryPoints).sorted().joined(separator: ",")
    }
    return denial
  }

  /// Returns the length of Traefik's rule for a path, which is the route's priority. An operator's
  /// flags can only make that rule longer.
  private static func ruleLength(of place: HostPath, in ingress: Ingress) -> Int {
    let matcher =
      switch place.path.pathType {
      case "Exact": "Path"
      case Ingress.freeType: ingress[router: "pathmatcher"] ?? "PathPrefix"
      default: "PathPrefix"
      }
    let conditions = [("Host", place.host), (matcher, place.path.path)].filter { !$1.isEmpty }
    return conditions.map { name, argument in
      let escaped = argument.replacing(#"\"#, with: #"\\"#).replacing(#"""#, with: #"\""#)
      return "\(name)(\"\(escaped)\")"
    }.joined(separator: " && ").utf8.count
  }
}
