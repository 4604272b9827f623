package import Basics

/// What the leader observes of the nodes. It is not replicated: events record what follows from it.
package struct Observation: Hashable, Sendable {
  /// The fitness of the control-plane nodes. A node that is missing is silent.
  package var fitness: [NodeID: Fitness]
  /// The nodes that stayed unfit for a while although they answered, and have not been fit for a
  /// while since. Unlike `fitness`, it does not flap.
  package var troubled: Set<NodeID> = []
  /// Whether there is a leader. Without one, a node knows only its own fitness.
  package var hasLeader = true
  /// Whether the datastore is full, or refuses its clients; nil to go by the log.
  package var refusesWrites: Bool?
  /// Whether the observer leads the datastore, and a majority acknowledges what it appends.
  package var isCommitting = false
  /// The nodes whose API server has failed its last check. The log records that only later.
  package var unreadyAPIServers: Set<NodeID> = []
  /// Whether the leader is about to stop.
  package var isLeaderStopping = false
  /// The nodes in contact within the last 30 s. A decision gets the workers only if its command
  /// `dependsOnWorkerLiveness`.
  package var alive: Set<NodeID>
  /// The newest event schema that each control-plane node reads, including the leader. Nodes that
  /// have not said it are missing.
  package var formats: [NodeID: UInt32]
  /// The leader's wall clock; nil if it is the event's time.
  package var clock: Timestamp?

  package init(
    fitness: [NodeID: Fitness], alive: Set<NodeID> = [], formats: [NodeID: UInt32] = [:],
    clock: Timestamp? = nil
  ) {
    self.fitness = fitness
    self.alive = alive
    self.formats = formats
    self.clock = clock
  }

  /// Creates an observation in which these nodes are fit and alive, and all others are silent.
  package init(fit nodes: Set<NodeID>) {
    self.init(fitness: Dictionary(uniqueKeysWithValues: nodes.map { ($0, .fit) }), alive: nodes)
  }

  /// Creates the observation that the log alone supports. It leaves out the workers.
  /// - Parameter troubles: What counts as wrong; nil for the open troubles.
  package init(recorded cluster: Cluster, troubles: [Trouble]? = nil) {
    self.init(fitness: [:])
    for member in cluster.controlPlane where !member.isSuspected {
      fitness[member.id] = member.replicaLostSince == nil ? .fit : .abstaining
      alive.insert(member.id)
    }
    let troubles = troubles ?? cluster.troubles.open.map(\.trouble)
    refusesWrites = troubles.contains { $0.key == .refusal }
    for trouble in troubles {
      guard let node = trouble.node, let recorded = trouble.fitness, let other = fitness[node]
      else { continue }
      fitness[node] = max(other, recorded)
      if recorded == .silent { alive.remove(node) }
    }
  }

  /// The fitness of a control-plane node.
  package subscript(node: NodeID) -> Fitness {
    get { fitness[node] ?? .silent }
    set { fitness[node] = newValue }
  }

  /// Returns the nodes whose fitness meets a condition. Silent nodes may be missing.
  package func nodes(where condition: (Fitness) -> Bool) -> Set<NodeID> {
    Set(fitness.filter { condition($0.value) }.keys)
  }

  /// Returns whether a node's API server is ready, as recorded and as observed.
  package func isAPIReady(on member: Member) -> Bool {
    member.apiserverReady && !member.isSuspected && !unreadyAPIServers.contains(member.id)
  }

  /// Returns this observation as it would be with some nodes switched off.
  package func without(_ nodes: some Sequence<NodeID>) -> Observation {
    var rest = self
    rest.isCommitting = false
    for node in nodes { rest[node] = .silent }
    return rest
  }
}
