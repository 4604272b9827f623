package import Membership
import Raft

/// What a node's membership tells its datastore, the same in production and in the simulator.
///
/// The datastore starts when the membership has a leader: by then this node knows whether it may
/// have forgotten what it promised there.
package struct DatastoreCoordinator: Sendable {
  package private(set) var founding: DatastoreFounding?
  package private(set) var roles: DatastoreRoles?
  /// The membership's leader.
  package private(set) var leader: NodeID?
  /// Whether the membership takes this node's disk for an old copy.
  package var isDoubtful = false
  private var isStarted = false
  /// The members in the log of a leader, which has not applied its last events after a start.
  private var loggedMembers: [PeerID] = []
  /// The last event that this node has applied.
  private var lastIndex: UInt64 = 0
  /// `DatastoreProgress.begunIndex`.
  private var begunIndex: UInt64 = 0

  package init() {}

  /// Takes the founding and the roles from a new state of the cluster.
  /// - Returns: The roles, if they changed.
  package mutating func follow(_ cluster: Cluster) -> DatastoreRoles? {
    guard let founding = cluster.datastore else { return nil }
    self.founding = founding
    lastIndex = cluster.lastIndex
    let now = cluster.configuration
    let learners = (now.learners + now.learnersNext).sorted()
    guard roles?.voters != now.voters || roles?.learners != learners else { return confirmRoles() }
    roles = DatastoreRoles(index: cluster.lastIndex, voters: now.voters, learners: learners)
    return roles
  }

  /// Takes the leader from the membership, and whether it has amnesia. A sole voter also abstains
  /// while it waits for its peers after a start. That is no doubt: nothing would end it.
  package mutating func followLeadership(of replica: Replica) {
    leader = replica.leader
    isDoubtful = replica.amnesiaCheck.abstentionReason != nil
    if !isStarted { loggedMembers = replica.isLeader ? replica.raft.possibleMembers : [] }
  }

  /// Takes a report of the datastore.
  /// - Returns: The roles, if they have a new index.
  package mutating func follow(_ progress: DatastoreProgress) -> DatastoreRoles? {
    begunIndex = progress.begunIndex
    return confirmRoles()
  }

  /// Nodes apply events in batches, so they know the same roles under different indexes. A leader
  /// of the datastore can only complete another one's change if its index is not lower.
  private mutating func confirmRoles() -> DatastoreRoles? {
    guard let index = roles?.index, index < begunIndex, begunIndex <= lastIndex else { return nil }
    roles?.index = begunIndex
    return roles
  }

  /// Returns true once: when the datastore has to start.
  package mutating func takeStart() -> Bool {
    guard !isStarted, leader != nil, roles != nil else { return false }
    isStarted = true
    return true
  }

  /// What a datastore that starts has to know before its first step.
  package var firstInputs: [DatastoreInput] {
    [.awaitNotes(loggedMembers)] + (roles.map { [.roles($0)] } ?? [])
      + [.preferLeader(leader?.rawValue), .trust(!isDoubtful)]
  }
}

extension DatastoreRoles {
  /// The members with which a datastore begins.
  package init(_ founding: DatastoreFounding) {
    self.init(index: founding.index, voters: founding.voters.map(\.rawValue), learners: [])
  }
}
