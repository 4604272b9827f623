// Turns what fails now into what the log keeps. An alert may quote other programs, and the log
// keeps its text for ever, so whatever looks like a credential is taken out.

package import Basics
package import Membership

extension Trouble {
  /// The most characters of a cause, and of a fix.
  private static let textLimit = 600
  private static let secretNames = [
    "password", "passphrase", "secret", "token", "key", "signature",
  ]

  /// Creates the trouble of a failing condition.
  package init(_ alert: Alert, in cluster: Cluster, since: Timestamp) {
    let key = alert.key
    self.init(
      key, node: alert.node.flatMap { NodeID($0) } ?? cluster.node(named: key.subject)?.id,
      cause: Self.recordable(alert.text), fix: Self.recordable(alert.fix), since: since)
    // Its text has that condition, but a message or a row may show the fix alone.
    if alert.isOne(of: .fence) { fix = "only if that machine is off: \(fix)" }
    // A node must not speak in the place of the leader, or of another node's notes.
    if isNote || [Self.server, Self.worker, Self.writes].contains(key.condition) {
      self.key.condition = alert.kind
    }
  }

  /// Creates the trouble of a control-plane node that is not fit.
  package init(of node: NodeID, in cluster: Cluster, _ fitness: Fitness, since: Timestamp) {
    let name = cluster.name(of: node)
    let replacement = "muster join with --replace \(name) on the machine that takes its place"
    self.init(
      Key(Self.server, of: name), node: node, cause: "\(name) \(fitness.problem ?? "is not fit")",
      fix: fitness == .silent
        ? Self.fix(forSilent: name, else: replacement) : "on \(name): muster doctor",
      since: since, fitness: fitness)
  }

  /// Creates the trouble of a worker that is out of contact.
  package init(ofSilent worker: Member, since: Timestamp) {
    self.init(
      Key(Self.worker, of: worker.name), node: worker.id, cause: "\(worker.name) is out of contact",
      fix: Self.fix(forSilent: worker.name, else: "muster remove-node \(worker.name)"), since: since
    )
  }

  private static func fix(forSilent name: String, else command: String) -> String {
    "start \(name) again; if it is gone for good: \(command)"
  }

  /// Returns a text as one line of limited length, without credentials.
  private static func recordable(_ text: String) -> String {
    let words = text.split(whereSeparator: \.isWhitespace).map(String.init)
    let kept = zip([""] + words, words).map { previous, word in
      previous == "Bearer" || previous == "Basic" ? Envelope.redactedText : withoutSecret(word)
    }
    return escapedForDisplay(kept.joined(separator: " "), upTo: textLimit)
  }

  /// Removes the user and the query of a URL, and the value of something like `password=VALUE`.
  private static func withoutSecret(_ word: String) -> String {
    if let scheme = word.firstRange(of: "://") {
      let rest = word[scheme.upperBound...]
      let host = rest.lastIndex(of: "@").map(rest.index(after:)) ?? rest.startIndex
      return String(word[..<scheme.upperBound] + rest[host...].prefix { $0 != "?" })
    }
    guard let sign = word.firstIndex(of: "=") else { return word }
    let name = word[..<sign].lowercased()
    let value = word[sign...].dropFirst()
    // Advice has placeholders, like `backup.key=FILE`.
    let isPlaceholder = value.allSatisfy { $0.isUppercase || $0.isPunctuation }
    guard secretNames.contains(where: name.hasSuffix), !isPlaceholder else { return word }
    return word[...sign] + Envelope.redactedText
  }
}
