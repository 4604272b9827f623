// Configuration changes.

/// The rules of configuration changes (dissertation §4.1 and §4.3).
///
/// One step may change at most one voter, so that every majority of the old set overlaps with every
/// majority of the new one. Larger changes go through a joint configuration, in which both sets
/// must agree. A voter that is demoted there stays in `learnersNext` until its outgoing half is
/// gone. Every change returns a new, legal value or throws.
package struct ConfigurationChanger: Sendable, Equatable {
  package private(set) var configuration: Configuration
  /// One per member, sorted by id.
  package private(set) var members: [Progress]
  private let newMember: NewMember

  /// The initial progress of a new member.
  private struct NewMember: Sendable, Equatable {
    var next: Index
    var inflights: Inflights
  }

  /// Creates a value without known progress of the members.
  ///
  /// - Parameters:
  ///   - configuration: The configuration in force.
  ///   - lastIndex: The last index of the log, where probing of a new member begins.
  package init(_ configuration: Configuration, lastIndex: Index) {
    let inflights = Inflights(maxMessages: .max, maxBytes: .max)
    self.init(
      configuration, members: [], lastIndex: lastIndex, inflights: inflights)
    for id in configuration.members { insert(id) }
  }

  init(
    _ configuration: Configuration, members: [Progress], lastIndex: Index, inflights: Inflights
  ) {
    self.configuration = configuration
    self.members = members
    newMember = NewMember(next: max(lastIndex, 1), inflights: inflights)
  }

  /// Returns a copy with another last index.
  package func at(lastIndex: Index) -> ConfigurationChanger {
    ConfigurationChanger(
      configuration, members: members, lastIndex: lastIndex, inflights: newMember.inflights)
  }

  /// Returns the result of a change, which decides between one step and a joint configuration.
  ///
  /// - Throws: `Rejection.invalidChange` if the result would be illegal.
  package func applying(_ change: ConfigurationChange) throws(Rejection) -> ConfigurationChanger {
    if change.leavesJoint { return try leavingJoint() }
    if change.transition != .automatic || change.steps.count > 1 {
      return try enteringJoint(
        autoLeave: change.transition != .jointExplicit, change.steps)
    }
    return try simple(change.steps)
  }

  /// Returns the result of steps that change at most one voter.
  package func simple(_ steps: [ConfigurationChange.Step]) throws(Rejection) -> ConfigurationChanger
  {
    guard !configuration.isJoint else {
      throw .invalidChange("can't apply simple config change in joint config")
    }
    var result = self
    try result.apply(steps)
    let old = configuration.voters
    let new = result.configuration.voters
    let changed =
      old.count { !new.contains($0) } + new.count { !old.contains($0) }
    guard changed <= 1 else {
      throw .invalidChange("more than one voter changed without entering joint config")
    }
    return result
  }

  /// Returns a joint configuration. Its outgoing half keeps the current voters; the steps change
  /// the incoming half.
  package func enteringJoint(
    autoLeave: Bool, _ steps: [ConfigurationChange.Step]
  ) throws(Rejection) -> ConfigurationChanger {
    guard !configuration.isJoint else { throw .invalidChange("config is already joint") }
    guard !configuration.voters.isEmpty else {
      throw .invalidChange("can't make a zero-voter config joint")
    }
    var result = self
    result.configuration.outgoing = configuration.voters
    try result.apply(steps)
    result.configuration.autoLeave = autoLeave
    return result
  }

  /// Returns the configuration without its outgoing half.
  package func leavingJoint() throws(Rejection) -> ConfigurationChanger {
    guard configuration.isJoint else { throw .invalidChange("can't leave a non-joint config") }
    var result = self
    for id in configuration.learnersNext {
      result.configuration.learners.insertSorted(id)
      result.edit(id) { $0.isLearner = true }
    }
    result.configuration.learnersNext = []
    result.configuration.outgoing = []
    result.configuration.autoLeave = false
    let left = result.configuration
    result.members.removeAll { !left.contains($0.id) }
    return result
  }

  private mutating func apply(_ steps: [ConfigurationChange.Step]) throws(Rejection) {
    for step in steps {
      switch step {
      // Id 0 means no node. Such a step has no effect.
      case .addVoter(0), .addLearner(0), .remove(0), .update: break
      case .addVoter(let id): makeVoter(id)
      case .addLearner(let id): makeLearner(id)
      case .remove(let id): remove(id)
      }
    }
    guard !configuration.voters.isEmpty else { throw .invalidChange("removed all voters") }
  }

  private mutating func makeVoter(_ id: PeerID) {
    insert(id)
    edit(id) { $0.isLearner = false }
    configuration.learners.removeAll { $0 == id }
    configuration.learnersNext.removeAll { $0 == id }
    configuration.voters.insertSorted(id)
  }

  private mutating func makeLearner(_ id: PeerID) {
    guard let known = members.member(id) else {
      configuration.learners.insertSorted(id)
      insert(id)
      return
    }
    if known.isLearner { return }
    configuration.voters.removeAll { $0 == id }
    if configuration.outgoing.contains(id) {
      configuration.learnersNext.insertSorted(id)
    } else {
      configuration.learners.insertSorted(id)
      edit(id) { $0.isLearner = true }
    }
  }

  private mutating func remove(_ id: PeerID) {
    configuration.voters.removeAll { $0 == id }
    configuration.learners.removeAll { $0 == id }
    configuration.learnersNext.removeAll { $0 == id }
    if !configuration.outgoing.contains(id) { members.removeAll { $0.id == id } }
  }

  private mutating func insert(_ id: PeerID) {
    guard members.position(of: id) == nil else { return }
    var progress = Progress(
      id: id, next: newMember.next, isLearner: configuration.learners.contains(id),
      inflights: newMember.inflights)
    // It had no chance to respond yet, so the next quorum check counts it as active.
    progress.isActive = true
    members.insert(progress, at: members.firstIndex { $0.id > id } ?? members.count)
  }

  private mutating func edit(_ id: PeerID, _ body: (inout Progress) -> Void) {
    if let position = members.position(of: id) { body(&members[position]) }
  }
}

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
