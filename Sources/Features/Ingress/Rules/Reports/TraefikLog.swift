package import Basics

/// The errors in Traefik's log. Its API lists only the routes that a provider has made, so only the
/// log says why a provider has left out an Ingress or a middleware.
///
/// An error stays in the log after its cure. So it explains a missing route, and proves none.
package struct TraefikLog: Equatable, Sendable {
  /// The errors that cost an Ingress no route.
  private static let harmless = ["updating ingress status", "Error configuring TLS"]

  /// The last error about each Ingress, by its full name.
  package private(set) var ingresses: [String: String] = [:]
  /// The last error about each middleware, by its name without the provider.
  package private(set) var middlewares: [String: String] = [:]

  package init() {}

  /// Notes a line of the default format.
  package mutating func add(line: Substring) {
    guard line.contains("ERR") else { return }
    var rest = withoutColours(line).unicodeScalars[...]
    var message: [String] = []
    var fields: [String: JSONValue] = [:]
    while !rest.isEmpty {
      let word = rest.prefix { $0 != " " && $0 != "=" }
      rest = rest[word.endIndex...]
      if rest.popFirst() == "=" {
        fields[String(word)] = .string(takeQuoted(from: &rest) ?? Self.takeWord(from: &rest))
      } else if fields.isEmpty {
        message.append(String(word))
      }
    }
    // The time and the level come first.
    guard message.dropFirst().first == "ERR" else { return }
    fields["level"] = "error"
    fields["message"] = .string(message.dropFirst(2).joined(separator: " "))
    add(entry: JSONValue(fields: fields))
  }

  /// Notes a line of the format `json`.
  package mutating func add(entry: JSONValue) {
    guard entry["level"] == "error" else { return }
    let parts = [entry["message"].text, entry["error"].text].filter { !$0.isEmpty }
    let words = withoutPasswords(parts.joined(separator: ": "))
    let ingress = entry["ingress"].text
    if entry["middlewareName"] != .null {
      middlewares[String(entry["middlewareName"].text.prefix { $0 != "@" })] = words
    } else if ingress.contains("/") {
      // The provider for nginx may name a single path, as `NAMESPACE/NAME rule-0 path-0`.
      ingresses[String(ingress.prefix { $0 != " " })] = words
    } else if !ingress.isEmpty, !Self.harmless.contains(where: words.contains) {
      ingresses["\(entry["namespace"].text)/\(ingress)"] = words
    }
  }

  /// Takes over the errors of a later reading. Those that have left the log's end stay.
  package mutating func merge(_ later: TraefikLog) {
    ingresses.merge(later.ingresses) { _, new in new }
    middlewares.merge(later.middlewares) { _, new in new }
  }

  private static func takeWord(from text: inout Substring.UnicodeScalarView) -> String {
    let word = text.prefix { $0 != " " }
    text = text[word.endIndex...]
    return String(word)
  }
}
