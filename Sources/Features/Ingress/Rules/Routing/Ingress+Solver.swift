import Basics

/// cert-manager proves a name with an Ingress of its own, its solver. That has no TLS options, so
/// it would cost its host the client certificates. Traefik's standard provider therefore skips
/// every solver, and serves muster's copy.
extension Ingress {
  static let solverLabel = "acme.cert-manager.io/http01-solver"

  var isSolver: Bool { metadata.labels[Self.solverLabel] != nil }

  /// Returns a copy that takes only plain HTTP if its host has TLS options.
  func solverCopy(_ hosts: TLSHosts) -> Ingress {
    var copy = Ingress.managed(
      "muster-solver-\(JSONValue.string(fullName).fingerprint)", in: metadata.namespace,
      for: IngressRouteController.purpose)
    copy.metadata.annotations = metadata.annotations.filter { $0.key.hasPrefix(Self.traefikPrefix) }
    copy.metadata.annotations["muster/for"] = metadata.name
    copy.spec = spec
    copy.spec.ingressClassName = IngressController.classes[0]
    if spec.rules.contains(where: { !hosts.options(of: $0.host).isSubset(of: [""]) }) {
      copy[router: "entrypoints"] = "web"
    }
    return copy
  }
}
