import Basics
import Membership
import Projections

/// Keeps the routes that muster adds, and names each Ingress that is not served as written.
struct IngressRouteController: Controller {
  static let purpose = "routes"
  static let condition = ConditionID("ingress-route", kind: Alert.ingress)
  /// Traefik has dropped a protected route, or its protection.
  static let protectionCondition: ConditionID = "ingress-protection"

  let name = "ingress-routes"
  private var notices = IngressNotices(condition: condition, reason: "NotServedAsWritten")
  private var traefik = TraefikObservation()

  mutating func plan(_ pass: inout ControllerPass) {
    let setup = pass.cluster.setup
    let isOn = setup.expected(.ingress)
    guard setup.hasHadAddOns, let all = pass.list(Ingress.all), isOn != nil || !all.isEmpty,
      let providers = IngressProviders(isWanted: isOn == true, &pass)
    else { return }
    providers.markOtherClasses(among: all, &pass)
    traefik.update(all, providers, &pass)
    let ingressRoutes = Self.ingressRoutes(providers, isOff: isOn == false, &pass)
    var survey = IngressSurvey(of: all, beside: ingressRoutes, providers, traefik, pass)
    if let isOn {
      let objects = AddOnObjects(name: IngressController.objectName, isWanted: isOn)
        .only(if: setup[\.ingressGuard])
      IngressGuard.keepPolicy(objects, providers, survey.tlsHosts, &pass)
      TeamHosts.keepPolicy(objects, survey, &pass)
    }
    survey.examineAll(&pass)
    let added = AddedRoutes(survey, &pass)
    let map = providers.isOn ? HostRedirects.configMap(&pass) : nil
    // A denial must not go because a list is not known.
    guard pass.isComplete else { return }
    let redirects = HostRedirects(survey)
    let routes =
      added.ingresses + redirects.ingresses + ChallengeRoute.ingressesWithTLSOptions(survey)
    let isWritten = keep(routes, added.ingressRoutes, beside: ingressRoutes, survey, &pass)
    if let map {
      let hasFile = redirects.keepFile(in: map, &pass)
      InheritedRedirects(survey, map).handOver(isSettled: isWritten && hasFile, &pass)
    }
    notices.report(survey.problems + added.problems, &pass)
    traefik.keep(survey.verdict.log)
  }

  /// Once the ingress is off, muster's own IngressRoutes are still to be deleted.
  private static func ingressRoutes(
    _ providers: IngressProviders, isOff: Bool, _ pass: inout ControllerPass
  ) -> [Manifest<Kinds.IngressRoute>] {
    let exist =
      isOff
      ? pass.list(CustomResourceDefinition.all)?["ingressroutes.traefik.io"] != nil
      : providers.hasMiddlewares
    return exist ? pass.list(Manifest<Kinds.IngressRoute>.all).map(Array.init) ?? [] : []
  }

  /// Writes the wanted routes, and then deletes the others. Returns whether all wanted ones exist.
  private func keep(
    _ routes: [Ingress], _ keepers: [Manifest<Kinds.IngressRoute>],
    beside ingressRoutes: [Manifest<Kinds.IngressRoute>], _ survey: IngressSurvey,
    _ pass: inout ControllerPass
  ) -> Bool {
    let all = survey.all
    let probes = survey.providers.isOn ? [Self.probeRoute] : []
    // No copy may pass an IngressRoute before that has its keeper.
    guard OwnRoutes.write(keepers, among: ingressRoutes, &pass) else { return false }
    let pending = OwnRoutes.write(routes, for: Self.purpose, among: all, &pass)
    guard pending.isEmpty else { return false }
    // The first pods get ready only with these routes, unless Kubernetes refuses them.
    OwnRoutes.write(probes, for: Self.purpose, among: all, &pass)
    OwnRoutes.delete(allBut: routes + probes, for: Self.purpose, among: all, &pass)
    OwnRoutes.delete(allBut: keepers, for: Self.purpose, among: ingressRoutes, &pass)
    return routes.allSatisfy { all[$0.fullName] != nil }
  }

  /// The standard provider serves this once it has read all Ingresses.
  private static var probeRoute: Ingress {
    var probe = OwnRoutes.route(
      "muster-ready", for: purpose, hosts: [""],
      .init(OwnRoutes.readyPath, type: "Exact", to: OwnRoutes.noBackend),
      priority: OwnRoutes.highPriority)
    probe[router: "entrypoints"] = "ping"
    probe[router: "middlewares"] = "ready@file"
    probe[router: "observability.accesslogs"] = "false"
    return probe
  }
}
