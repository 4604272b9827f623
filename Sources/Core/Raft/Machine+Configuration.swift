// Configuration changes on a running node.

extension Machine {
  /// The rules of configuration changes, for the configuration in force.
  var configurationChanger: ConfigurationChanger {
    if case .leader(let leaderState) = roleState {
      return ConfigurationChanger(
        configuration, members: leaderState.members, lastIndex: log.lastIndex,
        inflights: emptyInflights)
    }
    return ConfigurationChanger(configuration, lastIndex: log.lastIndex)
  }

  mutating func switchConfiguration(to next: ConfigurationChanger) {
    configuration = next.configuration
    guard roleState.isLeader else { return }
    leaderState.members = next.members
    guard configuration.isVoter(id) else {
      if options.stepDownOnRemoval { becomeFollower(term: term, leader: nil) }
      return
    }
    if advanceCommit() {
      // The smaller quorum committed more entries.
      broadcastAppend()
    } else {
      // New members need not wait for the next heartbeat.
      for peer in others { _ = sendAppend(to: peer, evenIfEmpty: false) }
    }
    if let target = leaderState.transferee, !configuration.isVoter(target) { abortTransfer() }
  }

  /// Checks whether a leader may propose that change now.
  func validate(_ change: ConfigurationChange, pending: Index) throws(Rejection) {
    guard options.validatesChanges else { return }
    if pending > log.applied { throw .changeInFlight(pending) }
    if configuration.isJoint && !change.steps.isEmpty { throw .alreadyJoint }
    if !configuration.isJoint && change.steps.isEmpty { throw .notJoint }
    // No other change is applied before this one, so the result will be the same then.
    _ = try configurationChanger.applying(change)
  }

  /// Leaves a joint configuration that ends by itself, once it is in force. Called after every
  /// applied entry, because a leadership transfer delays it.
  mutating func leaveJointIfDue() {
    guard case .leader(let leaderState) = roleState, configuration.autoLeave,
      log.applied >= leaderState.pendingChange, leaderState.transferee == nil,
      configuration.contains(id)
    else { return }
    self.leaderState.pendingChange = log.lastIndex + 1
    appendAsLeader([makeEntry(.change)])
    broadcastAppend()
  }
}
