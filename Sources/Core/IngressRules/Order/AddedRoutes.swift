import AddOnControllers
import ControllerKit
import KubernetesObjects
import Membership
import PlainText

/// The objects that muster adds for the users' Ingresses: copies, denials and redirects.
struct AddedRoutes {
  private(set) var ingresses: [Ingress] = []
  private(set) var ingressRoutes: [Manifest<Kinds.IngressRoute>] = []
  private(set) var problems: [IngressProblem] = []

  /// - Parameter survey: one that has examined all Ingresses.
  init(_ survey: IngressSurvey, _ pass: inout ControllerPass) {
    // An older cluster gets the setting only after its last node, and nothing may open meanwhile.
    let mayDeny = pass.cluster.setup[SettingTable.rows.ingressGuard.name] != "off"
    let context = PathContext(
      nginx: survey.ingresses.filter { survey.providers.provider(of: $0) == .nginx },
      arguments: survey.providers.isOn ? TraefikPod.runningArguments(&pass) : [],
      flags: survey.flags)
    let paths = survey.ingresses.flatMap { Self.paths(of: $0, survey, context, mayClose: mayDeny) }
    let order = RouteOrder(paths, beside: survey.ingressRouteRules)
    let named = Set(survey.ingresses.flatMap(\.spec.rules).map(\.host))
    for addition in order.additions {
      let path = addition.path
      switch addition.kind {
      case .copy: ingresses.append(path.copy(priority: addition.priority))
      case .redirect:
        ingresses.append(path.redirect(priority: addition.priority, isStrict: addition.isStrict))
      case .keeper(let rule): ingressRoutes.append(rule.keeper(for: addition))
      case .denial:
        let aliases = path.provider == .nginx ? path.ingress.aliases : []
        let denial = path.denial(
          priority: addition.priority, isStrict: addition.isStrict,
          aliases: aliases.filter { HostName.fitsRule($0) && !named.contains($0) },
          mayUseTLS: Self.mayUseTLS(toDeny: path, survey))
        if mayDeny, let denial { ingresses.append(denial) }
      }
    }
    problems = order.outranked.map { path, winner in
      var problem = IngressProblem(
        of: path.ingress,
        "loses protected requests for \(path.host + path.path.path) to the rule "
          + "\(winner.host + winner.path.path) of \(winner.ingress.fullName)",
        fix: "give both rules a full host and no router.priority: "
          + pass.command("edit", path.host.isEmpty ? path.ingress : winner.ingress))
      problem.failsHealth = true
      return problem
    }
  }

  private static func paths(
    of ingress: Ingress, _ survey: IngressSurvey, _ context: PathContext, mayClose: Bool
  ) -> [IngressPath] {
    guard let provider = survey.providers.provider(of: ingress),
      provider == .standard || ingress.hasOwnNginxRoutes
    else { return [] }
    let usual: IngressPath.Role =
      IngressProtection.protects(ingress, with: provider) ? .protected : .open
    let isUnread = provider == .standard && ingress.hasUnreadClass
    return ingress.hostPaths(for: provider).flatMap { place -> [IngressPath] in
      var path = IngressPath(place, of: ingress, provider, as: usual, context)
      if mayClose, isExposed(path, at: place, survey) {
        path = IngressPath(place, of: ingress, provider, as: .exposed, context)
      } else if place.host.isEmpty && place.path.path.isEmpty || isUnread && usual == .open {
        // The default backend of all hosts competes with no rule, and neither does a missing route.
        return []
      }
      path.adopt(survey.traefik.routes[ingress.fullName] ?? [])
      let redirects = provider == .standard && ingress.asksForRedirect && path.role != .exposed
      return redirects ? [path, path.redirect] : [path]
    }
  }

  /// A path that only Traefik's word has closed stays closed until Traefik is heard again.
  private static func isExposed(_ path: IngressPath, at place: HostPath, _ survey: IngressSurvey)
    -> Bool
  {
    let ingress = path.ingress
    if let gap = survey.gaps[ingress.fullName] {
      return !gap.isAtDefaultBackend || place.path.path.isEmpty
    }
    let canLoseProtection =
      ingress.hasTLSOptions(with: path.provider) || ingress[nginx: "auth-type"] != nil
    return canLoseProtection && survey.traefik.settledRoutes(of: ingress) == nil
      && survey.all["\(AddOnObjects.namespace)/\(path.name("deny"))"] != nil
  }

  /// A denial with other TLS options than its host's would turn those off. That does no harm if
  /// they are those of an Ingress that is closed as a whole.
  private static func mayUseTLS(toDeny path: IngressPath, _ survey: IngressSurvey) -> Bool {
    let ingress = path.ingress
    if path.role == .exposed, ingress.hasTLSOptions(with: path.provider),
      survey.gaps[ingress.fullName]?.isAtDefaultBackend != true
    {
      return true
    }
    let own = path.provider == .standard ? ingress[router: "tls.options"] ?? "" : ""
    return survey.tlsHosts.options(of: path.host).isSubset(of: ["", own])
  }
}
