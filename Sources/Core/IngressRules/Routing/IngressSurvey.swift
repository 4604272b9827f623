import ControllerKit
import KubernetesObjects
import Membership
import PlainText

/// One look at the users' Ingresses: their paths, and what is wrong with them.
struct IngressSurvey {
  private(set) var problems: [IngressProblem] = []
  var verdict: TraefikVerdict

  private let providers: IngressProviders
  private let traefik: TraefikObservation
  private let protection: ProtectionCheck
  private let nginx: NginxRules
  private var trial: DenialTrial

  init(
    of all: ObjectList<Ingress>, _ providers: IngressProviders, _ traefik: TraefikObservation,
    _ pass: ControllerPass
  ) {
    self.providers = providers
    self.traefik = traefik
    verdict = TraefikVerdict(of: traefik, providers)
    protection = ProtectionCheck(all, providers, traefik)
    let flags = TraefikPod.chosenFlags(in: pass.cluster.setup)
    nginx = NginxRules(
      all.filter { !$0.isOwnRoute && providers.provider(of: $0) == .nginx },
      flags: flags.compactMapValues { TypedValue.truth($0.value) })
    trial = DenialTrial(every: traefik.interval(at: pass.now))
  }

  /// Notes what is wrong with an Ingress, and returns the paths that Traefik takes from it.
  mutating func examine(_ ingress: Ingress, _ pass: inout ControllerPass) -> [IngressPath] {
    let check = IngressCheck(ingress: ingress, providers: providers)
    guard let provider = providers.provider(of: ingress) else {
      if let problem = check.lackOfController(pass) { problems.append(problem) }
      return []
    }
    // Traefik takes only its own name from the old annotation.
    let lacksClass =
      provider == .standard && ingress.spec.ingressClassName == nil
      && !["", "traefik"].contains(ingress.className)
    // An older cluster goes on serving what it has served.
    let mayDeny = pass.cluster.setup[\.ingressGuard] || provider == .nginx || lacksClass
    let isGuarded = mayDeny && !IngressProtection.annotations(of: ingress).isEmpty
    let gap = protection.gap(in: ingress, provider, &pass)
    let treatment: IngressPath.Treatment =
      gap != nil && mayDeny ? .denied : isGuarded ? .guarded : .none
    let backendGap = protection.gapOfDefaultBackend(in: ingress, provider, pass)
    var routed = ingress
    if gap?.lacksOptions == true, mayDeny { routed[router: "tls.options"] = nil }
    let paths = paths(of: routed, provider) {
      backendGap != nil && $0.path.isEmpty ? .denied : treatment
    }
    if let found = gap ?? backendGap {
      let denied = paths.filter { $0.treatment == .denied }
      let effect = mayDeny ? trial.effect(on: denied, &pass) : "is open to anybody"
      let place = gap == nil ? " for paths without a rule" : ""
      problems.append(
        IngressProblem(of: ingress, "\(effect)\(place): \(found.reason)", fix: found.fix))
    } else if lacksClass {
      pass.update(ingress, to: "give the Ingress \(ingress.fullName) its class") {
        $0.spec.ingressClassName = ingress.className
      }
    } else if let problem = check.lackOfBackend(provider, &pass)
      ?? lackOfRoute(for: paths, check, provider, &pass) ?? check.ignoredField(of: provider, pass)
    {
      problems.append(problem)
    }
    return paths
  }

  /// Notes a path that does not get all of its requests.
  mutating func note(_ outranked: RouteRanking.OutrankedPath, _ pass: inout ControllerPass) {
    let place = outranked.path.host + outranked.path.path.path
    let rule = outranked.winner.host + outranked.winner.path.path
    let text =
      switch outranked.effect {
      case .losesRequests: "loses requests for \(place) to the rule \(rule)"
      case .isDenied:
        "\(trial.effect(on: [outranked.path], &pass)): the requests for \(place) would go to the "
          + "rule \(rule), which lacks its protection"
      case .lacksDenial:
        "can fall open: if Traefik drops \(place), the rule \(rule) may get its requests"
      case .isOutranked:
        "is not protected at \(place): by its priority, the rule \(rule) gets those requests"
      }
    let cure =
      if outranked.effect == .isOutranked {
        "remove router.priority from both Ingresses, or give this one the higher"
      } else if outranked.winner.hosts.count > 1 {
        "replace the server-alias by rules: \(pass.command("edit", outranked.winner.ingress))"
      } else if outranked.winner.host != outranked.path.host {
        "give that rule a full host"
      } else if outranked.path.shape.matcher == .exact {
        "give this path the type Prefix: \(pass.command("edit", outranked.path.ingress))"
      } else {
        "give both Ingresses the same class, and different paths"
      }
    problems.append(IngressProblem(of: outranked.path.ingress, text, fix: cure))
  }

  /// Traefik's word counts. Until it has been asked, two well-known omissions are named without it.
  private mutating func lackOfRoute(
    for paths: [IngressPath], _ check: IngressCheck, _ provider: IngressProvider,
    _ pass: inout ControllerPass
  ) -> IngressProblem? {
    let omission = provider == .nginx ? nginx.omission(of: check.ingress) : nil
    let expected = omission.map { check.problem(with: $0, pass) }
    guard let routes = traefik.settledRoutes(of: check.ingress) else { return expected }
    // That makes a TCP route.
    if provider == .nginx, check.ingress.isOn(nginx: "ssl-passthrough") { return expected }
    return verdict.problem(of: paths, among: routes, cure: expected?.fix, &pass)
  }

  private func paths(
    of ingress: Ingress, _ provider: IngressProvider,
    treatment: (Ingress.Path) -> IngressPath.Treatment
  ) -> [IngressPath] {
    // A canary shares the routes of another Ingress.
    let isCanary = provider == .nginx && ingress.isOn(nginx: "canary")
    var rules = ingress.spec.rules
    if let backend = ingress.spec.defaultBackend {
      let hosts = rules.isEmpty ? [""] : provider == .nginx ? rules.map(\.host) : []
      let path = Ingress.Path("", type: IngressPath.freeType, to: backend)
      rules += hosts.map { Ingress.Rule(host: $0, paths: [path]) }
    }
    let routes = traefik.routes[ingress.fullName] ?? []
    var seen: Set<[String]> = []
    return rules.flatMap { rule in
      rule.paths.filter {
        $0.backend.service != nil && (!isCanary || treatment($0) == .denied)
          && seen.insert([rule.host, $0.path, $0.pathType]).inserted
      }
      .map {
        IngressPath($0, on: rule.host, of: ingress, provider, treatment($0), nginx: nginx)
          .withPriority(among: routes)
      }
    }
  }
}
