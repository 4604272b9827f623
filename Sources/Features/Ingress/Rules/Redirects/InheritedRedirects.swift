import Basics
import Membership

/// Turns the redirects that a release up to 0.7.0 has stored into annotations, once.
///
/// Those releases redirected whole hosts, by one Ingress or one of Traefik's files. That stays
/// until the routes for the annotations exist, and no server is left that would delete them.
struct InheritedRedirects {
  private static let name = "muster-redirect"
  static let fullName = "\(AddOnObjects.namespace)/\(name)"
  /// The operator's Ingress for the hosts that annotated paths do not cover.
  private static let remainderName = "redirects"

  private let survey: IngressSurvey
  private let map: ConfigMap
  private let stored: Ingress?
  private let hosts: Set<String>

  init(_ survey: IngressSurvey, _ map: ConfigMap) {
    self.survey = survey
    self.map = map
    stored = survey.all[Self.fullName].flatMap { $0.isOwnRoute ? $0 : nil }
    let words = map.data[Self.name + ".yaml"]?.split(separator: "`") ?? []
    let inFile = zip(words, words.dropFirst()).filter { $0.0.hasSuffix("Host(") }.map { String($1) }
    hosts = Set(inFile).union(stored?.spec.rules.map(\.host) ?? [])
  }

  /// - Parameter isSettled: whether the routes for the present annotations exist.
  func handOver(isSettled: Bool, _ pass: inout ControllerPass) {
    guard !hosts.isEmpty else { return }
    let gatewayHosts = gatewayHosts(&pass)
    guard pass.isComplete else { return }
    let planned = pass.changes.count
    for ingress in survey.ingresses where isRedirected(ingress) && !ingress.asksForRedirect {
      pass.update(ingress, to: "keep the redirect of the Ingress \(ingress.fullName)") {
        $0.metadata.annotations[Ingress.redirectAnnotation] = "true"
      }
    }
    keepRemainder(hosts.filter { !isCovered($0, gatewayHosts: gatewayHosts) }, &pass)
    guard isSettled, pass.changes.count == planned,
      !pass.cluster.controlPlane.contains(where: { $0.record.reported.precedes("0.8.0") })
    else { return }
    if let stored { pass.change("delete the Ingress \(stored.fullName)", .write(.delete, stored)) }
    pass.update(map, to: "remove the earlier redirect from the ConfigMap \(map.fullName)") {
      $0.data[Self.name + ".yaml"] = nil
    }
  }

  /// With one host that is not redirected, as behind a proxy, the annotation could cause a loop.
  private func isRedirected(_ ingress: Ingress) -> Bool {
    survey.providers.provider(of: ingress) == .standard && !ingress.spec.rules.isEmpty
      && (ingress.asksForRedirect
        || ingress.metadata.annotations[Ingress.redirectAnnotation] == nil)
      && ingress.spec.rules.allSatisfy { HostName.covers(hosts, $0.host) }
  }

  /// Returns whether the annotations redirect every request that a route of a host would get.
  private func isCovered(_ host: String, gatewayHosts: [String]) -> Bool {
    let own = survey.ingresses.filter(isRedirected).flatMap(\.spec.rules).filter { $0.host == host }
    if own.contains(where: \.paths.isEmpty) { return true }
    let hasRoot = own.flatMap(\.paths).contains { $0.path == "/" && $0.pathType != "Exact" }
    let unredirected = survey.ingresses
      .filter { survey.providers.provider(of: $0) != nil && !isRedirected($0) }
      .flatMap(\.spec.rules).filter { !$0.paths.isEmpty }.map(\.host)
    // The annotated root outranks an Ingress for any host, but not the other kinds of route.
    let hasOtherIngress = unredirected.contains {
      hasRoot ? HostName.covers([host], $0) : HostName.overlap($0, host)
    }
    let others =
      gatewayHosts + survey.ingressRouteRules.flatMap { $0.hosts.isEmpty ? [""] : $0.hosts }
    return !own.isEmpty && !hasOtherIngress && !others.contains { HostName.overlap($0, host) }
  }

  /// An HTTPRoute without a name stands for any host.
  private func gatewayHosts(_ pass: inout ControllerPass) -> [String] {
    guard survey.providers.hasGateways else { return [] }
    return (pass.list(Manifest<Kinds.HTTPRoute>.all)?.map(\.body) ?? []).flatMap { route in
      let names = route["spec"]["hostnames"].elements.map(\.text)
      return names.isEmpty ? [""] : names
    }
  }

  private func keepRemainder(_ hosts: Set<String>, _ pass: inout ControllerPass) {
    guard !hosts.isEmpty else { return }
    var new = Ingress(named: Self.remainderName, in: AddOnObjects.namespace)
    let action = "keep redirects in the Ingress \(new.fullName)"
    func addHosts(to ingress: inout Ingress) {
      let lacking = hosts.subtracting(ingress.spec.rules.filter(\.paths.isEmpty).map(\.host))
      ingress.spec.rules += lacking.sorted().map { Ingress.Rule(host: $0, paths: []) }
      ingress.metadata.annotations[Ingress.redirectAnnotation] = "true"
    }
    if let old = survey.all[new.fullName] {
      pass.update(old, to: action, addHosts)
    } else {
      new.spec.ingressClassName = IngressController.classes[0]
      addHosts(to: &new)
      pass.change(action, .write(.create, new))
    }
  }
}
