import ControllerKit
import KubernetesObjects
import Membership
import PlainText

/// Finds the paths that are ranked, and says what denials and ranks do to their Ingresses.
struct RankSurvey {
  private(set) var problems: [IngressProblem] = []
  /// The full names of the Ingresses whose other problems do not matter.
  private(set) var explained: Set<String> = []

  private let survey: IngressSurvey
  private let protection: ProtectionCheck
  private let nginx: NginxRules
  private var trial: DenialTrial

  init(beside survey: IngressSurvey, _ pass: ControllerPass) {
    self.survey = survey
    protection = ProtectionCheck(survey.all, survey.providers, survey.traefik, survey.flags)
    nginx = NginxRules(
      survey.ingresses.filter { survey.providers.provider(of: $0) == .nginx }, flags: survey.flags)
    trial = DenialTrial(every: survey.traefik.interval(at: pass.now))
  }

  /// Notes whether an Ingress is denied, and returns the paths that Traefik takes from it.
  mutating func examine(_ ingress: Ingress, _ pass: inout ControllerPass) -> [IngressPath] {
    guard let provider = survey.providers.provider(of: ingress) else { return [] }
    let lacksClass = provider == .standard && ingress.hasUnreadClass
    // An older cluster goes on serving what it has served.
    let mayDeny = pass.cluster.setup[\.ingressGuard] || provider == .nginx || lacksClass
    let isGuarded = mayDeny && !IngressProtection.annotations(of: ingress).isEmpty
    let gap = protection.gap(in: ingress, provider, &pass)
    let treatment: IngressPath.Treatment =
      gap != nil && mayDeny ? .denied : isGuarded ? .guarded : .none
    let backendGap = protection.gapOfDefaultBackend(in: ingress, provider, pass)
    var routed = ingress
    if gap != nil, mayDeny, protection.errorAboutOptions(of: ingress) != nil {
      routed[router: "tls.options"] = nil
    }
    let paths = paths(of: routed, provider) {
      backendGap != nil && $0.path.isEmpty ? .denied : treatment
    }
    if let found = gap ?? backendGap {
      let denied = paths.filter { $0.treatment == .denied }
      let effect = mayDeny ? trial.effect(on: denied, &pass) : "is open to anybody"
      let place = gap == nil ? " for paths without a rule" : ""
      problems.append(
        IngressProblem(of: ingress, "\(effect)\(place): \(found.reason)", fix: found.fix))
      explained.insert(ingress.fullName)
    } else if lacksClass {
      pass.update(ingress, to: "give the Ingress \(ingress.fullName) its class") {
        $0.spec.ingressClassName = ingress.className
      }
      explained.insert(ingress.fullName)
    }
    return paths
  }

  /// Notes the paths that do not get all of their requests. If several Ingresses lose to the same
  /// one, their owners get Events, and `status` names only that cause.
  mutating func note(_ outranked: [RouteRanking.OutrankedPath], _ pass: inout ControllerPass) {
    let byWinner = Dictionary(grouping: outranked, by: \.winner.ingress.fullName)
    for (_, group) in byWinner.sorted(by: { $0.key < $1.key }) {
      let losers = Set(group.map(\.path.ingress.fullName)).sorted()
      let own = group.map { problem(with: $0, &pass) }
      problems += own.map { losers.count > 1 ? $0.withoutAlert : $0 }
      guard losers.count > 1 else { continue }
      let winner = group[0].winner
      let denies = group.contains { $0.effect == .isDenied }
      problems.append(
        IngressProblem(
          of: winner.ingress,
          "competes with \(shortList(losers)) for the requests of its rule "
            + "\(winner.host + winner.path.path)"
            + (denies ? ", so muster denies those requests on protected sites" : ""),
          fix: own[0].fix))
    }
  }

  private mutating func problem(
    with outranked: RouteRanking.OutrankedPath, _ pass: inout ControllerPass
  ) -> IngressProblem {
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
    return IngressProblem(of: outranked.path.ingress, text, fix: cure)
  }

  private func paths(
    of ingress: Ingress, _ provider: IngressProvider,
    treatment: (Ingress.Path) -> IngressPath.Treatment
  ) -> [IngressPath] {
    // A canary shares the routes of another Ingress.
    let isCanary = provider == .nginx && ingress.isOn(nginx: "canary")
    let routes = survey.traefik.routes[ingress.fullName] ?? []
    return ingress.hostPaths(for: provider).filter { !isCanary || treatment($0.path) == .denied }
      .map {
        IngressPath($0.path, on: $0.host, of: ingress, provider, treatment($0.path), nginx: nginx)
          .withPriority(among: routes)
      }
  }
}
