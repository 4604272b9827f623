/// Why the provider for the class `nginx` leaves out a whole Ingress.
enum NginxOmission {
  case snippet(String)
  /// A path with a pattern has the type `Prefix` or `Exact`.
  case pathType(rule: Int, path: Int)

  /// Returns nil if the provider takes the Ingress.
  init?(of ingress: Ingress, _ flags: TraefikFlags) {
    let snippet = IngressProtection.snippets.first {
      ingress.metadata.annotations[$0]?.isEmpty == false
    }
    if let snippet, flags.isOn(TraefikFlags.nginx + "allowsnippetannotations") != true {
      self = .snippet(snippet)
      return
    }
    guard flags.isOn(TraefikFlags.nginx + "strictvalidatepathtype") != false else { return nil }
    for (ruleIndex, rule) in ingress.spec.rules.enumerated() {
      if let pathIndex = rule.paths.firstIndex(where: Self.hasWrongType) {
        self = .pathType(rule: ruleIndex, path: pathIndex)
        return
      }
    }
    return nil
  }

  private static func hasWrongType(_ path: Ingress.Path) -> Bool {
    path.pathType != Ingress.freeType
      && !path.path.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-/".contains($0)) }
  }
}
