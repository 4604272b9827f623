// The founding of the Kubernetes datastore, which has its own Raft group. One event in this log
// says with which members that group begins.

/// The Kubernetes datastore began.
package struct DatastoreFounded: Hashable, Sendable {
  /// The first voters of the datastore's Raft group, sorted: the cluster's voters at this index.
  package var voters: [NodeID]
  package init(voters: [NodeID]) { self.voters = voters }
}

/// When and with which members the Kubernetes datastore began.
package struct DatastoreFounding: Hashable, Sendable {
  /// The index of the event.
  package var index: UInt64
  /// The first voters of the datastore's Raft group, sorted.
  package var voters: [NodeID]
  package init(index: UInt64, voters: [NodeID]) {
    self.index = index
    self.voters = voters
  }
}

extension Cluster {
  func foundDatastore(_ context: DecisionContext) throws(Refusal) -> Decision {
    if let datastore { return already(datastore.index) }
    try requireNoPendingChange()
    return context.accepted(.datastoreFounded(DatastoreFounded(voters: voters)))
  }

  /// Returns the reason why the datastore cannot begin in this state; nil if it can.
  func contradiction(_ founded: DatastoreFounded) -> String? {
    if let datastore { return "the datastore began at index \(datastore.index)" }
    if joint != nil { return "the configuration is joint" }
    if departure != nil { return "a departure is under way" }
    return founded.voters == voters ? nil : "its voters are not those of the cluster"
  }

  mutating func apply(_ founded: DatastoreFounded, _ recorded: RecordedEvent) {
    datastore = DatastoreFounding(index: recorded.index, voters: founded.voters)
  }
}
