import Basics
import IngressRules
import Membership
import Platform

/// Asks for a site's pages as a stranger does.
enum AnonymousClient {
  /// The requests have no secret, and a site may have any certificate.
  private static let curl = [
    "curl", "--silent", "--insecure", "--globoff", "--max-time", "4", "--output", "/dev/null",
  ]

  /// The status and the size with which Traefik answers the check by HTTPS. For a host with TLS
  /// options of its own, later versions say "Misdirected Request".
  private static let ownAnswers = ["200 2", "421 20"]

  /// Returns whether somebody other than the ingress answers for a site by HTTPS; nil if nobody
  /// answers.
  static func meetsProxy(at host: String) async throws -> Bool? {
    let answer = try await LocalMachine.attempt(
      curl + [
        "--max-filesize", "1024", "--write-out", "%{http_code} %{size_download}",
        "--url", "https://\(host)\(RedirectRoutes.checkPath)",
      ])
    guard let status = Int(answer.text.prefix(3)), status != 0 else { return nil }
    return !ownAnswers.contains(answer.text)
  }

  /// Returns the status with which the ingress answers a request; nil if it does not answer.
  static func status(of url: String, at ingress: Host) async throws -> Int? {
    let address = ingress.description.contains(":") ? "[\(ingress)]" : "\(ingress)"
    let answer = try await LocalMachine.attempt(
      curl + [
        "--head", "--write-out", "%{http_code}", "--connect-to", "::\(address):", "--url", url,
      ])
    return answer.code == 0 ? Int(answer.text) : nil
  }
}
