// Who belongs to a configuration, and which configurations are legal.

extension Configuration {
  /// All nodes that receive the log, sorted.
  public var members: [PeerID] {
    var all = voters
    for id in outgoing + learners + learnersNext { all.insertSorted(id) }
    return all
  }

  /// The voters of both halves, sorted.
  public var allVoters: [PeerID] {
    var all = voters
    for id in outgoing { all.insertSorted(id) }
    return all
  }

  /// Returns whether the node votes in either half.
  public func isVoter(_ id: PeerID) -> Bool { voters.contains(id) || outgoing.contains(id) }

  /// Returns whether the node is a voter or a learner.
  public func contains(_ id: PeerID) -> Bool {
    isVoter(id) || learners.contains(id) || learnersNext.contains(id)
  }

  /// Why this configuration is illegal; nil if it is legal. An empty one is legal: a new node has
  /// it until it receives the log.
  public var inconsistency: String? {
    for list in [voters, outgoing, learners, learnersNext] {
      if list.contains(0) { return "0 is not a member" }
      if zip(list, list.dropFirst()).contains(where: { $0 >= $1 }) {
        return "\(list) is not sorted and without duplicates"
      }
    }
    if let id = learners.first(where: isVoter) { return "\(id) votes and learns" }
    if let id = learnersNext.first(where: { !outgoing.contains($0) }) {
      return "\(id) is to become a learner and is not in the outgoing half"
    }
    if !isJoint && autoLeave { return "nothing to leave" }
    if isJoint && voters.isEmpty { return "no voters" }
    return nil
  }
}

extension [PeerID] {
  /// Inserts an id at its sorted position, unless it is present.
  mutating func insertSorted(_ id: PeerID) {
    let position = firstIndex { $0 >= id } ?? count
    if position == count || self[position] != id { insert(id, at: position) }
  }
}
