// The past never looks better than it was: whatever the log says about a second, its voters were at
// least as well within ten seconds of it, as some leader with a quorum observed them.

package import Basics
import Membership
package import Projections
import Raft
import Replication

/// What the leaders have observed, by the true time.
struct LiveObservations {
  private static let interval = 100 * millisecond

  /// By second: each set of unfit servers that a leader with a quorum has observed. Never iterated.
  private(set) var unfit: [UInt64: Set<Set<NodeID>>] = [:]
  private(set) var lastSecond: UInt64 = 0
  private var nextSample: UInt64 = 0

  mutating func sample(_ leader: Replica, at now: UInt64) {
    guard now >= nextSample else { return }
    nextSample = now + Self.interval
    let observation = leader.observation
    guard Verdict(leader.cluster, observation).quorumHeld else { return }
    lastSecond = now / second
    let servers = leader.cluster.controlPlane.map(\.id)
    unfit[lastSecond, default: []].insert(Set(servers.filter { observation[$0] != .fit }))
  }
}

extension World {
  /// The seconds by which the past may be off: the delay of a trouble, and the error of a clock.
  private static let tolerance = UInt64(Trouble.delay.wholeSeconds) + 2

  /// Calls `body` with each time of an ascending list, and what the log says about it.
  /// - Parameter readsNotes: False plants a bug: the notes about the whole cluster are left out.
  package func replayPast(
    at times: [Timestamp], readsNotes: Bool = true, _ body: (Timestamp, PastAvailability) -> Void
  ) {
    var later = LaterEvidence()
    for (previous, event) in zip(history, history.dropFirst()) {
      if !readsNotes, case .trouble(.ended(let note, _)) = event.envelope.event, note.node == nil {
        continue
      }
      later.add(event, after: previous.envelope.time)
    }
    var state = Cluster(remembersCommands: false)
    var rest = history[...]
    for time in times {
      while let next = rest.first, next.envelope.time <= time {
        // `Invariants` have folded the same events.
        _ = state.evolve(rest.removeFirst())
      }
      if state.isFormed { body(time, PastAvailability(state, at: time, later)) }
    }
  }

  /// Compares each second of the past with what was observed. A clock that has jumped has put the
  /// events at other times, so such a world proves nothing.
  package func checkPast() {
    guard violation == nil, statistics.faults[FaultKind.clockJump.rawValue] == 0 else { return }
    // What has failed in the last seconds is not recorded yet.
    let end = max(liveObservations.lastSecond, Self.tolerance) - Self.tolerance
    let times = (0...end).map { NodeClock.wall(at: $0 * second) }
    replayPast(at: times) { time, past in
      guard past.doubt == nil else { return statistics.unknownSeconds += 1 }
      statistics.knownSeconds += 1
      let middle = UInt64((time - NodeClock.wall(at: 0)).wholeSeconds)
      let near = middle - min(middle, Self.tolerance)...middle + Self.tolerance
      // The voters may be others at that time, so the same voters are judged by each observation.
      let halves = past.verdict.counted.halves.map(\.voters)
      let best = near.flatMap { liveObservations.unfit[$0] ?? [] }.map { unfit in
        let fit = Set(halves.joined()).subtracting(unfit)
        return FaultTolerance(
          voters: halves[0], outgoing: Array(halves.dropFirst().joined()), healthy: fit
        ).canLose
      }.max()
      guard violation == nil, past.verdict.quorumHeld, past.verdict.canLose > best ?? -1 else {
        return
      }
      violation = Violation(
        .honestPast,
        "at \(middle) s the log's quorum can lose \(past.verdict.canLose), and the leaders "
          + "saw \(best.map { "at most \($0)" } ?? "no quorum")")
    }
  }

  /// In every third world, keeps one, some or all servers off for longer than the past may be off.
  /// The other faults are too short for that.
  func playLongOutage() {
    var dice = SplitMix64(seed: options.seed, stream: 9)
    guard violation == nil, statistics.faults[FaultKind.clockJump.rawValue] == 0,
      dice.chance(percent: 33)
    else { return }
    let share: UInt64 = dice.pick([30, 60, 100]) ?? 100
    writeTrace("a long outage")
    for node in nodes where node.isUp && dice.chance(percent: share) {
      kill(node)
      if dice.chance(percent: 30) { run(for: dice.below(9 * second)) }
    }
    run(for: 28 * second)
    heal()
    recover()
  }
}
