package import KubernetesObjects
import Membership
import PlainText

/// The provider of Traefik that serves an Ingress.
package enum IngressProvider { case standard, nginx }

extension Ingress {
  package static let classAnnotation = "kubernetes.io/ingress.class"
  package static let traefikPrefix = "traefik.ingress.kubernetes.io/"
  package static let nginxPrefix = "nginx.ingress.kubernetes.io/"

  package static let usualEntryPoints = ["web", "websecure"]

  /// Where the standard provider serves it.
  package var entryPoints: [String] {
    self[router: "entrypoints"].map(TypedValue.items) ?? Self.usualEntryPoints
  }

  /// Empty if it names none.
  package var className: String {
    spec.ingressClassName ?? metadata.annotations[Self.classAnnotation] ?? ""
  }

  /// An annotation for Traefik's router, like `priority`.
  package subscript(router option: String) -> String? {
    get { metadata.annotations["\(Self.traefikPrefix)router.\(option)"] }
    set { metadata.annotations["\(Self.traefikPrefix)router.\(option)"] = newValue }
  }

  /// An annotation for ingress-nginx, like `auth-type`.
  package subscript(nginx option: String) -> String? {
    metadata.annotations[Self.nginxPrefix + option]
  }

  /// Returns whether an annotation for ingress-nginx is `true`.
  package func isOn(nginx option: String) -> Bool { self[nginx: option]?.lowercased() == "true" }

  /// Whether its paths are regular expressions with the class `nginx`.
  package var asksForPatterns: Bool {
    isOn(nginx: "use-regex") || self[nginx: "rewrite-target"]?.isEmpty == false
  }
}
