// Measures what etcd's alerts ask about a member.

import Basics
import Datastore
import Raft
import Replication
import Synchronization

/// Confined to the datastore's event loop, except for `flushes`.
struct DatastoreMeter {
  fileprivate var measured = EtcdMeasurements()
  let flushes: FlushTimes
  private var leader: PeerID?
  /// For each peer, the last heartbeat that was timed.
  private var probes: [PeerID: (context: UInt64, sent: Instant, isAnswered: Bool)] = [:]
  /// The pause between two timed heartbeats, and when one counts as lost.
  private static let probe = (pause: Duration.seconds(1), limit: Duration.seconds(10))

  init(clock: @escaping @Sendable () -> Instant) { flushes = FlushTimes(clock: clock) }

  mutating func record(_ effects: DatastoreEffects, leader: PeerID?, at now: Instant) {
    if leader != self.leader, leader != nil { measured.leaderChanges += 1 }
    self.leader = leader
    for (_, answer) in effects.answers {
      switch answer {
      case .timedOut, .tooMany: measured.failedProposals += 1
      case .result, .malformed: break
      }
    }
    for message in effects.messages {
      // Only the heartbeat for a read has a number by which its answer is known.
      guard case .heartbeat(let heartbeat) = message.body, heartbeat.context != 0 else { continue }
      if let last = probes[message.to] {
        let wait = last.isAnswered ? Self.probe.pause : Self.probe.limit
        guard now >= last.sent + wait, heartbeat.context != last.context else { continue }
      }
      probes[message.to] = (heartbeat.context, now, false)
    }
  }

  mutating func received(_ message: Message, at now: @autoclosure () -> Instant) {
    guard case .heartbeatResponse(let response) = message.body, let probe = probes[message.from],
      probe.context == response.context, !probe.isAnswered
    else { return }
    probes[message.from]?.isAnswered = true
    measured.roundTrips[message.from, default: Histogram()].record(from: probe.sent, to: now())
  }
}

/// How long the records' thread took to write them.
final class FlushTimes: Sendable {
  fileprivate let histogram = Mutex(Histogram())
  private let clock: @Sendable () -> Instant

  fileprivate init(clock: @escaping @Sendable () -> Instant) { self.clock = clock }

  func measure(_ write: () throws -> Void) rethrows {
    let start = clock()
    try write()
    let end = clock()
    histogram.withLock { $0.record(from: start, to: end) }
  }
}

extension DatastoreNode {
  /// The link to a peer has dropped frames, because it is closed or full.
  package func dropped(frames count: Int, to peer: UInt64) {
    meter.measured.sendFailures[peer, default: 0] += count
  }

  package var measurements: EtcdMeasurements {
    var measured = meter.measured
    measured.sizeLimit = sizeLimit
    measured.syncs = appender?.syncs ?? Histogram()
    measured.flushes = meter.flushes.histogram.withLock { $0 }
    return measured
  }
}
