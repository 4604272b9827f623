import AddOnControllers
import ControllerKit
import KubernetesObjects
import Membership
import PlainText
import Projections

/// The routes that muster adds for the users' Ingresses.
protocol RouteAdditions: Sendable {
  /// Returns the rules of admission that these routes rely on.
  func validations(_ providers: IngressProviders) -> [JSONValue]
  /// Returns the routes, and tells the survey what they do to an Ingress.
  func routes(_ survey: inout IngressSurvey, _ pass: inout ControllerPass) -> [Ingress]
}

/// Keeps protected paths from falling open, and names each Ingress that is not served as written.
struct IngressRouteController: Controller {
  static let purpose = "routes"
  static let condition = ConditionID("ingress-route", kind: Alert.ingress)
  /// Traefik has dropped a protected route, or its protection.
  static let protectionCondition: ConditionID = "ingress-protection"

  let name = "ingress-routes"
  /// What takes the place of the standing denials while `ingress.ranks` is on.
  private let ranks: any RouteAdditions
  private var notices = IngressNotices(condition: condition, reason: "NotServedAsWritten")
  private var traefik = TraefikObservation()

  init(ranks: any RouteAdditions) { self.ranks = ranks }

  mutating func plan(_ pass: inout ControllerPass) {
    let setup = pass.cluster.setup
    let value = setup.expected(.ingress)
    guard setup.hasHadAddOns, let all = pass.list(Ingress.all), value != nil || !all.isEmpty,
      let providers = IngressProviders(isWanted: value == "on", &pass), providers.isCurrent
    else { return }
    let additions = providers.hasRanks ? ranks : StandingDenials()
    if value != nil {
      let objects = AddOnObjects(name: IngressController.objectName, isWanted: value == "on")
      IngressGuard.keepPolicy(
        objects.only(if: setup[\.ingressGuard]), providers,
        adding: additions.validations(providers),
        &pass)
    }
    traefik.update(all, providers, &pass)
    var survey = IngressSurvey(of: all, providers, traefik, pass)
    let routes = additions.routes(&survey, &pass)
    survey.examineAll(&pass)
    // A denial must not go because a list is not known.
    guard pass.isComplete else { return }
    let probes = value == "on" ? Self.probeRoutes(providers) : []
    let pending = OwnRoutes.write(routes, for: Self.purpose, among: all, &pass)
    // The first pods get ready only with the denials, unless Kubernetes refuses those.
    if !pending.contains(where: { $0[router: "middlewares"] == OwnRoutes.denyMiddleware }) {
      OwnRoutes.write(probes, for: Self.purpose, among: all, &pass)
    }
    OwnRoutes.delete(allBut: routes + probes, for: Self.purpose, among: all, &pass)
    notices.report(survey.problems, &pass)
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
