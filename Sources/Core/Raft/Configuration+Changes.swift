// Changes of configuration, as arithmetic on sets (dissertation §4.1 and §4.3).

/// The way in which a change takes effect.
package enum ChangeForm: Equatable, Sendable {
  case direct
  case entering(autoLeave: Bool)
  case leaving
}

/// The requirement that a change fails. The raw value is the text of `Rejection.invalidChange`.
package enum ChangeDefect: String, Sendable {
  case directWhileJoint = "a direct change must wait until the joint configuration is left"
  case noVoterRemains = "the change would leave the cluster without a voter"
  case severalVotersDiffer = "a direct change may give or take only one vote"
  case enteringWhileJoint = "a joint configuration must be left before the next one is entered"
  case enteringWithoutVoters = "the first voter must be added by a direct change"
  case leavingWhileNotJoint = "there is no joint configuration to leave"
}

extension Configuration {
  /// Returns the configuration that a change yields.
  func applying(_ change: ConfigurationChange) throws(Rejection) -> Configuration {
    let form: ChangeForm =
      switch (change.transition, change.steps.count) {
      case (.automatic, 0): .leaving
      case (.automatic, 1): .direct
      default: .entering(autoLeave: change.transition != .jointExplicit)
      }
    return try applying(change.steps, as: form)
  }

  /// Returns the configuration that the steps yield. Leaving takes no steps.
  ///
  /// - Throws: `Rejection.invalidChange` with the text of a `ChangeDefect`.
  package func applying(
    _ steps: [ConfigurationChange.Step], as form: ChangeForm
  ) throws(Rejection) -> Configuration {
    // The last step that names a node decides.
    var last: [PeerID: ConfigurationChange.Step] = [:]
    for step in steps {
      switch step {
      case .addVoter(let id), .addLearner(let id), .remove(let id): last[id] = step
      case .update: break
      }
    }
    let named = Set(last.keys).subtracting([0])
    let voting = Set(voters).subtracting(named).union(named.filter { last[$0] == .addVoter($0) })
    let learning = Set(learners + learnersNext).subtracting(named)
      .union(named.filter { last[$0] == .addLearner($0) })
    if let defect = defect(of: form, yielding: voting) { throw .invalidChange(defect.rawValue) }

    guard case .entering(let autoLeave) = form else {
      return Configuration(voters: voting.sorted(), learners: learning.sorted())
    }
    // The former voters still vote, so they cannot be learners yet.
    return Configuration(
      voters: voting.sorted(), outgoing: voters, learners: learning.subtracting(voters).sorted(),
      learnersNext: learning.intersection(voters).sorted(), autoLeave: autoLeave)
  }

  private func defect(of form: ChangeForm, yielding voting: Set<PeerID>) -> ChangeDefect? {
    switch form {
    case .leaving: isJoint ? nil : .leavingWhileNotJoint
    case .direct where isJoint: .directWhileJoint
    case .entering where isJoint: .enteringWhileJoint
    case .entering where voters.isEmpty: .enteringWithoutVoters
    case _ where voting.isEmpty: .noVoterRemains
    // Old and new majorities are sure to overlap only if the sets differ by one node at most.
    case .direct where voting.symmetricDifference(voters).count > 1: .severalVotersDiffer
    case .direct, .entering: nil
    }
  }

  /// Returns why a leader must not propose the change in this configuration; nil if it may.
  func rejection(of change: ConfigurationChange) -> Rejection? {
    guard change.steps.isEmpty == isJoint else { return isJoint ? .alreadyJoint : .notJoint }
    do {
      _ = try applying(change)
      return nil
    } catch {
      return error
    }
  }
}
