import KubernetesObjects
import Membership

/// What Traefik's provider for the class `nginx` makes of all its Ingresses together.
struct NginxRules {
  /// Why the provider leaves out a whole Ingress.
  enum Omission {
    case snippet(String)
    /// A path with a pattern has the type `Prefix` or `Exact`.
    case pathType(rule: Int, path: Int)
  }

  private static let snippetFlag = "providers.kubernetesingressnginx.allowsnippetannotations"
  private static let strictFlag = "providers.kubernetesingressnginx.strictvalidatepathtype"

  private let allowsSnippets: Bool
  private let checksPathTypes: Bool
  /// No alias can take one of these hosts.
  private(set) var hosts: Set<String> = []
  /// One rewrite turns all prefixes of its host into regular expressions.
  private(set) var patternHosts: Set<String> = []

  /// - Parameter ingresses: those of the class.
  init(_ ingresses: [Ingress], _ setup: KubernetesSetup) {
    let flags = TraefikPod.chosenFlags(in: setup).compactMapValues { TypedValue.truth($0.value) }
    allowsSnippets = flags[Self.snippetFlag] == true
    checksPathTypes = flags[Self.strictFlag] != false
    for ingress in ingresses where omission(of: ingress) == nil && !ingress.isOn(nginx: "canary") {
      hosts.formUnion(ingress.spec.rules.map(\.host))
      if ingress.asksForPatterns { patternHosts.formUnion(ingress.spec.rules.map(\.host)) }
    }
  }

  /// Returns nil if the provider takes the Ingress.
  func omission(of ingress: Ingress) -> Omission? {
    let snippet = IngressGuard.snippets.first { ingress.metadata.annotations[$0]?.isEmpty == false }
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
  func hasRoutes(_ ingress: Ingress) -> Bool {
    omission(of: ingress) == nil && !ingress.isOn(nginx: "canary")
      && !ingress.isOn(nginx: "ssl-passthrough")
  }
}

extension Ingress {
  /// Returns whether an annotation for ingress-nginx is `true`.
  func isOn(nginx option: String) -> Bool { self[nginx: option]?.lowercased() == "true" }

  /// Whether its paths are regular expressions with the class `nginx`.
  var asksForPatterns: Bool {
    isOn(nginx: "use-regex") || self[nginx: "rewrite-target"]?.isEmpty == false
  }
}
