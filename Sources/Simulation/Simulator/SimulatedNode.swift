// A simulated machine with one agent.

package import Membership
package import Raft
package import Replication

/// A control-plane node in the world: its disk and clocks and, while it is up, its replica with the
/// host's state. A crash leaves only the disk.
package final class SimulatedNode {
  /// Its index in `World.nodes`.
  package let index: Int
  /// Its record as of its join.
  package let record: NodeRecord
  /// The only thing that survives a crash.
  package let disk = SimulatedDisk()
  /// Nil while the node is down.
  package var running: RunningAgent?
  /// The number of starts. Occurrences for an earlier start are ignored.
  package internal(set) var boot = 0
  /// The last start before a recovery or a restore. Its frames reach nobody.
  var fencedBoot = 0
  /// The disk as of the moment at which its datastore's files were copied.
  var snapshot: DiskCopy?
  /// What identifies the current start to peers.
  var greeting = PeerGreeting(boot: 0, nonce: 0)
  /// The boot number on the disk: raised at each start, and restored with the disk.
  var diskBoot = 0
  /// What the disk held at earlier starts.
  var earlierDisks: [(boot: Int, image: SimulatedDisk.Image)] = []
  /// What the disk held before it was restored or damaged. That data counted when it was
  /// acknowledged.
  var diskBeforeLoss: SimulatedDisk.Image?
  /// The last index that the node had acknowledged, as the repair of its log recorded it.
  var lostUpTo: UInt64?
  /// The peer records on the disk.
  var peerRecords: [PeerRecord] = []
  /// The last contact to a leader, if it is on the disk.
  var storedContact: LeaderContact?
  /// Whether the machine is gone for good.
  package internal(set) var isGone = false

  package var clock: NodeClock
  var dice: SplitMix64
  var host = HostState()
  /// Callers that wait for an answer, with their deadlines by this node's clock, in order of
  /// arrival.
  var calls: [(caller: Caller, deadline: UInt64)] = []
  package var diskFullUntil: UInt64 = 0
  package var diskSlowUntil: UInt64 = 0
  var diskHangsUntil: UInt64 = 0
  /// How long each sync takes in both Raft groups, as on a worn SD card; 0 for the usual time.
  var lastingSyncTime: UInt64 = 0

  // What the invariants have noted about this node.
  var seen = CheckedState()
  /// A violation that is reported only if the other checks find nothing more specific.
  var abstainerViolation: Violation?
  /// Since when its datastore can acknowledge nothing.
  var brokenSince: UInt64?

  /// What the host keeps in memory, and a crash resets.
  struct HostState {
    var inbox: [ReplicaInput] = []
    var runDue = false
    var pausedUntil: UInt64 = 0
    var wakeDue = UInt64.max
    /// Consecutive wakes without time passing.
    var idleWakes = 0
    /// The peer records to be stored with the next write.
    var unstoredPeerRecords: [PeerRecord]?
    /// By peer: the start from which its record of this node has arrived. Never iterated.
    var openStarts: [Int: Int] = [:]
    // The disk's queue.
    var waiting: [AppendJob] = []
    var writing: [AppendJob] = []
    /// Jobs that a disk with a planted bug reported as durable too early.
    var unsynced: [AppendJob] = []
    var isStalled = false
    var delays = ObservedDelays()
  }

  /// Holds the replica, which is large, so that it is never copied.
  package final class RunningAgent {
    package var replica: Replica
    var coordinator = DatastoreCoordinator()

    init(_ replica: Replica) { self.replica = replica }

    package var raft: Machine { _read { yield replica.raft } }
  }

  struct CheckedState {
    var term: Term = 0
    var commit: Index = 0
    var applied: Index = 0
    var leads = false
    var configuration = Configuration()
    /// A leader's match index for each member, ordered by id.
    var matches: [(id: PeerID, match: Index)] = []
    /// How long it has been running as leader, by its own clock, in nanoseconds.
    var ledFor: UInt64 = 0
    /// The most that it may have added to a timeout meanwhile.
    var extraTimeout: UInt64 = 0
    var lastTurn: UInt64 = 0
    /// Whether it leads and has applied that it is suspected.
    var isSuspected = false
    /// The value of `ledFor` since which it could have recorded its recovery.
    var suspectedFrom: UInt64?
    /// The value of `ledFor` at the last contact with each peer. Never iterated.
    var heard: [NodeID: UInt64] = [:]
    /// The indexes of the configuration changes in its log.
    var changes: [Index] = []
  }

  /// The id in its record.
  package var id: NodeID { record.id }
  /// The name in its record.
  package var name: String { record.name }
  /// Whether its process runs.
  package var isUp: Bool { running != nil }
  /// Whether the node believes that it is the leader.
  package var isLeader: Bool { running?.replica.isLeader ?? false }
  /// The last index of its log, durable or not; 0 while it is down.
  package var lastIndex: UInt64 { running?.raft.lastIndex ?? 0 }
  /// The state that its replica has applied; the empty state while it is down.
  package var cluster: Cluster { running?.replica.cluster ?? Cluster() }
  var roleAndTerm: String { running.map { "\($0.raft.role) in \($0.raft.term)" } ?? "down" }

  /// Returns whether an entry is on its disk, or was there before the disk was restored or damaged.
  func holds(_ index: Index, of term: Term) -> Bool {
    disk.syncedTerm(at: index) == term || diskBeforeLoss?.term(at: index) == term
  }

  /// Empties the disk of a node that is down.
  func eraseDisk() {
    disk.install(SimulatedDisk.Image())
    diskBoot = 0
    peerRecords = []
    storedContact = nil
    earlierDisks = []
    diskBeforeLoss = nil
    lostUpTo = nil
  }

  init(index: Int, record: NodeRecord, clock: NodeClock, dice: SplitMix64) {
    self.index = index
    self.record = record
    self.clock = clock
    self.dice = dice
  }
}
