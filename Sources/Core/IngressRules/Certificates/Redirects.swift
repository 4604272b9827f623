import AddOnControllers
import ControllerKit
import KubernetesObjects
import PlainText
import TraefikReports

/// The hosts whose certificates call for a redirect to HTTPS.
struct RedirectWishes {
  /// The hosts that want a redirect, with an Ingress of each.
  var wanted: [String: Ingress] = [:]
  /// The hosts that have a certificate.
  var secured: Set<String> = []
  /// The hosts that an Ingress keeps from the redirect.
  var refused: Set<String> = []
}

/// Decides which hosts are redirected to HTTPS.
///
/// A redirect begins on evidence: Traefik lists a route by HTTPS, and no stranger answers the check
/// for a proxy. It also ends only on evidence, so a restart of Traefik opens no site to HTTP.
struct Redirects {
  /// Of several, the last counts.
  private enum Verdict: Comparable { case safe, unknown, harmful }

  private(set) var problems: [IngressProblem] = []
  private let wishes: RedirectWishes
  private let present: RedirectRoutes
  /// Nil until Traefik has answered.
  private let evidence: HTTPSEvidence?
  /// Without its route, the check would get an application's answer.
  private let canCheck: Bool
  private var proxied: [String] = []
  /// An Ingress of each host.
  private var owners: [String: Ingress] = [:]

  init(
    _ wishes: RedirectWishes, among ingresses: ObjectList<Ingress>, _ traefik: TraefikObservation,
    _ pass: inout ControllerPass
  ) {
    self.wishes = wishes
    present = RedirectRoutes(among: ingresses, &pass)
    evidence = traefik.latest.map { routes in
      HTTPSEvidence(
        routes.filter { route in
          // muster's routes go on being listed for a moment after their Ingresses.
          route.ingress.map { ingresses[$0]?.isOwnRoute == false } ?? !route.name.hasSuffix("@file")
        })
    }
    canCheck =
      traefik.routes["\(AddOnObjects.namespace)/\(RedirectRoutes.checkName)"]?
      .contains { $0.isEnabled && $0.entryPoints.contains("websecure") } == true
    for ingress in ingresses where !ingress.isOwnRoute {
      for rule in ingress.spec.rules { owners[rule.host] = owners[rule.host] ?? ingress }
    }
    owners.merge(wishes.wanted) { _, wanting in wanting }
  }

  /// Returns the Ingresses for the redirect and the check.
  mutating func plan(_ pass: inout ControllerPass) -> [Ingress] {
    let secured = wishes.wanted.keys.filter(wishes.secured.contains)
    let wildcards = secured.filter { $0.hasPrefix("*") }.sorted()
    let named = Set(secured + wildcards.flatMap(hosts(below:))).subtracting(wildcards)
    var verdicts: [String: Verdict] = [:]
    for host in named.sorted() { verdicts[host] = verdict(on: host, &pass) }
    for wildcard in wildcards {
      verdicts[wildcard] = verdict(onWildcard: wildcard, above: verdicts, pass)
    }
    let hosts = verdicts.filter { host, verdict in
      verdict == .safe || verdict == .unknown && HostName.covers(present.hosts, host)
    }
    let check = wishes.wanted.isEmpty ? [] : [RedirectRoutes.check(remembering: proxied)]
    return check + [present.redirect(hosts.keys.sorted(), &pass)]
  }

  private func hosts(below wildcard: String) -> Set<String> {
    let known = evidence?.hosts(below: wildcard) ?? present.hosts.union(present.proxied)
    return known.union(wishes.refused).filter {
      $0 != wildcard && HostName.wildcard(above: $0) == wildcard
    }
  }

  private mutating func verdict(on host: String, _ pass: inout ControllerPass) -> Verdict {
    let routing = verdictOfRoutes(on: host, pass)
    guard routing != .harmful else { return .harmful }
    let answer = meetsProxy(at: host, &pass)
    guard answer ?? present.proxied.contains(host) else {
      return answer == nil ? .unknown : routing
    }
    proxied.append(host)
    note(
      "a proxy answers for that name, and may pass HTTPS requests to port 80", on: host,
      cure: "let that proxy redirect", pass)
    return .harmful
  }

  /// A rule for a wildcard would also redirect the hosts below it that must not be.
  private mutating func verdict(
    onWildcard wildcard: String, above verdicts: [String: Verdict], _ pass: ControllerPass
  ) -> Verdict {
    let own = verdictOfRoutes(on: wildcard, pass)
    let below = hosts(below: wildcard).sorted()
    if own == .safe, let host = below.first(where: { verdicts[$0] == .harmful }) {
      note("\(host) below it is not redirected", on: wildcard, cure: Self.ownRedirect, pass)
    }
    return below.compactMap { verdicts[$0] }.reduce(own, max)
  }

  private mutating func verdictOfRoutes(on host: String, _ pass: ControllerPass) -> Verdict {
    guard !wishes.refused.contains(host) else { return .harmful }
    guard let evidence else { return .unknown }
    guard let lost = evidence.lostRoute(on: host) else {
      return evidence.hasHTTPS(host) ? .safe : .unknown
    }
    // A site without any route by HTTPS is served as it is meant.
    if evidence.hasHTTPS(host) {
      note("only HTTP has the route \(lost.rule)", on: host, cure: Self.ownRedirect, pass)
    }
    return .harmful
  }

  /// Returns nil until the first request has ended. If nobody answers, the last verdict stays.
  private func meetsProxy(at host: String, _ pass: inout ControllerPass) -> Bool? {
    guard canCheck else { return nil }
    let earlier = present.proxied.contains(host)
    let reply = pass.ask(
      "look for a proxy in front of \(host)", .ingress(.findProxy(host: host)),
      every: .seconds(earlier ? 30 : 120))
    guard let reply else { return nil }
    guard case .isProxied(let isProxied?) = reply.result else { return earlier }
    return isProxied
  }

  private static let ownRedirect = "redirect its other routes with the middleware https@file"

  private mutating func note(
    _ reason: String, on host: String, cure: String, _ pass: ControllerPass
  ) {
    guard let ingress = owners[host] ?? owners[HostName.wildcard(above: host)] else { return }
    let refusal =
      owners[host] == nil
      ? "name \(host) in an Ingress without a path, with the annotation muster/redirect=false"
      : "\(pass.command("annotate", ingress)) --overwrite muster/redirect=false"
    problems.append(
      IngressProblem(
        of: ingress, "has no redirect to HTTPS for \(host): \(reason)",
        fix: "\(cure), and then: \(refusal)"))
  }
}
