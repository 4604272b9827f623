import Basics
import Membership

/// Redirects whole hosts to HTTPS: those that an Ingress with `muster/redirect` names in a rule
/// without a path. That is how IngressRoutes and Gateways get a redirect.
struct HostRedirects {
  private static let name = "muster-redirect-hosts"

  private let hosts: [String]
  /// An Ingress cannot ask for a header. A file can, but takes a minute to reach the pods.
  private let usesFile: Bool

  init(_ survey: IngressSurvey) {
    let asking = survey.ingresses.filter {
      $0.asksForRedirect && survey.providers.provider(of: $0) == .standard
    }
    let rules = asking.flatMap(\.spec.rules).filter { $0.paths.isEmpty && !$0.host.isEmpty }
    hosts = Set(rules.map(\.host)).sorted()
    let prefix = "entrypoints.web.forwardedheaders."
    usesFile =
      survey.flags.hasAny(beginningWith: prefix + "trustedips")
      || survey.flags.isOn(prefix + "insecure") == true
  }

  /// Returns the ConfigMap with Traefik's files.
  static func configMap(_ pass: inout ControllerPass) -> ConfigMap? {
    pass.list(ConfigMap.named(IngressController.objectName, in: AddOnObjects.namespace))?
      .first { $0.metadata.isManaged && !$0.metadata.isEnding }
  }

  var ingresses: [Ingress] {
    guard !usesFile, !hosts.isEmpty else { return [] }
    var ingress = OwnRoutes.route(
      Self.name, for: IngressRouteController.purpose, hosts: hosts,
      .init("/", to: OwnRoutes.noBackend), priority: OwnRoutes.highPriority)
    ingress[router: "entrypoints"] = "web"
    ingress[router: "middlewares"] = OwnRoutes.redirectMiddleware
    return [ingress]
  }

  /// Writes or deletes its file.
  /// - Returns: whether the file is as it should be.
  func keepFile(in map: ConfigMap, _ pass: inout ControllerPass) -> Bool {
    let key = Self.name + ".yaml"
    let wanted = usesFile && !hosts.isEmpty ? file : nil
    pass.update(map, to: "write the redirect into the ConfigMap \(map.fullName)") {
      $0.data[key] = wanted
    }
    return map.data[key] == wanted
  }

  /// Traefik removes that header unless it trusts the sender.
  private var file: String {
    let names = hosts.map { "Host(`\($0)`)" }.joined(separator: " || ")
    return """
      http:
        routers:
          \(Self.name):
            entryPoints: [web]
            rule: '(\(names)) && !HeaderRegexp(`X-Forwarded-Proto`, `(?i)^(https|wss)$`)'
            ruleSyntax: default
            priority: \(OwnRoutes.highPriority)
            middlewares: [https]
            service: noop@internal

      """
  }
}
