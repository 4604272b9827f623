package import KubernetesObjects

/// What Traefik's provider for the class `nginx` makes of all its Ingresses together.
package struct NginxRules {
  /// Why the provider leaves out a whole Ingress.
  package enum Omission {
    case snippet(String)
    /// A path with a pattern has the type `Prefix` or `Exact`.
    case pathType(rule: Int, path: Int)
  }

  private static let snippetFlag = "providers.kubernetesingressnginx.allowsnippetannotations"
  private static let strictFlag = "providers.kubernetesingressnginx.strictvalidatepathtype"

  private let allowsSnippets: Bool
  private let checksPathTypes: Bool
  /// No alias can take one of these hosts.
  package private(set) var hosts: Set<String> = []
  /// One rewrite turns all prefixes of its host into regular expressions.
  package private(set) var patternHosts: Set<String> = []

  /// - Parameters:
  ///   - ingresses: those of the class.
  ///   - flags: the switches that the operator has given Traefik, by their names in lower case.
  package init(_ ingresses: [Ingress], flags: [String: Bool]) {
    allowsSnippets = flags[Self.snippetFlag] == true
    checksPathTypes = flags[Self.strictFlag] != false
    for ingress in ingresses where omission(of: ingress) == nil && !ingress.isOn(nginx: "canary") {
      hosts.formUnion(ingress.spec.rules.map(\.host))
      if ingress.asksForPatterns { patternHosts.formUnion(ingress.spec.rules.map(\.host)) }
    }
  }

  /// Returns nil if the provider takes the Ingress.
  package func omission(of ingress: Ingress) -> Omission? {
    let snippet = IngressProtection.snippets.first {
      ingress.metadata.annotations[$0]?.isEmpty == false
    }
    if let snippet, !allowsSnippets { return .snippet(snippet) }
    guard checksPathTypes else { return nil }
    for (ruleIndex, rule) in ingress.spec.rules.enumerated() {
      let pathIndex = rule.paths.firstIndex { path in
        path.pathType != IngressPath.freeType
          && !path.path.allSatisfy {
            $0.isASCII && ($0.isLetter || $0.isNumber || "._-/".contains($0))
          }
      }
      if let pathIndex { return .pathType(rule: ruleIndex, path: pathIndex) }
    }
    return nil
  }

  /// Returns whether the paths of an Ingress become HTTP routes.
  package func hasRoutes(_ ingress: Ingress) -> Bool {
    omission(of: ingress) == nil && !ingress.isOn(nginx: "canary")
      && !ingress.isOn(nginx: "ssl-passthrough")
  }
}
