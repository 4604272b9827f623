// Tokens without their secrets.

package import Basics
package import Membership

/// What `muster token list` shows.
package struct TokenList: Hashable, Sendable {
  package struct TokenRow: Hashable, Sendable {
    package var id: TokenID
    package var roles: [NodeRole]
    /// The number of uses left; nil if unlimited.
    package var usesLeft: Int?
    /// The time of expiry; nil if it never expires.
    package var expires: Timestamp?
    package var state: Token.State
    /// The names of the nodes that joined with it, in the order of joining.
    package var admitted: [String]
    package var issuer: String
  }

  /// In the order of issue.
  package var rows: [TokenRow]

  package init(_ cluster: Cluster, now: Timestamp) {
    rows = cluster.tokens.map { token in
      TokenRow(
        id: token.id, roles: token.roles, usesLeft: token.remaining, expires: token.issued.expires,
        state: token.state(at: now, recorded: cluster.lastTime),
        admitted: token.redemptions.map(\.name), issuer: token.actor)
    }
  }

  /// Returns the columns `ID`, `ROLES`, `USES LEFT`, `EXPIRES`, `STATE`, `ADMITTED` and `ISSUER`.
  package func table() -> TextTable {
    TextTable(
      header: ["ID", "ROLES", "USES LEFT", "EXPIRES", "STATE", "ADMITTED", "ISSUER"],
      rows: rows.map { row in
        [
          row.id.description, row.roles.map(\.name).joined(separator: ","),
          row.usesLeft.map(String.init) ?? "any", row.expires?.rfc3339 ?? "never", row.state.name,
          row.admitted.isEmpty ? "<none>" : row.admitted.joined(separator: ","), row.issuer,
        ]
      })
  }
}

extension Token.State {
  package var name: String {
    switch self {
    case .active: "active"
    case .usedUp: "used up"
    case .expired: "expired"
    case .revoked: "revoked"
    }
  }
}
