import AddOnControllers
import ControllerKit
import KubernetesObjects
import Membership
import PlainText

/// Leads the HTTP requests of sites with a certificate to HTTPS, unless a proxy has ended TLS.
///
/// Such a proxy sends the redirected request to port 80 again. Traefik sees that only in the header
/// of a trusted proxy. For all others, muster asks for a path of its own, as a visitor would.
package struct Redirects {
  /// On port 80 it always redirects, so it leads to itself if HTTPS requests arrive there.
  package static let checkPath: String = "/.well-known/muster-proxy-check"
  private static let checkName = "muster-proxy-check"
  /// The hosts at which the check has last led to itself.
  private static let proxiedAnnotation = "muster/proxied"
  private static let fileName = "muster-redirect.yaml"

  /// The hosts that want a redirect, with an Ingress of each.
  var wanted: [String: Ingress] = [:]
  /// The hosts that have a certificate.
  var secured: Set<String> = []

  /// Returns the Ingresses for the redirect and the check, and keeps Traefik's file.
  func plan(
    among ingresses: ObjectList<Ingress>, _ problems: inout [IngressProblem],
    _ pass: inout ControllerPass
  ) -> [Ingress] {
    let maps = pass.list(ConfigMap.named(IngressController.objectName, in: AddOnObjects.namespace))
    let map = maps?.first { $0.metadata.isManaged && !$0.metadata.isEnding }
    let last = ingresses["\(AddOnObjects.namespace)/\(Self.checkName)"]?.metadata.annotations
    let known = Set(TypedValue.items(last?[Self.proxiedAnnotation] ?? ""))
    let earlier = ingresses["\(AddOnObjects.namespace)/muster-redirect"]?.spec.rules.map(\.host)
    var hosts: [String] = []
    var proxied: [String] = []
    for (host, ingress) in wanted.sorted(by: { $0.key < $1.key }) where secured.contains(host) {
      let verdict = isProxied(host, earlier: known.contains(host), &pass)
      if verdict ?? known.contains(host) {
        proxied.append(host)
        problems.append(Self.problem(of: ingress, on: host, pass))
      } else if verdict != nil || earlier?.contains(host) == true
        || map?.data[Self.fileName]?.contains("`\(host)`") == true
      {
        hosts.append(host)
      }
    }
    // An Ingress cannot ask for a header. A file can, but takes a minute to reach the pods.
    let usesFile = Self.trustsProxy(pass.cluster.setup)
    if let map, pass.isComplete {
      pass.update(map, to: "write the redirect into the ConfigMap \(map.fullName)") {
        $0.data[Self.fileName] = usesFile && !hosts.isEmpty ? Self.file(for: hosts) : nil
      }
    }
    var check = Self.route(
      Self.checkName, hosts: wanted.keys.filter { !$0.hasPrefix("*") }.sorted(),
      .init(Self.checkPath, type: "Exact", to: OwnRoutes.noBackend), OwnRoutes.highPriority + 1)
    check[router: "middlewares"] = "https@file,ready@file"
    check.metadata.annotations[Self.proxiedAnnotation] = proxied.joined(separator: ",")
    let redirect = Self.route(
      "muster-redirect", hosts: usesFile ? [] : hosts, .init("/", to: OwnRoutes.noBackend),
      OwnRoutes.highPriority)
    return [check, redirect]
  }

  /// Returns nil until the first request has ended.
  /// - Parameter earlier: the verdict that stays if the site does not answer.
  private func isProxied(_ host: String, earlier: Bool, _ pass: inout ControllerPass) -> Bool? {
    guard !host.hasPrefix("*") else { return false }
    let reply = pass.ask(
      "look for a proxy in front of \(host)", .ingress(.findRedirectLoop(host: host)),
      every: .seconds(120))
    guard let reply else { return nil }
    guard case .redirectLoop(let isLoop?) = reply.result else { return earlier }
    return isLoop
  }

  private static func problem(of ingress: Ingress, on host: String, _ pass: ControllerPass)
    -> IngressProblem
  {
    IngressProblem(
      of: ingress,
      "has no redirect to HTTPS for \(host): a proxy passes its HTTPS requests to port 80",
      fix: "let that proxy redirect, and then: \(pass.command("annotate", ingress)) "
        + "--overwrite muster/redirect=false")
  }

  private static func trustsProxy(_ setup: KubernetesSetup) -> Bool {
    let flags = TraefikPod.chosenFlags(in: setup)
    let prefix = "entrypoints.web.forwardedheaders."
    return flags.keys.contains { $0.hasPrefix(prefix + "trustedips") }
      || flags[prefix + "insecure"].flatMap { TypedValue.truth($0.value) } == true
  }

  private static func route(_ name: String, hosts: [String], _ path: Ingress.Path, _ priority: Int)
    -> Ingress
  {
    var ingress = OwnRoutes.route(
      name, for: CertificateController.purpose, hosts: hosts, path, priority: priority)
    ingress[router: "entrypoints"] = "web"
    ingress[router: "middlewares"] = "https@file"
    return ingress
  }

  /// Traefik removes that header unless it trusts the sender.
  private static func file(for hosts: [String]) -> String {
    let names = hosts.map { "Host(`\($0)`)" }.joined(separator: " || ")
    return """
      http:
        routers:
          muster-redirect:
            entryPoints: [web]
            rule: '(\(names)) && !HeaderRegexp(`X-Forwarded-Proto`, `(?i)^(https|wss)$`)'
            ruleSyntax: default
            priority: \(OwnRoutes.highPriority)
            middlewares: [https]
            service: noop@internal

      """
  }
}
