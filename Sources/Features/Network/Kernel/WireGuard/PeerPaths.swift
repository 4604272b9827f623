import Membership

/// The ways between the pods of two nodes. Both ends find the same, from their records in the log.
struct PeerPaths: Equatable, Sendable {
  /// Whether plain packets are neither sent nor accepted.
  let isSealed: Bool
  /// Whether WireGuard carries the packets of pods, and those to the probes.
  let encryptsPods: Bool
  let encryptsProbes: Bool

  /// - Parameter haveKeys: whether both have a key.
  init(_ one: NodeEncryption.Stage, _ other: NodeEncryption.Stage, haveKeys: Bool) {
    let stages: Set = [one, other]
    isSealed = stages.contains(.sealed)
    encryptsPods = isSealed || haveKeys && stages.isSubset(of: [.sending, .opening])
    encryptsProbes = isSealed || haveKeys && stages.isSubset(of: [.testing, .sending])
  }
}
