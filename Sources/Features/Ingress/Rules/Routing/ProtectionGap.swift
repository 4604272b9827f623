/// Why the protection of an Ingress has no effect, and the cure.
struct ProtectionGap {
  let reason: String
  let fix: String
  /// Whether its paths are protected, and only its default backend is not.
  var isAtDefaultBackend = false
}

extension ProtectionGap {
  /// Returns nil unless the Ingress alone shows a gap.
  /// - Parameter kubectl: how the cure begins a command.
  init?(in ingress: Ingress, _ provider: IngressProvider, kubectl: String) {
    let annotate = ingress.command("annotate", kubectl: kubectl)
    if let annotation = IngressProtection.ignoredAnnotation(of: ingress, by: provider) {
      let change = IngressGuard.className(for: annotation, of: ingress).map {
        ingress.changeOfClass(to: $0, kubectl: kubectl)
      }
      let removal = "\(annotate) \(annotation)-"
      self.init(
        reason: "its annotation \(annotation) has no effect",
        fix: change ?? "protect it in a way that its class knows, and remove that one: \(removal)")
    } else if ingress.hasTLSOptions(with: provider),
      ingress.spec.rules.isEmpty || ingress.spec.rules.contains(where: \.host.isEmpty)
    {
      self.init(
        reason: "Traefik asks for client certificates by the host's name, and it is for any host",
        fix: "name each host in full: \(ingress.command("edit", kubectl: kubectl))")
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
}
