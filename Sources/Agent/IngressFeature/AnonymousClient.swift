import Basics
import IngressRules
import Membership
import Platform

/// Asks for a site's pages as a stranger does.
enum AnonymousClient {
  /// The requests have no secret, and a site may have any certificate.
  private static let curl = [
    "curl", "--silent", "--insecure", "--globoff", "--max-time", "4", "--head",
    "--output", "/dev/null",
  ]

  /// Returns whether a site answers a request by HTTPS with a redirect to the same address; nil if
  /// it does not answer.
  static func hasRedirectLoop(at host: String) async throws -> Bool? {
    let address = "https://\(host)\(Redirects.checkPath)"
    let answer = try await LocalMachine.attempt(
      curl + ["--write-out", "%{http_code} %{redirect_url}", "--url", address])
    guard answer.code == 0, !answer.text.hasPrefix("5") else { return nil }
    return answer.text.hasSuffix(" " + address)
  }

  /// Returns the status with which the ingress answers a request; nil if it does not answer.
  static func status(of url: String, at ingress: Host) async throws -> Int? {
    let address = ingress.description.contains(":") ? "[\(ingress)]" : "\(ingress)"
    let answer = try await LocalMachine.attempt(
      curl + ["--write-out", "%{http_code}", "--connect-to", "::\(address):", "--url", url])
    return answer.code == 0 ? Int(answer.text) : nil
  }
}
