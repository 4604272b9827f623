import Basics
import Membership

/// The provider of Traefik that serves an Ingress.
package enum IngressProvider { case standard, nginx }

extension Ingress {
  package static let classAnnotation = "kubernetes.io/ingress.class"
  package static let traefikPrefix = "traefik.ingress.kubernetes.io/"
  package static let nginxPrefix = "nginx.ingress.kubernetes.io/"
  static let redirectAnnotation = "muster/redirect"

  package static let usualEntryPoints = ["web", "websecure"]
  /// The type of a path whose meaning the provider chooses.
  static let freeType = "ImplementationSpecific"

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

  /// The priority that its owner has chosen for the standard provider.
  var ownPriority: Int? {
    guard let number = self[router: "priority"].flatMap({ Int($0) }), number != 0 else {
      return nil
    }
    return max(min(number, Int.max / 2), Int.min / 2)
  }

  /// Whether it asks muster to redirect plain HTTP to HTTPS.
  var asksForRedirect: Bool {
    metadata.annotations[Self.redirectAnnotation].flatMap(TypedValue.truth) == true
  }

  /// Whether the provider for nginx redirects its plain HTTP requests to HTTPS.
  var redirectsWithNginx: Bool {
    isOn(nginx: "force-ssl-redirect") || !spec.tls.isEmpty && self[nginx: "ssl-redirect"] != "false"
  }

  /// Whether the standard provider serves it only by TLS, on all of its entry points.
  var asksForTLS: Bool {
    self[router: "tls"].flatMap(TypedValue.truth)
      ?? metadata.annotations.keys.contains { $0.hasPrefix(Self.traefikPrefix + "router.tls.") }
  }

  /// Whether its paths are regular expressions with the class `nginx`.
  var asksForPatterns: Bool {
    isOn(nginx: "use-regex") || self[nginx: "rewrite-target"]?.isEmpty == false
  }

  /// The further hosts of its rules with the class `nginx`.
  var aliases: [String] {
    TypedValue.items(self[nginx: "server-alias"]?.lowercased() ?? "").filter { !$0.isEmpty }
  }

  /// Whether only the old annotation names its class. The standard provider takes no other name
  /// than `traefik` from that.
  var hasUnreadClass: Bool { spec.ingressClassName == nil && !["", "traefik"].contains(className) }

  /// A canary shares the routes of another Ingress, and a passthrough makes a TCP route.
  var hasOwnNginxRoutes: Bool { !isOn(nginx: "canary") && !isOn(nginx: "ssl-passthrough") }

  /// Returns whether it asks for client certificates, or for other TLS options of its own.
  func hasTLSOptions(with provider: IngressProvider) -> Bool {
    provider == .nginx
      ? self[nginx: "auth-tls-secret"] != nil
      : entryPoints.contains("websecure")
        && ![nil, "", "default"].contains(self[router: "tls.options"])
  }
}
