import AddOnControllers
import ControllerKit
import KubernetesObjects
import Membership
import PlainText
import TraefikReports

/// Finds out whether Traefik would serve an Ingress without its protection.
struct ProtectionCheck {
  private let providers: IngressProviders
  private let traefik: TraefikObservation
  private let flags: TraefikFlags
  /// The TLS options that the routes of each host ask for.
  private var options: [String: Set<String>] = [:]
  /// The full names of the Ingresses that have a denial.
  private var denied: Set<String> = []

  init(
    _ all: ObjectList<Ingress>, _ providers: IngressProviders, _ traefik: TraefikObservation,
    _ flags: TraefikFlags
  ) {
    self.flags = flags
    self.providers = providers
    self.traefik = traefik
    for route in traefik.latest ?? []
    where route.ingress == nil && route.entryPoints.contains("websecure") {
      for host in route.arguments(of: "Host") {
        options[host.lowercased(), default: []].insert(route.tlsOptions ?? "")
      }
    }
    for ingress in all.unsorted {
      if ingress.isOwnRoute {
        guard ingress.metadata.namespace == AddOnObjects.namespace else { continue }
        if let name = ingress.metadata.annotations["muster/for"] { denied.insert(name) }
      } else if let option = tlsOptions(of: ingress) {
        for rule in ingress.spec.rules where !rule.paths.isEmpty {
          options[rule.host, default: []].insert(option)
        }
      }
    }
  }

  /// Returns an empty text for the default options; nil if it has no route for HTTPS.
  private func tlsOptions(of ingress: Ingress) -> String? {
    switch providers.provider(of: ingress) {
    case .nginx: ingress[nginx: "auth-tls-secret"] == nil ? "" : ingress.fullName
    case .standard where ingress.entryPoints.contains("websecure"):
      ingress[router: "tls.options"].map { $0 == "default" ? "" : String($0.prefix { $0 != "@" }) }
        ?? ""
    default: nil
    }
  }

  /// Returns nil if an Ingress has no protection, or that works.
  func gap(in ingress: Ingress, _ provider: IngressProvider, _ pass: inout ControllerPass)
    -> ProtectionGap?
  {
    let check = IngressCheck(ingress: ingress, providers: providers, flags: flags)
    if let gap = ProtectionGap(in: check, provider, pass) { return gap }
    if ingress.hasTLSOptions(with: provider), let gap = uselessOptions(of: ingress, provider, pass)
    {
      return gap
    }
    guard provider == .nginx else { return nil }
    return unusablePassword(of: ingress, &pass) ?? unusableClientCA(of: ingress, &pass)
  }

  /// Returns nil unless the default backend is open, although the paths of its Ingress are not.
  func gapOfDefaultBackend(in ingress: Ingress, _ provider: IngressProvider, _ pass: ControllerPass)
    -> ProtectionGap?
  {
    let lacksPassword = ingress[nginx: "auth-type"] != nil
    let lacksCertificates = ingress[nginx: "auth-tls-secret"] != nil && ingress.spec.rules.isEmpty
    guard provider == .nginx, ingress.spec.defaultBackend != nil, lacksPassword || lacksCertificates
    else { return nil }
    return ProtectionGap(
      reason: "Traefik leaves out the protection at its defaultBackend",
      fix: "replace that by a path /: \(pass.command("edit", ingress))")
  }

  /// Returns nil unless Traefik lacks the TLS options of an Ingress. It would drop a denial with
  /// those, too.
  func errorAboutOptions(of ingress: Ingress) -> String? {
    traefik.routes[ingress.fullName]?.flatMap(\.errors).first { $0.contains("unknown TLS options") }
  }

  /// For an Ingress with client certificates, or with other TLS options of its own.
  private func uselessOptions(
    of ingress: Ingress, _ provider: IngressProvider, _ pass: ControllerPass
  ) -> ProtectionGap? {
    let hosts = ingress.spec.rules.map(\.host)
    if let error = errorAboutOptions(of: ingress) {
      return ProtectionGap(
        reason: "Traefik says: \(error)",
        fix: "create that TLSOption, or name another: \(pass.command("edit", ingress))")
    }
    if provider == .nginx, let host = hosts.first(where: { isOpenToOtherHosts($0, of: ingress) }) {
      return ProtectionGap(openToOtherHosts: host, of: ingress, pass)
    }
    // Traefik gives a host the default options if its routes disagree.
    guard let host = hosts.first(where: hasConflict(on:)) else { return nil }
    return ProtectionGap(
      reason: "another route serves \(host) without its client certificates or TLS options",
      fix: "put all paths of that host into one Ingress")
  }

  /// Between a host and a wildcard of the same length, Traefik chooses the options by chance.
  private func hasConflict(on host: String) -> Bool {
    let wildcard = HostName.wildcard(above: host)
    let tied = wildcard.count == host.count ? options[wildcard] : nil
    return options[host, default: []].union(tied ?? []).count > 1
  }

  /// Returns whether a rule matches a host that has other TLS options.
  private func isOpenToOtherHosts(_ host: String, of ingress: Ingress) -> Bool {
    host.hasPrefix("*")
      && options.contains {
        HostName.wildcard(above: $0.key) == host && $0.value != [ingress.fullName]
      }
  }

  /// After any error, Traefik 3.7.1 asks for no password.
  private func unusablePassword(of ingress: Ingress, _ pass: inout ControllerPass) -> ProtectionGap?
  {
    guard let type = ingress[nginx: "auth-type"] else { return nil }
    let form = ingress[nginx: "auth-secret-type"] ?? "auth-file"
    guard ["basic", "digest"].contains(type), ["auth-file", "auth-map"].contains(form) else {
      return ProtectionGap(
        reason: "its auth-type or auth-secret-type is unknown", fix: pass.command("edit", ingress))
    }
    return unusableSecret(
      "auth-secret", of: ingress, needing: form == "auth-file" ? "auth" : nil, &pass)
  }

  private func unusableClientCA(of ingress: Ingress, _ pass: inout ControllerPass) -> ProtectionGap?
  {
    guard let name = ingress[nginx: "auth-tls-secret"] else { return nil }
    guard name.contains("/") else {
      return ProtectionGap(
        reason: "its auth-tls-secret is not like NAMESPACE/NAME", fix: pass.command("edit", ingress)
      )
    }
    return unusableSecret("auth-tls-secret", of: ingress, needing: "ca.crt", &pass)
  }

  /// - Parameter key: nil if any key will do.
  private func unusableSecret(
    _ annotation: String, of ingress: Ingress, needing key: String?, _ pass: inout ControllerPass
  ) -> ProtectionGap? {
    guard let secrets = pass.list(Secret.all) else { return nil }
    let namespace = ingress.metadata.namespace
    let name = String((ingress[nginx: annotation] ?? "").trimmingPrefix(namespace + "/"))
    let gap = ProtectionGap(
      reason:
        "its namespace lacks the \(annotation) \(quoted(name)) with the key \(key ?? "of a user")",
      fix: name.contains("/")
        ? "copy that Secret into \(namespace), and name the copy: \(pass.command("edit", ingress))"
        : "create that Secret in \(namespace)")
    let isShared =
      name.contains("/") && flags.isOn(TraefikFlags.nginx + "allowcrossnamespaceresources") == true
    guard let secret = secrets[isShared ? name : "\(namespace)/\(name)"] else { return gap }
    let errand = Errand.ingress(
      .listKeys(
        ofSecret: secret.metadata.name, namespace: secret.metadata.namespace,
        version: secret.metadata.resourceVersion))
    guard case .keys(let keys) = pass.ask("read the Secret \(secret.fullName)", errand)?.result
    else {
      return denied.contains(ingress.fullName) ? gap : nil
    }
    return keys.contains { $0 == key ?? $0 } ? nil : gap
  }
}
