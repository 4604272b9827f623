package import Basics

/// A join token. The log keeps it after it is used up, expired or revoked, so that a late joiner is
/// told which of these happened, when, and who did it.
package struct Token: Hashable, Sendable, Identifiable {
  /// A node that the token admitted.
  package struct Redemption: Hashable, Sendable {
    package var node: NodeID
    package var name: String
    package var index: UInt64
    package var time: Timestamp
    package init(node: NodeID, name: String, index: UInt64, time: Timestamp) {
      self.node = node
      self.name = name
      self.index = index
      self.time = time
    }
  }
  package struct Revocation: Hashable, Sendable {
    package var index: UInt64
    package var time: Timestamp
    package var actor: String
    package init(index: UInt64, time: Timestamp, actor: String) {
      self.index = index
      self.time = time
      self.actor = actor
    }
  }
  /// The state of a token. If several apply, revoked comes before used up, and used up before
  /// expired.
  package enum State: UInt8, Hashable, Sendable {
    case active = 1
    case usedUp = 2
    case expired = 3
    case revoked = 4
  }

  package var issued: TokenIssued
  package var index: UInt64
  package var time: Timestamp
  package var actor: String
  /// The nodes that it admitted, in log order.
  package var redemptions: SharedArray<Redemption>
  package var revocation: Revocation?

  package init(
    issued: TokenIssued, index: UInt64, time: Timestamp, actor: String,
    redemptions: SharedArray<Redemption> = [], revocation: Revocation? = nil
  ) {
    self.issued = issued
    self.index = index
    self.time = time
    self.actor = actor
    self.redemptions = redemptions
    self.revocation = revocation
  }

  package var id: TokenID { issued.id }

  /// The number of nodes that it still admits; nil for any number.
  package var remaining: Int? {
    issued.uses == 0 ? nil : max(0, Int(issued.uses) - redemptions.count)
  }

  /// The roles that its secrets admit, sorted.
  package var roles: [NodeRole] {
    Set(issued.secrets.flatMap(\.roles)).sorted { $0.rawValue < $1.rawValue }
  }

  /// Returns the state at a time. The token is expired from `expires` on.
  package func state(at now: Timestamp) -> State {
    if revocation != nil { return .revoked }
    if remaining == 0 { return .usedUp }
    if let expires = issued.expires, now >= expires { return .expired }
    return .active
  }

  /// Returns the state by the leader's clock and the time of the log, which may be ahead. The later
  /// of the two counts if log time has advanced since the token was issued, so that a clock that
  /// falls behind does not revive an expired token.
  package func state(at clock: Timestamp, recorded: Timestamp) -> State {
    state(at: recorded > time ? max(clock, recorded) : clock)
  }
}

extension TokenIssued {
  func requireValid(at now: Timestamp) throws(Refusal) {
    guard !secrets.isEmpty, Set(secrets.map(\.hash)).count == secrets.count else {
      throw .tokenInvalid("it needs one or more different secrets")
    }
    for secret in secrets {
      let raw = secret.roles.map(\.rawValue)
      guard !raw.isEmpty, raw == Set(raw).sorted() else {
        throw .tokenInvalid("each secret must admit one or more roles, in order")
      }
    }
    if let expires, expires <= now {
      throw .tokenInvalid("its expiry at \(expires.rfc3339) is in the past")
    }
  }
}
