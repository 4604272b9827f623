import ControllerKit
import KubernetesObjects
import Membership
import PlainText

/// The routes of a cluster with `ingress.ranks=on`: copies that give Ingresses the order of
/// Kubernetes's specification, and denials in all classes.
///
/// Clusters from before release 0.7.0 rely on these answers, so this directory gets no new rules.
/// Only `ingressControllers` names one of its types.
struct RankedRoutes: RouteAdditions {
  /// No denial can stand in for a pattern that Traefik cannot compile.
  func validations(_ providers: IngressProviders) -> [JSONValue] {
    let protections = IngressProtection.ofNginx + IngressProtection.snippets
    let classes = IngressGuard.list(providers.nginxClasses)
    let isProtected = "variables.kind in \(classes) && \(IngressGuard.hasAny(of: protections))"
    let lookarounds = IngressGuard.list(IngressProtection.lookarounds)
    let hasLookaround =
      "object.spec.?rules.orValue([]).exists(rule, rule.?http.?paths.orValue([]).exists(path, "
      + "\(lookarounds).exists(text, path.?path.orValue('').contains(text))))"
    let isUnchanged = "oldObject != null && oldObject.spec == object.spec"
    let validation: JSONValue = [
      "expression": "!(\(isProtected) && \(hasLookaround)) || \(isUnchanged)",
      "message": .string(
        "Traefik drops a path with a lookahead or lookbehind, so another rule would get its "
          + "requests without this protection. Protect the whole prefix, and give the exception "
          + "an Ingress of its own"),
    ]
    return [validation]
  }

  func routes(_ survey: inout IngressSurvey, _ pass: inout ControllerPass) -> [Ingress] {
    var ranked = RankSurvey(beside: survey, pass)
    let paths = survey.ingresses.flatMap { ranked.examine($0, &pass) }
    guard pass.isComplete else { return [] }
    let ranking = RouteRanking(paths)
    ranked.note(ranking.outrankedPaths, &pass)
    survey.problems += ranked.problems
    survey.explained = ranked.explained
    return ranking.copies + ranking.denials
  }
}
