// Explains an invitation: who issued, used and revoked it, and when.

import Basics
import Membership

extension Why {
  /// - Parameters:
  ///   - now: the time at which the invitation may have expired.
  ///   - recorded: the time of the last event.
  static func invitation(
    _ history: EventHistory, _ token: Token, now: Timestamp, recorded: Timestamp
  ) throws -> Why {
    let name = "join token \(token.id)"
    let uses =
      token.issued.uses == 0 ? "any number of uses" : counted(Int(token.issued.uses), "use")
    var verdict = [
      "\(name) was issued at \(position(token.index, token.time)) by \(token.actor), for "
        + "\(NodeRole.plural(of: token.roles)), \(uses), "
        + (token.issued.expires.map { "until \($0.rfc3339)" } ?? "without an end")
    ]
    verdict += token.redemptions.map {
      "\($0.name) joined with \(name) at \(position($0.index, $0.time))"
    }
    if token.redemptions.isEmpty { verdict.append("nobody joined with \(name)") }
    switch token.state(at: now, recorded: recorded) {
    case .revoked:
      let end = token.revocation.map {
        ": it was revoked at \(position($0.index, $0.time)) by \($0.actor)"
      }
      verdict.append("\(name) admits nobody any more" + (end ?? ""))
    case .usedUp: verdict.append("\(name) admits nobody any more: it is used up")
    case .expired:
      let end = token.issued.expires.map { ": it expired at \($0.rfc3339)" }
      verdict.append("\(name) admits nobody any more" + (end ?? ""))
    case .active:
      verdict.append(
        "\(name) admits " + (token.remaining.map { counted($0, "more node") } ?? "any node")
          + (token.issued.expires.map { ", until \($0.rfc3339)" } ?? ""))
    }
    let citations: [Citation] =
      [(token.index, "\(name) was issued")]
      + token.redemptions.map { ($0.index, "\($0.name) joined with \(name)") }
      + [(token.revocation?.index, "\(name) was revoked")]
    return try Why(history, verdict: verdict, citing: citations, depth: 0)
  }
}
