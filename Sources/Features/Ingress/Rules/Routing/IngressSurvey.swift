import Basics
import Membership
import Projections

/// One look at the users' Ingresses, which finds what is wrong with each.
struct IngressSurvey {
  let all: ObjectList<Ingress>
  /// Those that are neither muster's own nor among `solvers`.
  let ingresses: [Ingress]
  /// cert-manager's Ingresses for the standard provider.
  let solvers: [Ingress]
  let providers: IngressProviders
  let traefik: TraefikObservation
  let flags: TraefikFlags
  let ingressRouteRules: [IngressRouteRule]
  let tlsHosts: TLSHosts
  private(set) var problems: [IngressProblem] = []
  /// The protections that have no effect, by the full names of their Ingresses.
  private(set) var gaps: [String: ProtectionGap] = [:]
  private(set) var verdict: TraefikVerdict

  private let proxies: TrustedProxies

  init(
    of all: ObjectList<Ingress>, beside ingressRoutes: [Manifest<Kinds.IngressRoute>],
    _ providers: IngressProviders, _ traefik: TraefikObservation, _ pass: ControllerPass
  ) {
    self.all = all
    self.providers = providers
    self.traefik = traefik
    let isSolver = { (each: Ingress) in each.isSolver && providers.provider(of: each) == .standard }
    ingresses = all.filter { !$0.isOwnRoute && !isSolver($0) }
    solvers = all.filter(isSolver)
    flags = TraefikFlags(in: pass.cluster.setup)
    ingressRouteRules = IngressRouteRule.all(in: ingressRoutes, flags)
    tlsHosts = TLSHosts(ingresses, ingressRouteRules, providers)
    verdict = TraefikVerdict(of: traefik, providers)
    proxies = TrustedProxies(flags)
  }

  /// The routes that Traefik lists, without those of muster's Ingresses and of deleted ones.
  var listedRoutesOfUsers: [TraefikRoute] {
    (traefik.latest ?? []).filter { $0.ingress.map { all[$0]?.isOwnRoute == false } ?? true }
  }

  /// Notes the worst problem of each Ingress, and raises the alerts about other objects.
  mutating func examineAll(_ pass: inout ControllerPass) {
    for ingress in ingresses {
      if let problem = problem(of: ingress, &pass) { problems.append(problem) }
    }
    verdict.reportOthers(&pass)
    proxies.reportMiddlewares(providers, &pass)
    reportSilence(&pass)
  }

  /// Without Traefik's word, muster does not know whether the protected routes are there.
  private func reportSilence(_ pass: inout ControllerPass) {
    guard let failure = traefik.failure else { return }
    let hasProtections = ingresses.contains { ingress in
      providers.provider(of: ingress).map { IngressProtection.protects(ingress, with: $0) } == true
    }
    pass.alerts.append(
      Alert(
        hasProtections
          ? IngressRouteController.protectionCondition : IngressRouteController.condition,
        text: "muster cannot ask Traefik which Ingresses it serves: "
          + escapedForDisplay(failure.reason, upTo: 200), fix: failure.fix))
  }

  private mutating func problem(of ingress: Ingress, _ pass: inout ControllerPass)
    -> IngressProblem?
  {
    let check = IngressCheck(ingress: ingress, providers: providers, flags: flags)
    guard let provider = providers.provider(of: ingress) else {
      return check.lackOfController(pass)
    }
    let fault =
      check.lackOfClass(provider, pass) ?? check.lackOfBackend(provider, &pass)
      ?? lackOfRoute(check, provider, &pass)
    let gap =
      ProtectionGap(in: ingress, provider, kubectl: pass.kubectl)
      ?? verdict.lostProtection(of: ingress, provider, among: all, &pass)
    gaps[ingress.fullName] = gap
    if var fault, fault.isDropped, IngressProtection.protects(ingress, with: provider) {
      fault.failsHealth = true
      return fault
    }
    if let gap {
      let isClosed =
        pass.cluster.setup[\.ingressGuard] && (provider == .standard || ingress.hasOwnNginxRoutes)
      let effect = isClosed ? "gets a denial, since it would be open" : "is open"
      var problem = IngressProblem(of: ingress, "\(effect) to anybody: \(gap.reason)", fix: gap.fix)
      problem.failsHealth = true
      return problem
    }
    return fault ?? (provider == .nginx ? proxies.problem(of: ingress) : nil)
      ?? check.ignoredFields(of: provider, pass)
  }

  /// Traefik's word counts. Until it has been asked, two well-known omissions are named without it.
  private mutating func lackOfRoute(
    _ check: IngressCheck, _ provider: IngressProvider, _ pass: inout ControllerPass
  ) -> IngressProblem? {
    let ingress = check.ingress
    let omission = provider == .nginx ? NginxOmission(of: ingress, flags) : nil
    let expected = omission.map { check.problem(with: $0, pass) }
    guard provider == .standard || ingress.hasOwnNginxRoutes,
      let routes = traefik.settledRoutes(of: ingress)
    else { return expected }
    return verdict.problem(of: ingress, provider, among: routes, cure: expected?.fix, &pass)
  }
}
