// In a round of backups, each node saves its volumes to the target, and then a control-plane node
// saves the cluster. So the cluster's backup has the claims of all saved volumes.
//
// A round does not wait for a slow backup. It lists that as unfinished, and a later round records
// its end.

package import Basics

/// The beginning of a round.
package struct RoundStart: Hashable, Sendable {
  /// The index of the previous event about a round; 0 if there is none.
  package var after: UInt64
  /// When the last round began that was for all nodes. The next one is due from it.
  package var regular: Timestamp
  /// The nodes that try again; nil if the round is for all.
  package var retried: [String]?
  /// Whether it is only for claims with an interval of their own.
  package var isFrequent: Bool = false

  package init(after: UInt64, regular: Timestamp, retried: [String]? = nil) {
    self.after = after
    self.regular = regular
    self.retried = retried
  }
}

/// One backup at the target.
package struct SavedData: Hashable, Sendable {
  /// How it was taken.
  package enum Kind: String, Codable, CaseIterable, Sendable {
    /// No program wrote meanwhile.
    case consistent
    /// Programs wrote meanwhile, so the files of a database may not fit together.
    case live
    /// Like `live`, after the pod's dump command has run.
    case dumped
  }

  /// Stands for the cluster in place of a volume's name, and of a node's.
  package static let cluster: String = "cluster"

  /// The volume's name, or `cluster`.
  package var name: String
  /// It has the writes from before this time.
  package var time: Timestamp
  package var kind: Kind
  /// Why it is not consistent.
  package var reason: String
  /// The full name of the volume's claim; empty if that is not known.
  package var claim: String = ""
  /// The index of the round in which it began. Only an event may have 0, for unknown.
  package var round: UInt64 = 0
  /// When its repository was found whole.
  package var checked: Timestamp?
  /// What the target has lost lately, and when that was found.
  package var loss: String = ""
  package var lossTime: Timestamp?
  /// Whether the target is on the same disk as the original.
  package var sharesDisk: Bool = false
  /// Whether an earlier backup of the cluster has its claim, so that no new one has to follow.
  package var isClaimSaved: Bool = false

  package init(_ name: String, at time: Timestamp, _ kind: Kind = .consistent, reason: String = "")
  {
    self.name = name
    self.time = time
    self.kind = kind
    self.reason = reason
  }
}

/// A backup that has failed, or still runs.
package struct UnfinishedBackup: Hashable, Sendable {
  /// The index of the round in which it began.
  package var round: UInt64
  /// When it began if it runs, or else when it failed.
  package var since: Timestamp
  package var isRunning: Bool = false
  /// Why the last attempt failed, and how many have failed in a row.
  package var problem: String = ""
  package var failures: UInt32 = 0

  package init(round: UInt64, since: Timestamp) {
    self.round = round
    self.since = since
  }
}

/// What a round has done.
package struct RoundOutcome: Hashable, Sendable {
  /// The key in `problems` for the cluster's own backup. No node has that name.
  package static let ofCluster: String = ""

  /// The index of the round's beginning.
  package var after: UInt64
  package var time: Timestamp
  package var saved: [SavedData] = []
  /// Why something is not saved, by the names of the nodes.
  package var problems: [String: String] = [:]
  /// The volumes that have had a backup, and have been deleted since.
  package var gone: [String] = []
  /// By the names of `SavedData`, also from earlier rounds.
  package var unfinished: [String: UnfinishedBackup] = [:]

  package init(after: UInt64, time: Timestamp) {
    self.after = after
    self.time = time
  }
}
