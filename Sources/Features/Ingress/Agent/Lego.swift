import Basics
import Membership
import Platform
import Replay
import Rules

/// How lego 4 is called for one order, and what its output means.
struct Lego {
  let order: CertificateOrder
  let email: String
  /// Has its files, and goes after the order.
  let workingDirectory: String
  /// The operator's credentials.
  var variables: [String: String] = [:]

  /// lego finds the account of this key at the CA, or opens one.
  var accountKey: String {
    let host = order.directory.split(separator: "/").dropFirst().first ?? ""
    return
      "\(workingDirectory)/accounts/\(host.replacing(":", with: "_"))/\(email)/keys/\(email).key"
  }

  /// Returns the path of the `crt` or the `key` that it writes.
  func result(_ kind: String) -> String { "\(workingDirectory)/certificates/site.\(kind)" }

  /// - Parameter acceptsTerms: without this, lego starts its provider, asks about the terms of
  ///   service, and ends before it opens an account.
  func arguments(_ setup: KubernetesSetup, webRoot: String, acceptsTerms: Bool = true) -> [String] {
    // The delay is for the pods and the routes that muster's own try has not met. Traefik applies
    // changes two seconds apart.
    var challenge = ["--http", "--http.webroot=\(webRoot)", "--http.delay=3s"]
    if let provider = setup[\.acmeDNS] {
      challenge = ["--dns=\(provider)"] + setup[\.acmeResolvers].map { "--dns.resolvers=\($0)" }
    }
    let common = [
      "--email=\(email)", "--server=\(order.directory)", "--path=\(workingDirectory)",
      "--filename=site", "--cert.timeout=120",
    ]
    let terms = acceptsTerms ? ["--accept-tos"] : []
    return terms + common + challenge + order.names.map { "--domains=\($0)" } + ["run"]
  }

  /// Returns whether lego has met a limit of the CA. It would then sleep until that ends.
  static func isRateLimited(_ errors: [UInt8]) -> Bool {
    guard errors.last == UInt8(ascii: "\n") else { return false }
    let last = String(decoding: errors.suffix(4096), as: UTF8.self).split(separator: "\n").last
    return last?.contains("[WARN] retry: ") == true && last?.contains(":rateLimited") == true
  }

  /// Judges a run that has not accepted the terms.
  /// - Returns: a note if that run has shown nothing.
  /// - Throws: lego's reason if the provider does not start.
  func judgeTrial(of provider: String, _ output: ProgramOutput, program: String) throws(Failure)
    -> String?
  {
    if output.text.contains("Do you accept the TOS") { return nil }
    guard case .exited = output.ending, !output.errors.isEmpty else {
      let ending = output.ending == .timedOut ? "not ended in time" : "ended without a reason"
      return "note: muster could not find out whether lego can use the provider \(provider): "
        + "lego has \(ending)"
    }
    let reason = failure(output.errors, ending: "has ended without a reason").problem
    if reason.hasPrefix("unrecognized DNS provider") {
      throw Failure(
        "lego has no provider \(quoted(provider)). Their names are in lower case. To list them: "
          + "\(program) dnshelp", .refused)
    }
    throw Failure(
      "lego cannot start with the provider \(provider): \(escapedForDisplay(reason, upTo: 500)). "
        + "Give acme.credentials=FILE in the same command. To list the variables: "
        + "\(program) dnshelp --code \(provider)", .refused)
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
      "[WARN] retry: ", "invalid authorization: ", "urn:ietf:params:acme:error:",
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
        date.flatMap { Timestamp(rfc3339: $0) } ?? order.time + .seconds(3600)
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
