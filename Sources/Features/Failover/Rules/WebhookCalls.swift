/// How one API server's calls of a webhook have ended, counted since that server's start.
package struct WebhookCalls: Equatable, Sendable {
  /// All that the metrics say about which webhook was called.
  package struct Callee: Hashable, Sendable {
    let name: String
    let isMutating: Bool
  }

  /// The start of the names of the metrics that `parse` reads.
  package static let metricPrefix: String = "apiserver_admission_webhook_re"

  /// The calls that the webhook has answered, whether it admitted the request or denied it.
  var answers = 0.0
  /// The requests that were refused, by the webhook or for lack of its answer.
  var refusals = 0.0

  /// Reads lines of an API server's `/metrics`.
  package static func parse(_ lines: [String]) -> [Callee: WebhookCalls] {
    var all: [Callee: WebhookCalls] = [:]
    for line in lines {
      // The values of these labels have none of the separators.
      let words = line.split { "{,} ".contains($0) }
      guard let count = words.last.flatMap({ Double($0) }),
        let name = words.first(where: { $0.hasPrefix(#"name=""#) })?.dropFirst(6).dropLast()
      else { continue }
      let callee = Callee(name: String(name), isMutating: words.contains(#"type="admit""#))
      switch words[0] {
      case "apiserver_admission_webhook_request_total" where words.contains(#"rejected="true""#):
        all[callee, default: .init()].refusals += count
      case "apiserver_admission_webhook_request_total" where words.contains(#"code="200""#),
        "apiserver_admission_webhook_rejection_count"
      where words.contains(#"error_type="no_error""#):
        all[callee, default: .init()].answers += count
      default: break
      }
    }
    return all
  }
}
