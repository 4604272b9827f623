// How the roles wait for the datastore: both groups must have the same voters, or one of them could
// lose its majority while the other one has it. For the same reason, a voter is only healthy if it
// is fit in both.

import Basics
import Membership
import Raft

/// What the membership knows of its own datastore and, while it leads, of those of its peers.
struct DatastoreFitness: Sendable {
  typealias Condition = DatastoreProgress.Condition

  private var report: DatastoreProgress?
  private var reportTime: Instant = .zero
  /// What the peers have reported to this leader.
  var peers: [NodeID: Condition] = [:]

  /// Takes a report of this node's datastore.
  /// - Returns: Whether it is news.
  mutating func take(_ progress: DatastoreProgress, at now: Instant) -> Bool {
    let before = own(at: now)
    report = progress
    reportTime = now
    return progress != before
  }

  /// Returns the progress of this node's datastore; nil before its start. One that has stopped
  /// reporting hangs, and counts as ended.
  func own(at now: Instant) -> DatastoreProgress? {
    report?.isRepeated == true && now >= reportTime + SlowDiskDetector.limit ? .ended : report
  }

}

extension DatastoreProgress.Condition {
  /// How a follower names it to the leader.
  var reportedReason: UnhealthyReason? {
    switch self {
    case .fit: nil
    case .slow: .disk
    case .unfit, .broken: .datastore
    }
  }

  init(reportedAs reason: UnhealthyReason?) {
    self = reason == .datastore ? .unfit : reason == .disk ? .slow : .fit
  }
}

extension Replica {
  /// Returns the condition of this node's datastore, or that of a peer of this leader. Without a
  /// datastore, only a slow disk is a problem.
  func datastoreCondition(of node: NodeID) -> DatastoreProgress.Condition {
    guard cluster.datastore != nil else { return datastores.peers[node] == .slow ? .slow : .fit }
    guard node == options.node else { return datastores.peers[node] ?? .unfit }
    return datastores.own(at: now.monotonic)?.condition ?? .unfit
  }

  /// Whether the datastore has the voters of the newest assignment, so that the old ones may go.
  var datastoreHasNewVoters: Bool {
    cluster.datastore == nil || (datastores.own(at: now.monotonic)?.rolesIndex ?? 0) >= rolesIndex
  }

  /// Whether a write of an event has not returned for a long time.
  package var isDiskHanging: Bool {
    !diskFull && slowDiskDetector.hangingTime(at: now.monotonic) != nil
  }

  /// Why this node should get no clients; nil if it may. A slow node that still leads has no better
  /// one beside it.
  package var unfitness: String? {
    if diskFull || isDiskHanging { return "the disk takes no writes" }
    return switch datastoreCondition(of: options.node) {
    case .broken: "the datastore takes no writes here"
    case .slow: isLeader ? nil : "the disk is far too slow"
    case .fit, .unfit: nil
    }
  }
}
