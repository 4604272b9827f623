import Basics
import Membership

/// The annotations that keep strangers out, here or on other clusters.
package enum IngressProtection {
  /// The provider for the class `nginx` follows these, and the standard one does not.
  package static let ofNginx = [
    "auth-type", "auth-url", "auth-tls-secret", "whitelist-source-range", "allowlist-source-range",
  ].map { Ingress.nginxPrefix + $0 }
  /// The standard provider follows these, and that for nginx does not.
  package static let ofTraefik = ["router.middlewares", "router.tls.options"].map {
    Ingress.traefikPrefix + $0
  }
  private static let ofNeither =
    ["denylist-source-range", "auth-tls-match-cn"].map { Ingress.nginxPrefix + $0 }
    + [
      "ingress.kubernetes.io/auth-type", "ingress.kubernetes.io/auth-url",
      "ingress.kubernetes.io/whitelist-source-range",
      Ingress.traefikPrefix + "auth-type", Ingress.traefikPrefix + "whitelist-source-range",
      "nginx.org/basic-auth-secret",
      "haproxy.org/auth-type", "haproxy.org/allow-list",
    ]
  /// Those of them that list the addresses that are admitted.
  static let allowLists = (ofNginx + ofNeither).filter {
    $0.hasSuffix("whitelist-source-range") || $0.contains("/allow")
  }
  /// The provider for nginx serves no Ingress with one of these.
  package static let snippets = ["configuration-snippet", "server-snippet", "auth-snippet"].map {
    Ingress.nginxPrefix + $0
  }

  /// A snippet counts as a protection if it has one of these. Most only set headers.
  static let restrictingWords = [
    "deny", "return", "rewrite", "internal", "auth_", "secure_link", "ssl_", "lua", "include ",
  ]

  /// nginx's patterns can have these, and Traefik drops a route with one.
  package static let lookarounds = ["(?=", "(?!", "(?<=", "(?<!"]

  /// A list with this range keeps nobody out. cert-manager gives one to its solvers.
  static let everybody = "0.0.0.0/0"

  static func admitsEverybody(_ list: String) -> Bool { TypedValue.items(list).contains(everybody) }

  /// Returns whether an Ingress has a protection that is meant for a provider.
  static func protects(_ ingress: Ingress, with provider: IngressProvider) -> Bool {
    let keys = provider == .nginx ? ofNginx + snippets : ofTraefik + misspelledKeys(of: ingress)
    return keys.contains { restricts($0, of: ingress) }
  }

  /// Traefik drops an Ingress with an annotation like `router.middleware`.
  private static func misspelledKeys(of ingress: Ingress) -> [String] {
    ingress.metadata.annotations.keys.filter { $0.hasPrefix(Ingress.traefikPrefix + "router.mid") }
  }

  private static func restricts(_ key: String, of ingress: Ingress) -> Bool {
    guard let value = ingress.metadata.annotations[key], !value.isEmpty else { return false }
    if snippets.contains(key) { return restrictingWords.contains { value.contains($0) } }
    return !allowLists.contains(key) || !admitsEverybody(value)
  }

  /// Returns the annotations that may keep strangers out, and the namespace in which they hold. It
  /// is empty for an Ingress without any.
  package static func annotations(of ingress: Ingress) -> [String: String] {
    let keys = ofNginx + snippets + ofTraefik + ofNeither + misspelledKeys(of: ingress)
    let given = ingress.metadata.annotations.filter { restricts($0.key, of: ingress) }
    guard keys.contains(where: given.keys.contains) else { return [:] }
    return given.filter { keys.contains($0.key) || $0.key.hasPrefix(Ingress.nginxPrefix + "auth-") }
      .merging(["namespace": ingress.metadata.namespace]) { given, _ in given }
  }

  /// Returns the protections that have no effect with a provider.
  package static func ignored(by provider: IngressProvider) -> [String] {
    (provider == .nginx ? ofTraefik : ofNginx + snippets) + ofNeither
  }

  /// Returns such an annotation of an Ingress; nil if it has none.
  package static func ignoredAnnotation(of ingress: Ingress, by provider: IngressProvider)
    -> String?
  {
    ignored(by: provider).first { restricts($0, of: ingress) }
  }
}
