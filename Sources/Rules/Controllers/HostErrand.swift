package import Basics

/// What any controller can ask its own machine about another host.
package enum HostErrand: Errand {
  case resolve(Host)
  /// Opens a TCP connection, and closes it.
  case connect(Host, port: UInt16)
  /// Reads from an API server's metrics how its calls of webhooks have ended.
  case countWebhookCalls(Address)

  /// What the machine has found.
  package enum Answer: Equatable, Sendable {
    /// The IP address of a name; the name itself if it has none.
    case resolved(Host)
    case accepts(Bool)
    case webhookCalls([WebhookCalls.Callee: WebhookCalls])
  }

  package var isReadOnly: Bool { true }
}
