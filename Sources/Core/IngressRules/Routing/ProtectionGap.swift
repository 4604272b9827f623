import ControllerKit
import KubernetesObjects

/// Why the protection of an Ingress has no effect, and the cure.
struct ProtectionGap {
  let reason: String
  let fix: String
}

extension ProtectionGap {
  /// Returns nil unless the Ingress alone shows a gap.
  init?(in check: IngressCheck, _ provider: IngressProvider, _ pass: ControllerPass) {
    let ingress = check.ingress
    let annotate = pass.command("annotate", ingress)
    if let annotation = IngressProtection.ignoredAnnotation(of: ingress, by: provider) {
      let change = IngressGuard.className(for: annotation, of: ingress).map {
        check.changeOfClass(to: $0, pass)
      }
      let removal = "\(annotate) \(annotation)-"
      self.init(
        reason: "its annotation \(annotation) has no effect",
        fix: change ?? "protect it in a way that its class knows, and remove that one: \(removal)")
    } else if ingress.hasTLSOptions(with: provider),
      ingress.spec.rules.contains(where: \.host.isEmpty)
    {
      self.init(openToOtherHosts: "any host", of: ingress, pass)
    } else if provider == .nginx, ingress.isOn(nginx: "ssl-passthrough"),
      IngressProtection.protects(ingress, with: provider)
    {
      self.init(
        reason: "with ssl-passthrough, Traefik checks neither passwords nor addresses",
        fix: "let Traefik end TLS: \(annotate) --overwrite \(Ingress.nginxPrefix)ssl-passthrough- "
          + "\(Ingress.nginxPrefix)backend-protocol=HTTPS")
    } else {
      return nil
    }
  }

  init(openToOtherHosts host: String, of ingress: Ingress, _ pass: ControllerPass) {
    reason =
      "Traefik asks for client certificates by the host's name, and its rule for \(host) also gets "
      + "the requests of other hosts"
    fix = "name each host in full: \(pass.command("edit", ingress))"
  }
}
