// JSON types about dead machines and floating addresses.

/// A person vouches that a machine is off.
package struct FenceRequest: Codable, Sendable {
  package var target: String
  /// Whether pods may start elsewhere without the data in their `hostPath`.
  package var isForced: Bool
  package var reason: String

  package init(target: String, isForced: Bool, reason: String) {
    self.target = target
    self.isForced = isForced
    self.reason = reason
  }
}

/// The leader has a node renew its floating addresses.
package struct RenewalRequest: Codable, Sendable {
  /// The node that asks, and can confirm a worker's grants.
  package var leader: String
  /// The indexes of grants that their holders have given up.
  package var ended: [UInt64]

  package init(leader: String, ended: [UInt64]) {
    self.leader = leader
    self.ended = ended
  }
}

/// The addresses that a majority has just granted to a node.
package struct GrantList: Codable, Sendable {
  package struct Grant: Codable, Sendable {
    package var address: String
    package var index: UInt64
    package var after: UInt64

    package init(address: String, index: UInt64, after: UInt64) {
      self.address = address
      self.index = index
      self.after = after
    }
  }
  package var grants: [Grant]

  package init(_ grants: [Grant]) { self.grants = grants }
}

/// Whether a node could take a floating address.
package enum AddressFitness: String, Codable, Sendable {
  case fit, otherLink
  /// It would not serve the address: it stops, or has not quite started.
  case stopping
  /// A machine answers for it already.
  case taken
}
