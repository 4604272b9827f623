import Basics

/// The URL of a receiver. It works as a password, so no text about it has a part of it.
package struct ReceiverURL: Equatable, Sendable {
  private static let sizeLimit = 2000
  /// Shorter parts of a URL hide nothing, and occur in any text.
  private static let shortestSecret = 4

  /// The whole URL.
  package let secret: String

  /// Returns nil unless the text is a URL with http or https, and without anything to escape.
  package init?(_ text: String) {
    secret = text
    let isPlain = text.utf8.allSatisfy { (33...126).contains($0) }
    let hasScheme = ["http://", "https://"].contains { text.lowercased().hasPrefix($0) }
    guard isPlain, hasScheme, text.utf8.count <= Self.sizeLimit, !server.isEmpty else { return nil }
  }

  /// Reads a file with one URL, and perhaps comments.
  package init?(file text: String) {
    let lines = text.split(whereSeparator: \.isNewline).map(TypedValue.trimmed)
    let content = lines.filter { !$0.isEmpty && !$0.hasPrefix("#") }
    guard content.count == 1 else { return nil }
    self.init(content[0])
  }

  /// Returns the file that the cluster keeps.
  /// - Parameter salt: random bytes. They keep the digest in the log from revealing the URL.
  package func file(salt: [UInt8]) -> [UInt8] { Array("# \(hex(salt))\n\(secret)\n".utf8) }

  /// Whether it names Alertmanager's API.
  package var isAlertmanager: Bool {
    withoutScheme.prefix { !"?#".contains($0) }.split(separator: "/").suffix(3)
      == ["api", "v2", "alerts"]
  }

  /// Returns a text of curl or of the receiver without the parts of this URL.
  package func hidden(in text: String) -> String {
    let parts = withoutScheme.split { "/:@?&=#[]".contains($0) }
    return parts.filter { $0.count >= Self.shortestSecret }.sorted { $0.count > $1.count }
      .reduce(text) { $0.replacing($1, with: "***") }
  }

  private var withoutScheme: Substring { secret.drop { $0 != "/" }.dropFirst(2) }

  /// The host and the port.
  private var server: Substring {
    let authority = withoutScheme.prefix { !"/?#".contains($0) }
    return authority.split(separator: "@", omittingEmptySubsequences: false).last ?? ""
  }
}
