// The options of a world, and how a seed chooses them.

import Raft

/// A kind of fault, apart from those of single frames.
package enum FaultKind: Int, Sendable, CaseIterable {
  case crash, loss, pause, partition, oneWay, reset, diskFull, slowDisk, clockJump
  /// A disk is restored to an earlier start, or emptied.
  case restoredDisk
  /// A damaged log was repaired by cutting it off before the damage.
  case damage

  /// The name in output for people.
  package var name: String {
    switch self {
    case .crash: "crash"
    case .loss: "machine lost"
    case .pause: "pause"
    case .partition: "partition"
    case .oneWay: "one-way cut"
    case .reset: "link reset"
    case .diskFull: "disk full"
    case .slowDisk: "slow disk"
    case .clockJump: "clock jump"
    case .restoredDisk: "disk put back"
    case .damage: "damaged log"
    }
  }
}

/// Everything that defines a world.
package struct WorldOptions: Sendable {
  /// Determines all random choices.
  package var seed: UInt64
  /// How long there are faults and requests, in simulated nanoseconds.
  package var duration: UInt64 = 30 * second
  /// The number of control-plane nodes that the workload aims at.
  package var controlPlane = 5
  /// The number of workers that it aims at.
  package var workers = 3
  /// The mean time between requests; 0 for none.
  package var requestInterval: UInt64 = 0
  /// The maximum number of requests before the faults end.
  package var requestLimit = Int.max
  /// The mean time between faults of each kind, by `FaultKind.rawValue`; 0 for none.
  package var faultIntervals = [UInt64](repeating: 0, count: FaultKind.allCases.count)
  /// How many of a million disk writes end in a crash, during or just after them.
  package var crashAtWriteRate: UInt64 = 0
  /// How long a crashed node stays down.
  package var downtime: ClosedRange<UInt64> = 5 * millisecond...8 * second
  /// Frames lost, out of a million.
  package var lossRate: UInt64 = 0
  /// Frames sent twice, out of a million.
  package var duplicationRate: UInt64 = 0
  /// Frames with flipped bits, out of a million.
  package var corruptionRate: UInt64 = 0
  /// Frames that arrive up to three seconds late, out of a million.
  package var stragglerRate: UInt64 = 1_000
  /// Whether frames on one link may overtake each other, and outlive a crash of either end.
  package var reorders = false
  /// The usual delay of a frame.
  package var delay: ClosedRange<UInt64> = 100 * microsecond...2 * millisecond
  /// The usual duration of a disk transaction.
  package var diskTime: ClosedRange<UInt64> = 200 * microsecond...3 * millisecond
  /// Whether frames are encoded and decoded.
  package var encodes = true
  /// The maximum clock drift, in parts per million.
  package var drift: UInt64 = 0
  /// `Replica.Options.damping`. Workers count as alive for three times as long.
  package var damping: UInt64 = 10 * second
  /// `Machine.Options.maxMessageBytes`: with a small value an acknowledgement covers only a part of
  /// the log.
  package var maxMessageBytes = 1 << 20
  /// `Machine.Options.maxInflightMessages`.
  package var maxInflightMessages = 64
  /// `Machine.Options.maxUncommittedBytes`.
  package var maxUncommittedBytes = 16 << 20
  /// The percentage of requests that are reads.
  package var readShare: UInt64 = 20
  /// Whether clients use maintenance, policy changes, promotions and demotions.
  package var upkeep = false
  /// Whether another disk may be restored while earlier ones still catch up.
  package var restoresMoreDisks = false
  /// Whether voters campaign soon after a start, as in production, instead of after the election
  /// timeout.
  package var electsAtStart = true
  /// The percentage of worlds in which a minority of the voters stays down at first when the faults
  /// end.
  package var absenceShare: UInt64 = 0
  /// Whether the invariants include reads. False if a test checks the clients' results itself.
  package var checksReads = true
  /// Whether each node runs its datastore too, with clients and faults of its files.
  package var hasObjects = false
  /// A planted bug around the datastores.
  package var datastoreBug: DatastoreBug?
  /// A planted bug outside the replicas.
  package var plantedBug: PlantedBug?
  /// A planted bug inside the replicas.
  package var faultInjection: FaultInjection?

  /// Creates options for a world without faults or requests, as scripted scenarios need it.
  package init(seed: UInt64) { self.seed = seed }

  /// Returns the mean time between faults of a kind; 0 for none.
  package func interval(_ kind: FaultKind) -> UInt64 { faultIntervals[kind.rawValue] }

  /// Returns random options for a seed: the kinds of faults, their rates, and all sizes.
  /// - Parameter duration: How long there are faults and requests, in simulated nanoseconds. A
  ///   liveness check follows.
  package static func drawn(seed: UInt64, duration: UInt64) -> WorldOptions {
    var dice = SplitMix64(seed: seed, stream: 1)
    var options = WorldOptions(seed: seed)
    options.duration = duration
    options.controlPlane = 1 + dice.below(7)
    options.workers = dice.below(5)
    options.requestInterval = dice.spread(20 * millisecond, second)
    options.encodes = dice.chance(percent: 70)
    options.drift = dice.chance(percent: 50) ? dice.below(20_000) : 0
    options.damping = dice.chance(percent: 70) ? 2 * second : 10 * second
    if dice.chance(percent: 40) { options.crashAtWriteRate = dice.spread(200, 30_000) }
    if dice.chance(percent: 40) { options.lossRate = dice.spread(100, 100_000) }
    if dice.chance(percent: 30) { options.duplicationRate = dice.spread(100, 100_000) }
    options.reorders = dice.chance(percent: 40)
    if dice.chance(percent: 30) {
      let low = dice.spread(100 * microsecond, 20 * millisecond)
      options.delay = low...(low + dice.spread(millisecond, 100 * millisecond))
    }
    if dice.chance(percent: 30) {
      options.diskTime = millisecond...(millisecond + dice.spread(millisecond, 50 * millisecond))
    }
    for kind in FaultKind.allCases where dice.chance(percent: 55) {
      options.faultIntervals[kind.rawValue] = dice.spread(second, 20 * second)
    }
    if dice.chance(percent: 40) { options.maxMessageBytes = Int(dice.spread(1, 10_000)) }
    if dice.chance(percent: 40) { options.maxInflightMessages = 1 + dice.below(8) }
    if dice.chance(percent: 30) { options.maxUncommittedBytes = Int(dice.spread(256, 100_000)) }
    options.absenceShare = 30
    options.upkeep = true
    options.restoresMoreDisks = true
    if dice.chance(percent: 30) { options.corruptionRate = dice.spread(10, 10_000) }
    if dice.chance(percent: 20) { options.stragglerRate = dice.spread(1_000, 100_000) }
    return options
  }

  /// Returns options for a world in which no leader lasts: crashes during writes, short downtimes,
  /// slow frames.
  package static func violent(seed: UInt64, duration: UInt64) -> WorldOptions {
    var options = drawn(seed: seed, duration: duration)
    options.controlPlane = 5
    options.requestInterval = 60 * millisecond
    options.crashAtWriteRate = 30_000
    options.downtime = millisecond...500 * millisecond
    options.delay = millisecond...40 * millisecond
    options.reorders = true
    options.faultIntervals[FaultKind.partition.rawValue] = 2 * second
    options.faultIntervals[FaultKind.reset.rawValue] = 500 * millisecond
    return options
  }

  /// Whether the network may change frames.
  var altersFrames: Bool { plantedBug == .altersEntries || plantedBug == .turnsVotes }
}
