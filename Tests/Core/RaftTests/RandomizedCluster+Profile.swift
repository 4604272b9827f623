import Raft

extension RandomizedCluster {
  /// In nanoseconds, like all times of a cluster.
  static let heartbeat: UInt64 = 10_000_000
  static let electionTimeout = 10 * heartbeat

  /// What happens to a random node, or to the whole cluster.
  enum Event {
    case deliver, deliverStraggler, partition, breakLink
    case takeEffects, write, apply, compact
    case tick, tickAll, leap
    case propose, proposeToLeader, proposeChange, read, repeatRead
    case transferLeader, forgetLeader, unreachable
    case crash, start, restart
  }

  /// The size of a cluster, its hosts, and how often each fault strikes.
  struct Profile {
    var nodes: PeerID
    /// The first voters are the nodes up to this one.
    var voters: PeerID
    var adjust: (inout Machine.Options) -> Void
    /// A prompt host carries out effects and applies entries at once, and reports what became of a
    /// snapshot. It saves its state only when it compacts, so its snapshots are old. A lazy host
    /// waits for events, reports nothing until the faults end, and saves each applied entry.
    var hasPromptHosts: Bool
    /// Whether leaders may remove themselves. The group may then wait for a leader that left (etcd
    /// issue 10563), which hosts avoid by a leadership transfer. Safety must hold all the same.
    var removesLeaders = false
    /// Each event takes up to this time.
    var pace: UInt64
    /// The percentages of messages that arrive in order, and that are lost.
    var inOrder: Int
    var loss: Int
    /// The time in which a cluster must work again once the faults have ended.
    var recoveryLimit: UInt64
    var weights: [(event: Event, weight: Int)]

    /// Three fixed voters with many crashes and snapshots. Some bugs are so rare that they need
    /// thousands of such small clusters.
    static var small: Profile {
      Profile(
        nodes: 3, voters: 3,
        adjust: {
          $0.maxMessageBytes = 1
          $0.maxInflightMessages = 4
        }, hasPromptHosts: true, pace: heartbeat * 4 / 10, inOrder: 0, loss: 8,
        recoveryLimit: 20 * electionTimeout,
        weights: [
          (.deliver, 500), (.write, 200), (.tick, 160), (.propose, 60), (.read, 30), (.compact, 15),
          (.deliverStraggler, 7), (.crash, 12), (.start, 11), (.leap, 3), (.breakLink, 2),
        ])
    }

    /// Six nodes with random options, whose configuration changes.
    static func changing(seed: UInt64) -> Profile {
      var random = SplitMix64(seed: ~seed)
      let voters: PeerID = [1, 3, 5].randomElement(using: &random) ?? 1
      let maxMessage = [1, 40, 1 << 20].randomElement(using: &random) ?? 1
      let maxInflight = [1, 3, 64].randomElement(using: &random) ?? 1
      let maxCommitted = [1, 60, 1 << 20].randomElement(using: &random) ?? 1
      let preVote = Bool.random(using: &random)
      return Profile(
        nodes: 6, voters: voters,
        adjust: {
          $0.maxMessageBytes = maxMessage
          $0.maxInflightMessages = maxInflight
          $0.maxCommittedBytes = maxCommitted
          $0.preVote = preVote
          $0.forgottenLeaderDelay = preVote ? 3 * heartbeat : nil
        }, hasPromptHosts: false, removesLeaders: seed.isMultiple(of: 4), pace: 0, inOrder: 80,
        loss: 5, recoveryLimit: 40 * electionTimeout,
        weights: [
          (.deliver, 300), (.takeEffects, 220), (.write, 140), (.apply, 60), (.tickAll, 80),
          (.proposeToLeader, 60), (.proposeChange, 40), (.restart, 8), (.partition, 6),
          (.transferLeader, 11), (.forgetLeader, 10), (.unreachable, 15), (.compact, 3),
          (.read, 27), (.repeatRead, 20), (.deliverStraggler, 7), (.breakLink, 2),
        ])
    }
  }
}
