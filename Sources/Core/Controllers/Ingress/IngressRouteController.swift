import KubernetesObjects
import Membership

/// Sees to it that each Ingress is served as Kubernetes specifies, or is named.
struct IngressRouteController: Controller {
  static let purpose = "routes"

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
    let paths = all.filter { !$0.isOwnRoute }.flatMap {
      examine($0, providers, protection, &problems, &pass)
    }
    // A denial must not go because a list is not known.
    guard pass.isComplete else { return }
    let ranking = RouteRanking(paths)
    problems += ranking.losers.map { Self.problem(of: $0.path, losingTo: $0.winner, pass) }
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
    _ ingress: Ingress, _ providers: IngressProviders, _ protection: ProtectionCheck,
    _ problems: inout [IngressProblem],
    _ pass: inout ControllerPass
  ) -> [IngressPath] {
    let check = IngressCheck(ingress: ingress, providers: providers)
    guard let provider = providers.provider(of: ingress) else {
      if let problem = check.lackOfController(pass) { problems.append(problem) }
      return []
    }
    // Traefik takes only its own name from the old annotation.
    let lacksClass =
      provider == .standard && ingress.spec.ingressClassName == nil
      && !["", "traefik"].contains(ingress.className)
    var isDenied = false
    if let gap = protection.gap(in: ingress, provider, &pass) {
      // An older cluster goes on serving what it has served.
      isDenied = pass.cluster.setup[\.ingressGuard] || provider == .nginx || lacksClass
      let otherwise = gap.dropsRoute ? "is not served" : "is open to anybody"
      let effect = isDenied ? "answers with 403" : otherwise
      problems.append(IngressProblem(of: ingress, "\(effect): \(gap.reason)", fix: gap.fix))
    } else if lacksClass {
      pass.update(ingress, to: "give the Ingress \(ingress.fullName) its class") {
        $0.spec.ingressClassName = ingress.className
      }
    } else if let problem = check.lackOfRoute(provider, &pass) {
      problems.append(problem)
    }
    var rules = ingress.spec.rules
    if isDenied, let backend = ingress.spec.defaultBackend {
      let hosts = rules.isEmpty ? [""] : provider == .nginx ? rules.map(\.host) : []
      rules += hosts.map { Ingress.Rule(host: $0, paths: [.init("", to: backend)]) }
    }
    var seen: Set<[String]> = []
    return rules.flatMap { rule in
      rule.paths.filter {
        $0.backend.service != nil && seen.insert([rule.host, $0.path, $0.pathType]).inserted
      }
      .map { IngressPath($0, on: rule.host, of: ingress, provider, isDenied: isDenied) }
    }
  }

  private static func problem(
    of path: IngressPath, losingTo winner: IngressPath, _ pass: ControllerPass
  ) -> IngressProblem {
    IngressProblem(
      of: path.ingress,
      "loses requests for \(path.host)\(path.path.path) to the rule "
        + "\(winner.host)\(winner.path.path)",
      fix:
        "give that rule a host, or this path the type Prefix: \(pass.command("edit", path.ingress))"
    )
  }

  /// A provider that serves one of these has read all Ingresses.
  private static func probeRoutes(_ providers: IngressProviders) -> [Ingress] {
    var standard = OwnRoutes.route(
      "muster-ready", for: purpose, hosts: [""],
      .init(OwnRoutes.readyPath, type: "Exact", to: OwnRoutes.noBackend),
      priority: OwnRoutes.highPriority)
    standard[router: "entrypoints"] = "ping"
    standard[router: "middlewares"] = "ready@file"
    var nginx = Ingress.managed("muster-ready-nginx", in: AddOnObjects.namespace, for: purpose)
    nginx.spec.ingressClassName = IngressProviders.nginxClass
    nginx.spec.rules = [
      .init(host: OwnRoutes.readyHost, paths: [.init("/", to: OwnRoutes.noBackend)])
    ]
    // The kubelet takes a redirect to another host for a success.
    nginx.metadata.annotations[Ingress.nginxPrefix + "permanent-redirect"] = "http://ready.invalid/"
    return providers.hasNginx ? [standard, nginx] : [standard]
  }
}
