import Basics

/// A receiver's answer to a request.
package struct ReceiverAnswer: Equatable, Sendable {
  /// A receiver cannot silence muster for longer.
  private static let longestPause = 900

  package let status: Int
  /// The pause that the receiver asks for.
  package private(set) var retryAfter: Duration?
  /// The body, in one line. It may repeat the URL.
  package let body: String

  /// Parses what `curl --include` prints; nil if that has no final answer.
  package init?(_ output: String) {
    let lines = output.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    func status(of line: Substring) -> Int? {
      line.hasPrefix("HTTP/")
        ? line.split(separator: " ").dropFirst().first.flatMap { Int($0) } : nil
    }
    let answer = lines.drop { (status(of: $0) ?? 0) < 200 }
    guard let code = answer.first.flatMap(status) else { return nil }
    self.status = code
    let headers = answer.prefix { !$0.isEmpty }
    body = answer.dropFirst(headers.count).filter { !$0.isEmpty }.joined(separator: " ")
    let name = "retry-after:"
    if let line = headers.first(where: { $0.lowercased().hasPrefix(name) }),
      let seconds = Int(TypedValue.trimmed(line.dropFirst(name.count))), seconds > 0
    {
      retryAfter = .seconds(min(seconds, Self.longestPause))
    }
  }

  /// Why the request does not count as delivered; nil if it does. It has nothing of the body.
  package var problem: String? {
    switch status {
    case 200..<300: nil
    // A client that follows a redirect may drop the body, and then be told that all is well.
    case 300..<400:
      "the receiver answered with a redirect (\(status)), which muster does not follow"
    default: "the receiver answered with the status \(status)"
    }
  }
}
