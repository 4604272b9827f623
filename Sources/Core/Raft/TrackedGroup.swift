// The members that a leader replicates to.

/// A configuration with one `TrackedMember` for each of its nodes.
package struct TrackedGroup: Sendable {
  /// The configuration in force.
  package private(set) var configuration: Configuration
  /// Sorted by id, which is the order in which a leader addresses them.
  var members: [TrackedMember]

  /// Creates a group without members.
  package init() {
    configuration = Configuration()
    members = []
  }

  /// Creates the group of a new leader, which knows only its own log.
  init(_ configuration: Configuration, leader: PeerID, lastIndex: Index) {
    self.configuration = configuration
    members = configuration.members.map { id in
      var member = TrackedMember(id: id, next: lastIndex + 1, isActive: id == leader)
      if id == leader {
        member.match = lastIndex
        member.flow = .replicate(AppendWindow())
      }
      return member
    }
  }

  /// Returns the position of a node in `members`.
  func slot(of id: PeerID) -> Int? { members.indices.first { members[$0].id == id } }

  subscript(id: PeerID) -> TrackedMember? { slot(of: id).map { members[$0] } }

  /// The highest index that a quorum has stored and cannot have forgotten.
  var replicatedIndex: Index {
    Quorum.committed(configuration) { id in
      slot(of: id).map { members[$0].abstains ? 0 : members[$0].match }
    }
  }

  /// Adopts the configuration that `steps` yielded. A node that they remove and add again is new.
  package mutating func adopt(
    _ result: Configuration, of steps: [ConfigurationChange.Step], lastIndex: Index
  ) {
    configuration = result
    members = result.members.map { id in
      let stayed = result.outgoing.contains(id) || !steps.contains(.remove(id))
      if stayed, let member = self[id] { return member }
      // It starts active, because it has had no chance to respond.
      return TrackedMember(id: id, next: max(lastIndex, 1), isActive: true)
    }
  }

  /// Returns the view of all members, sorted by id.
  package func progress(under options: Machine.Options) -> [Progress] {
    members.map { Progress($0, in: configuration, options: options) }
  }
}
