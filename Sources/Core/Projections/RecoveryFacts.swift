// What `muster recover` finds out about a node, from its files and from its agent.

/// The facts from which a `RecoveryGuide` follows. The defaults describe a stopped, intact node.
package struct RecoveryFacts: Equatable, Sendable {
  /// The state of the node's agent.
  package enum AgentState: Equatable, Sendable {
    case stopped
    /// Its process exists, and starts, stops or hangs.
    case silent
    case running
  }

  /// What the node is, according to `node.json` and its key.
  package enum NodeState: Equatable, Sendable {
    /// No node was ever started here.
    case none
    /// `node.json` or the key is damaged or missing.
    case unreadable(String)
    case controlPlane
    case worker
    /// A recovery went on without it, and kept the objects up to this revision, if that is known.
    case turnedAway(keptRevision: UInt64?)
    /// It left, or was removed.
    case departed(String)
  }

  /// The state of the log of events.
  package enum LogState: Equatable, Sendable {
    case intact
    /// The next start finishes or undoes a change.
    case changing
    /// A repair keeps the events through this index.
    case damaged(String, intactThrough: UInt64)
    /// It is missing or another node's, or has lost the node's votes.
    case unusable(String)
    /// It cannot be examined.
    case unknown(String)
  }

  /// The state of the node's datastore.
  package enum ObjectState: Equatable, Sendable {
    case intact
    case damaged
    /// Its directory is missing or empty.
    case missing
    /// This file was moved, deleted or replaced while the datastore runs.
    case misplaced(String)
    /// The objects differ from those of these nodes, and no majority has decided.
    case diverged(from: [String])
    /// It refuses clients until an operator has loaded objects.
    case awaited
    case diskFull
    /// The node lost its objects, and gets them from the others.
    case fetching
    /// The node lost its objects, and no node that has them leads.
    case lostWithoutLeader
    /// It has ended for this reason, until the agent starts again.
    case ended(String)
    /// It does not serve, for this reason.
    case failed(String)
  }

  /// What the members answered.
  package struct Survey: Equatable, Sendable {
    package var finding: RecoveryPlan.Finding
    /// What a recovery on this node would lose.
    package var losses: [String] = []
    /// Whether the membership has a leader.
    package var hasLeader = false
    package var datastore = DatastoreQuorum.held
    /// The control-plane nodes that did not answer.
    package var silent: [String] = []
    /// The nodes that an earlier recovery went on without, and that may rejoin.
    package var turnedAway: [String] = []
    /// Whether a node that answered is no arbiter.
    package var hasAPIServer = true

    package init(_ finding: RecoveryPlan.Finding) { self.finding = finding }
  }

  package var name: String
  /// The data directory, quoted for a shell.
  package var path: String
  /// The option that selects the data directory, preceded by a space; empty for the default.
  package var option = ""
  /// The command that starts the agent.
  package var startCommand = "systemctl start muster"
  /// The command that moves the data directory aside, and where it is then.
  package var moveNode: String
  package var movedPath: String
  /// The command that moves the datastore's directory aside.
  package var moveObjects: String
  package var agent = AgentState.stopped
  package var nodeState = NodeState.controlPlane
  package var log = LogState.intact
  package var objects = ObjectState.intact
  /// The last revision of the node's objects; nil if they were not read.
  package var revision: UInt64?
  /// The other control-plane nodes that the node's files name.
  package var peers: [String] = []
  /// Nil unless the node runs as a member of the control plane.
  package var survey: Survey?
  /// Whether this worker reaches a node that is in contact with a leader.
  package var reachesLeader = false
  /// The alert about a lost node that still runs a control plane.
  package var rival: String?
  /// The directory with objects of this node that a majority outvoted, quoted for a shell.
  package var outvotedObjects: String?
  /// The worst problem that `status` reports of the datastore on any node.
  package var problem: DatastoreCondition.Problem?

  package init(name: String, path: String) {
    self.name = name
    self.path = path
    movedPath = path + ".old"
    moveNode = "mv -T \(path) \(movedPath)"
    moveObjects = "mv -T \(path)/log/datastore \(path)/datastore.old"
  }
}
