import AddOnControllers
import ControllerKit
import KubernetesObjects
import Membership

/// Sees to it that each Ingress is served as Kubernetes specifies, or is named.
struct IngressRouteController: Controller {
  static let purpose = "routes"
  static let condition = "ingress-route"

  let name = "ingress-routes"
  private var notices = IngressNotices(condition: condition, reason: "NotServedAsWritten")
  private var traefik = TraefikObservation()

  mutating func plan(_ pass: inout ControllerPass) {
    let setup = pass.cluster.setup
    let value = setup.expected(.ingress)
    guard setup.hasHadAddOns, let all = pass.list(Ingress.all), value != nil || !all.isEmpty,
      let providers = IngressProviders(isWanted: value == "on", &pass), providers.isCurrent
    else { return }
    if value != nil {
      let objects = AddOnObjects(name: IngressController.objectName, isWanted: value == "on")
      IngressGuard.keepPolicy(objects.only(if: setup[\.ingressGuard]), providers, &pass)
    }
    traefik.update(all, providers, &pass)
    var survey = IngressSurvey(of: all, providers, traefik, pass)
    let paths = all.filter { !$0.isOwnRoute }.flatMap { survey.examine($0, &pass) }
    // A denial must not go because a list is not known.
    guard pass.isComplete else { return }
    let ranking = RouteRanking(paths)
    for outranked in ranking.outrankedPaths { survey.note(outranked, &pass) }
    let denials = ranking.denials
    var routes = ranking.copies + denials
    if value == "on" {
      // The first pods get ready only with the denials.
      let isSafe = denials.allSatisfy { all[$0.fullName] != nil }
      routes += Self.probeRoutes(providers).filter { isSafe || all[$0.fullName] != nil }
    }
    OwnRoutes.keep(routes, for: Self.purpose, among: all, &pass)
    notices.report(survey.problems, &pass)
    survey.verdict.reportOthers(&pass)
    traefik.keep(survey.verdict.log)
  }

  /// A provider that serves one of these has read all Ingresses.
  private static func probeRoutes(_ providers: IngressProviders) -> [Ingress] {
    var standard = OwnRoutes.route(
      "muster-ready", for: purpose, hosts: [""],
      .init(OwnRoutes.readyPath, type: "Exact", to: OwnRoutes.noBackend),
      priority: OwnRoutes.highPriority)
    standard[router: "entrypoints"] = "ping"
    standard[router: "middlewares"] = "ready@file"
    if providers.hasAPI { standard[router: "observability.accesslogs"] = "false" }
    guard providers.hasNginx, providers.hasFifthRelease else { return [standard] }
    var nginx = Ingress.managed("muster-ready-nginx", in: AddOnObjects.namespace, for: purpose)
    nginx.spec.ingressClassName = IngressProviders.nginxClass
    nginx.spec.rules = [
      .init(host: OwnRoutes.readyHost, paths: [.init("/", to: OwnRoutes.noBackend)])
    ]
    // The kubelet takes a redirect to another host for a success.
    nginx.metadata.annotations[Ingress.nginxPrefix + "permanent-redirect"] = "http://ready.invalid/"
    return [standard, nginx]
  }
}
