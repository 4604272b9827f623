import Basics
import Membership
import Projections

/// The objects that muster adds for the users' Ingresses: copies, denials and redirects.
struct AddedRoutes {
  private static let alertLimit = 3

  private(set) var ingresses: [Ingress] = []
  private(set) var ingressRoutes: [Manifest<Kinds.IngressRoute>] = []
  private(set) var problems: [IngressProblem] = []

  /// - Parameter survey: one that has examined all Ingresses.
  init(_ survey: IngressSurvey, _ pass: inout ControllerPass) {
    // An older cluster gets the setting only after its last node, and nothing may open meanwhile.
    let mayDeny = pass.cluster.setup.recorded(\.ingressGuard) ?? true
    let context = PathContext(
      nginx: survey.ingresses.filter { survey.providers.provider(of: $0) == .nginx },
      arguments: survey.providers.isOn ? TraefikPod.runningArguments(&pass) : [],
      flags: survey.flags)
    ingresses = survey.solvers.map { $0.solverCopy(survey.tlsHosts) }
    var paths = (survey.ingresses + ingresses).flatMap {
      Self.paths(of: $0, survey, context, mayClose: mayDeny)
    }
    let matches = HTTPRouteMatch.all(survey.providers, &pass)
    if mayDeny {
      var seen: Set<String> = []
      let ofRules = survey.ingressRouteRules.flatMap { $0.plainParts(context) }
      let parts = ofRules + HTTPRouteMatch.plainParts(of: matches, context)
      paths += parts.filter { seen.insert($0.identity).inserted }
    }
    let order = RouteOrder(paths, beside: survey.ingressRouteRules, and: matches)
    Self.report(order.httpRoutes, &pass)
    let named = Set(survey.ingresses.flatMap(\.spec.rules).map(\.host))
    for addition in order.additions {
      let path = addition.path
      let isOwnHost = path.ingress.spec.rules.contains { $0.host == path.host }
      let aliases = path.aliases.filter {
        isOwnHost && HostName.fitsRule($0) && !named.contains($0)
      }
      switch addition.kind {
      case .copy: ingresses.append(path.copy(priority: addition.priority))
      case .redirect:
        ingresses.append(path.redirect(priority: addition.priority, isStrict: addition.isStrict))
      case .keeper(let rule, let extent):
        ingressRoutes.append(rule.keeper(for: path, extent, priority: addition.priority))
      case .plain(let redirects):
        ingresses.append(
          path.plainAnswer(priority: addition.priority, redirects: redirects, aliases: aliases))
      case .aliases(let hosts):
        if mayDeny { ingresses.append(path.denial(onAliases: hosts, priority: addition.priority)) }
      case .denial:
        let denial = path.denial(
          priority: addition.priority, isStrict: addition.isStrict, aliases: aliases,
          tlsOptions: Self.tlsOptions(toDeny: path, survey))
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

  /// Names the HTTPRoutes that muster could not put below a protected path.
  private static func report(_ order: HTTPRouteOrder, _ pass: inout ControllerPass) {
    var seen: Set<String> = []
    let outranked = order.outranked.filter { seen.insert($0.winner.object.fullName).inserted }
    for (path, winner) in outranked.prefix(alertLimit) {
      let route = winner.object
      let place = escapedForDisplay(path.host + path.path.path, upTo: 200)
      pass.alerts.append(
        Alert(
          IngressRouteController.protectionCondition, of: "HTTPRoute/\(route.fullName)",
          text: "the HTTPRoute \(route.fullName) outranks the protected path \(place) of "
            + path.ingress.fullName,
          fix: "give it that protection as a filter, or only other hosts and paths: "
            + "\(pass.kubectl) -n \(route.metadata.namespace) edit httproute \(route.metadata.name)"
        ))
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
      // Traefik chooses the TLS options by the host, and a host's own routes decide them.
      let openHosts =
        mayClose && path.role == .protected && ingress.hasTLSOptions(with: provider)
        ? survey.tlsHosts.withoutOptions(below: path.host) : []
      let parts = [redirects ? path.redirect : nil, mayClose ? path.plainPart : nil]
      return [path] + parts.compactMap(\.self) + openHosts.map(path.exposed(on:))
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
      && storedDenial(of: path, survey) != nil
  }

  private static func storedDenial(of path: IngressPath, _ survey: IngressSurvey) -> Ingress? {
    survey.all["\(AddOnObjects.namespace)/\(path.name("deny"))"]
  }

  /// Returns the TLS options of a denial; nil if any could turn off those of its host. That does no
  /// harm if they are those of an Ingress that is closed as a whole.
  private static func tlsOptions(toDeny path: IngressPath, _ survey: IngressSurvey) -> String? {
    let ingress = path.ingress
    let own = path.provider == .standard ? ingress[router: "tls.options"] ?? "" : ""
    let ofHost = survey.tlsHosts.options(of: path.host)
    if ofHost == [""] { return "" }
    guard path.role == .exposed, ingress.hasTLSOptions(with: path.provider),
      survey.gaps[ingress.fullName]?.isAtDefaultBackend != true
    else { return ofHost.isSubset(of: ["", own]) ? own : nil }
    // Traefik would drop a denial with options that it lacks.
    let areLacking =
      survey.traefik.routes[ingress.fullName]?.contains(where: \.lacksTLSOptions)
      ?? (storedDenial(of: path, survey)?.hasTLSOptions(with: .standard) == false)
    // An IngressRoute gets no denial, so it would be open once the options are created. Without a
    // conflict, Traefik refuses all handshakes for the host.
    let isShared =
      ofHost == [own]
      && survey.ingressRouteRules.contains { $0.tlsOptions == own && $0.mayMatch(host: path.host) }
    return areLacking && !isShared ? "" : own
  }
}
