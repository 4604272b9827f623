import Controllers
import History
import Membership
import Platform

/// How lego 4 is called for one order, and what its output means.
struct Lego {
  let order: CertificateOrder
  let email: String
  /// Has its files, and goes after the order.
  let folder: String
  /// The operator's credentials.
  var variables: [String: String] = [:]

  /// lego finds the account of this key at the authority, or opens one.
  var accountKey: String {
    let host = order.directory.split(separator: "/").dropFirst().first ?? ""
    return "\(folder)/accounts/\(host.replacing(":", with: "_"))/\(email)/keys/\(email).key"
  }

  /// Returns the path of the `crt` or the `key` that it writes.
  func result(_ kind: String) -> String { "\(folder)/certificates/site.\(kind)" }

  func arguments(_ setup: KubernetesSetup, webRoot: String) -> [String] {
    // The delay is for those pods of the ingress that muster's own try has not met.
    var challenge = ["--http", "--http.webroot=\(webRoot)", "--http.delay=1s"]
    if let provider = setup[\.acmeDNS] {
      challenge = ["--dns=\(provider)"] + setup[\.acmeResolvers].map { "--dns.resolvers=\($0)" }
    }
    let common = [
      "--accept-tos", "--email=\(email)", "--server=\(order.directory)", "--path=\(folder)",
      "--filename=site", "--cert.timeout=120",
    ]
    return common + challenge + order.names.map { "--domains=\($0)" } + ["run"]
  }

  /// Returns the outcome of a run that has failed.
  func failure(_ output: String, ending: String) -> OrderOutcome {
    let secrets = variables.values.filter { $0.count >= 8 }.sorted { $0.count > $1.count }
    let text = secrets.reduce(output) {
      $0.replacing($1, with: "***").replacing(Self.inAddress($1), with: "***")
    }
    // Its last message begins with a date, and may go on for several lines.
    let lines = text.split(separator: "\n")
    let last = lines[
      (lines.lastIndex { $0.prefix(4).allSatisfy(\.isNumber) && $0.count > 20 } ?? 0)...]
    let words = last.flatMap { $0.split(whereSeparator: \.isWhitespace) }.drop {
      $0.first?.isNumber == true
    }
    guard let first = words.first, first != "[INFO]" else {
      return OrderOutcome(.failure, problem: "lego \(ending)")
    }
    let message = words.joined(separator: " ")
    let hasAsked = text.contains("acme: Obtaining") || text.contains("urn:ietf:params:acme:error")
    let noise = [
      "Could not obtain certificates: ", "error: one or more domains had a problem: ",
      "invalid authorization: ", "urn:ietf:params:acme:error:",
    ]
    var outcome = OrderOutcome(
      hasAsked ? .failure : .nothing, problem: noise.reduce(message) { $0.replacing($1, with: "") })
    outcome.blamed = order.names.filter {
      message.contains("[\($0)]") || message.contains("\"\($0)\"")
    }
    if message.contains(":rateLimited") {
      // Let's Encrypt writes "retry after 2027-01-02 03:04:05 UTC".
      let date = message.firstRange(of: "retry after ").map {
        message[$0.upperBound...].prefix(19).replacing(" ", with: "T") + "Z"
      }
      outcome.retryAfter =
        date.flatMap { Timestamp(rfc3339: $0) }.map { $0.milliseconds / 1000 } ?? order.time + 3600
      outcome.blamed = []
    }
    return outcome
  }

  /// Returns a text as Go writes it into a URL.
  private static func inAddress(_ text: String) -> String {
    text.map { character in
      let encoded = percentEncoded(String(character))
      return encoded.hasPrefix("%") ? encoded.uppercased() : encoded
    }.joined()
  }
}
