import KubernetesObjects
import Membership

/// Sees to it that each Ingress is served as Kubernetes specifies, or is named.
struct IngressRouteController: Controller {
  static let purpose = "routes"
  /// It says what muster has done. No request has shown what Traefik answers.
  private static let denialText = "gets a rule that denies its requests"

  let name = "ingress-routes"
  private var notices = IngressNotices(condition: "ingress-route", reason: "NotServedAsWritten")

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
    var problems: [IngressProblem] = []
    let protection = ProtectionCheck(all, providers)
    let users = all.filter { !$0.isOwnRoute }
    let nginx = NginxRules(users.filter { providers.provider(of: $0) == .nginx }, setup)
    let paths = users.flatMap {
      examine(IngressCheck(ingress: $0, providers: providers), nginx, protection, &problems, &pass)
    }
    // A denial must not go because a list is not known.
    guard pass.isComplete else { return }
    let ranking = RouteRanking(paths)
    problems += ranking.losers.map { Self.problem(of: $0, pass) }
    var routes = ranking.copies + ranking.denials
    if value == "on" {
      // The first pods get ready only with the denials.
      let isSafe = ranking.denials.allSatisfy { all[$0.fullName] != nil }
      routes += Self.probeRoutes(providers).filter { isSafe || all[$0.fullName] != nil }
    }
    OwnRoutes.keep(routes, for: Self.purpose, among: all, &pass)
    notices.report(problems, &pass)
  }

  /// Notes what is wrong with an Ingress, and returns the paths that Traefik takes from it.
  private func examine(
    _ check: IngressCheck, _ nginx: NginxRules, _ protection: ProtectionCheck,
    _ problems: inout [IngressProblem], _ pass: inout ControllerPass
  ) -> [IngressPath] {
    let ingress = check.ingress
    guard let provider = check.providers.provider(of: ingress) else {
      if let problem = check.lackOfController(pass) { problems.append(problem) }
      return []
    }
    // Traefik takes only its own name from the old annotation.
    let lacksClass =
      provider == .standard && ingress.spec.ingressClassName == nil
      && !["", "traefik"].contains(ingress.className)
    // An older cluster goes on serving what it has served.
    let mayDeny = pass.cluster.setup[\.ingressGuard] || provider == .nginx || lacksClass
    let isProtected = !IngressGuard.protection(of: ingress).isEmpty
    var treatment: IngressPath.Treatment = mayDeny && isProtected ? .guarded : .none
    if let gap = protection.gap(in: ingress, provider, &pass) {
      if mayDeny { treatment = .denied }
      let effect = mayDeny ? Self.denialText : "is open to anybody"
      problems.append(IngressProblem(of: ingress, "\(effect): \(gap.reason)", fix: gap.fix))
    } else if provider == .nginx, let omission = nginx.omission(of: ingress) {
      problems.append(check.problem(with: omission, pass))
    } else if lacksClass {
      pass.update(ingress, to: "give the Ingress \(ingress.fullName) its class") {
        $0.spec.ingressClassName = ingress.className
      }
    } else if let problem = check.lackOfRoute(provider, &pass) {
      problems.append(problem)
    }
    // A canary shares the routes of another Ingress.
    if provider == .nginx, ingress.isOn(nginx: "canary"), treatment != .denied { return [] }
    var rules = ingress.spec.rules
    if let backend = ingress.spec.defaultBackend {
      let hosts = rules.isEmpty ? [""] : provider == .nginx ? rules.map(\.host) : []
      let path = Ingress.Path("", type: IngressPath.freeType, to: backend)
      rules += hosts.map { Ingress.Rule(host: $0, paths: [path]) }
    }
    var seen: Set<[String]> = []
    return rules.flatMap { rule in
      rule.paths.filter {
        $0.backend.service != nil && seen.insert([rule.host, $0.path, $0.pathType]).inserted
      }
      .map { IngressPath($0, on: rule.host, of: ingress, provider, treatment, nginx: nginx) }
    }
  }

  private static func problem(of loser: RouteRanking.Loser, _ pass: ControllerPass)
    -> IngressProblem
  {
    let place = loser.path.host + loser.path.path.path
    let rule = loser.winner.host + loser.winner.path.path
    let text =
      switch loser.effect {
      case .losesRequests: "loses requests for \(place) to the rule \(rule)"
      case .isDenied:
        "\(denialText) for \(place): they would go to the rule \(rule), which lacks its protection"
      case .lacksDenial:
        "can fall open: if Traefik drops \(place), the rule \(rule) may get its requests"
      }
    let cure =
      if loser.winner.host != loser.path.host {
        "give that rule a full host"
      } else if loser.path.shape.matcher == .exact {
        "give this path the type Prefix: \(pass.command("edit", loser.path.ingress))"
      } else {
        "give both Ingresses the same class, and different paths"
      }
    return IngressProblem(of: loser.path.ingress, text, fix: cure)
  }

  /// A provider that serves one of these has read all Ingresses.
  private static func probeRoutes(_ providers: IngressProviders) -> [Ingress] {
    var standard = OwnRoutes.route(
      "muster-ready", for: purpose, hosts: [""],
      .init(OwnRoutes.readyPath, type: "Exact", to: OwnRoutes.noBackend),
      priority: OwnRoutes.highPriority)
    standard[router: "entrypoints"] = "ping"
    standard[router: "middlewares"] = "ready@file"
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
