import AddOnControllers
import ControllerKit
import KubernetesObjects
import Membership
import PlainText

/// The objects that make the redirect to HTTPS, and the check for a proxy.
package struct RedirectRoutes {
  /// Traefik answers it by itself: by HTTPS with 200, and by HTTP with a redirect.
  package static let checkPath: String = "/.well-known/muster-proxy-check"
  static let checkName = "muster-proxy-check"
  private static let name = "muster-redirect"
  /// The hosts at which the check has last met a proxy.
  private static let proxiedAnnotation = "muster/proxied"

  /// The hosts that are redirected now.
  let hosts: Set<String>
  let proxied: Set<String>
  private let map: ConfigMap?

  /// Reads them as they are.
  init(among ingresses: ObjectList<Ingress>, _ pass: inout ControllerPass) {
    let namespace = AddOnObjects.namespace
    let maps = pass.list(ConfigMap.named(IngressController.objectName, in: namespace))
    map = maps?.first { $0.metadata.isManaged && !$0.metadata.isEnding }
    let check = ingresses["\(namespace)/\(Self.checkName)"]?.metadata.annotations
    proxied = Set(TypedValue.items(check?[Self.proxiedAnnotation] ?? ""))
    let words = map?.data[Self.name + ".yaml"]?.split(separator: "`") ?? []
    let inFile = zip(words, words.dropFirst()).filter { $0.0.hasSuffix("Host(") }.map { String($1) }
    hosts = Set(inFile).union(ingresses["\(namespace)/\(Self.name)"]?.spec.rules.map(\.host) ?? [])
  }

  /// Returns the Ingress for the check. It has no host, since that would cost the host its TLS
  /// options, like client certificates.
  static func check(remembering proxied: [String]) -> Ingress {
    var check = OwnRoutes.route(
      checkName, for: CertificateController.purpose, hosts: [""],
      .init(checkPath, type: "Exact", to: OwnRoutes.noBackend), priority: OwnRoutes.highPriority + 1
    )
    check[router: "entrypoints"] = Ingress.usualEntryPoints.joined(separator: ",")
    check[router: "middlewares"] = "https@file,ready@file"
    check.metadata.annotations[proxiedAnnotation] = proxied.joined(separator: ",")
    return check
  }

  /// Returns the Ingress that redirects some hosts, and keeps Traefik's file.
  func redirect(_ hosts: [String], _ pass: inout ControllerPass) -> Ingress {
    // An Ingress cannot ask for a header. A file can, but takes a minute to reach the pods.
    let usesFile = Self.trustsProxy(TraefikFlags(in: pass.cluster.setup))
    if let map, pass.isComplete {
      pass.update(map, to: "write the redirect into the ConfigMap \(map.fullName)") {
        $0.data[Self.name + ".yaml"] = usesFile && !hosts.isEmpty ? Self.file(for: hosts) : nil
      }
    }
    var ingress = OwnRoutes.route(
      Self.name, for: CertificateController.purpose, hosts: usesFile ? [] : hosts,
      .init("/", to: OwnRoutes.noBackend), priority: OwnRoutes.highPriority)
    ingress[router: "entrypoints"] = "web"
    ingress[router: "middlewares"] = "https@file"
    return ingress
  }

  private static func trustsProxy(_ flags: TraefikFlags) -> Bool {
    let prefix = "entrypoints.web.forwardedheaders."
    return flags.hasAny(beginningWith: prefix + "trustedips")
      || flags.isOn(prefix + "insecure") == true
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
