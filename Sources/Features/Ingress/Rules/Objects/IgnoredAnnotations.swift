import Basics
import Membership

/// The annotations that work on other clusters, and that a provider passes over in silence.
enum IgnoredAnnotations {
  private static let prefixes = [
    Ingress.nginxPrefix, Ingress.traefikPrefix, "ingress.kubernetes.io/", "nginx.org/",
    "nginx.com/", "haproxy.org/",
  ]

  /// What the provider for nginx follows, in Traefik 3.7.1 to 3.7.15.
  private static let followedForNginx = Set(
    """
    affinity affinity-canary-behavior allowlist-source-range app-root auth-method auth-realm
    auth-response-headers auth-secret auth-secret-type auth-signin auth-snippet
    auth-tls-pass-certificate-to-upstream auth-tls-secret auth-tls-verify-client auth-type auth-url
    backend-protocol canary canary-by-cookie canary-by-header canary-by-header-pattern
    canary-by-header-value canary-weight canary-weight-total client-body-buffer-size
    configuration-snippet cors-allow-credentials cors-allow-headers cors-allow-methods
    cors-allow-origin cors-expose-headers cors-max-age custom-headers custom-http-errors
    default-backend enable-access-log enable-cors enable-global-auth force-ssl-redirect
    from-to-www-redirect limit-burst-multiplier limit-connections limit-rpm limit-rps
    permanent-redirect permanent-redirect-code proxy-body-size proxy-buffer-size proxy-buffering
    proxy-buffers-number proxy-connect-timeout proxy-http-version proxy-max-temp-file-size
    proxy-next-upstream proxy-next-upstream-timeout proxy-next-upstream-tries proxy-read-timeout
    proxy-request-buffering proxy-send-timeout proxy-ssl-name proxy-ssl-secret
    proxy-ssl-server-name proxy-ssl-verify rewrite-target server-alias server-snippet
    service-upstream session-cookie-domain session-cookie-expires session-cookie-max-age
    session-cookie-name session-cookie-path session-cookie-samesite session-cookie-secure
    ssl-passthrough ssl-redirect temporal-redirect temporal-redirect-code upstream-hash-by
    upstream-vhost use-regex whitelist-source-range x-forwarded-prefix
    """.split(whereSeparator: \.isWhitespace).map { Ingress.nginxPrefix + $0 })

  /// Returns their keys, in order.
  static func of(_ ingress: Ingress, with provider: IngressProvider) -> [String] {
    ingress.metadata.annotations.filter { key, value in
      prefixes.contains(where: key.hasPrefix) && !isFollowed(key, by: provider)
        && !asksForNothing(key, value)
    }.keys.sorted()
  }

  private static func isFollowed(_ key: String, by provider: IngressProvider) -> Bool {
    provider == .nginx
      ? followedForNginx.contains(key) : key.hasPrefix(Ingress.traefikPrefix + "router.")
  }

  /// Such an annotation describes what happens without it.
  private static func asksForNothing(_ key: String, _ value: String) -> Bool {
    value.isEmpty || TypedValue.truth(value) == false
      || IngressProtection.allowLists.contains(key) && IngressProtection.admitsEverybody(value)
      || key == Ingress.nginxPrefix + "backend-protocol" && value == "HTTP"
  }
}
