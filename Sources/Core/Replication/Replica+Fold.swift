// Applies committed entries: updates the state, publishes events and answers callers.

import Basics
package import Membership
package import Raft

extension Replica {
  /// Folds committed entries in order. An entry that does not fit the state halts this replica.
  mutating func fold(_ entries: [Entry]) {
    guard let last = entries.last else { return }
    for entry in entries {
      guard entry.index > cluster.lastIndex else { continue }
      guard let event = read(entry) else { return }
      let expected = ConfigurationChange(of: event.envelope.event, in: cluster)
      guard expected == entry.change else {
        return halt(
          "entry \(entry.index): its event \(event.envelope.event.type.name) and its "
            + "configuration change do not agree")
      }
      noteAbsence(before: event)
      if let problem = cluster.evolve(event) {
        return halt("entry \(entry.index) does not fit the state before it: \(problem)")
      }
      if let change = entry.change {
        guard apply(change, of: entry.index) else { return }
        rolesIndex = entry.index
      }
      effects.events.append(event)
      answerWaiting(for: event)
      noteArrival(event.envelope.event)
      if case .replicaLost(let lost) = event.envelope.event, lost.node == options.node {
        let soon = now.monotonic + options.electionTimeout
        amnesiaCheck.nextCheck = min(amnesiaCheck.nextCheck, soon)
      }
      roleReconciler.noteApplied(event)
    }
    stepRaft(.applied(last.index))
  }

  /// Counts a node that has just joined as in contact, even before its first message.
  private mutating func noteArrival(_ event: Event) {
    if case .nodePromoted(let promoted) = event { promotions[promoted.node] = now.monotonic }
    guard isLeader, let node = event.joined?.node, !node.hasNoNodeKey else { return }
    roleReconciler.workerContacts[node.id] = now.monotonic
  }

  /// Returns the event of an entry, decoded unless it was decided here.
  private mutating func read(_ entry: Entry) -> RecordedEvent? {
    while let first = decided.first, first.index < entry.index { _ = decided.popFirst() }
    if let first = decided.first, first.index == entry.index, first.term == entry.term {
      return decided.popFirst()
    }
    do throws(MalformedData) {
      return RecordedEvent(
        index: entry.index, term: entry.term, envelope: try Envelope(decoding: entry.payload))
    } catch {
      halt("entry \(entry.index) is unreadable: \(error)")
      return nil
    }
  }

  private mutating func apply(_ change: ConfigurationChange, of index: UInt64) -> Bool {
    do throws(Rejection) {
      var configuration = raft.configuration
      for part in change.parts(in: raft.configuration) { configuration = try raft.apply(part) }
      guard configuration.sameMembers(as: cluster.configuration) else {
        halt(
          "entry \(index): the configuration \(configuration) is not what the events say: "
            + "\(cluster.configuration)")
        return false
      }
      return true
    } catch {
      halt("entry \(index): its configuration change cannot be applied: \(error)")
      return false
    }
  }

  private mutating func answerWaiting(for event: RecordedEvent) {
    for (origin, first) in requests.waiting.removeValue(forKey: event.index) ?? [] {
      answer(origin, .committed(first: first, last: event.index))
    }
    // A node that departs is gone with the last event of that command.
    let command = event.envelope.command
    guard cluster.departure?.attribution.command != command else { return }
    for origin in requests.departures.removeValue(forKey: command) ?? [] {
      answer(origin, .committed(first: event.index, last: event.index))
    }
  }
}

extension ConfigurationChange {
  /// The configuration change that an event causes in the state before it; nil for most events.
  package init?(of event: Event, in cluster: Cluster) {
    switch event.roleChange {
    case .begins(let voter)?:
      // The earlier voters need not agree to this change: it starts a new cluster or incarnation,
      // and nodes that receive that log just apply it.
      let before = cluster.controlPlane.filter { $0.datastoreRole != nil }.map(\.id).sorted()
      self.init(
        transition: before.isEmpty ? .automatic : .jointImplicit,
        steps: before.filter { $0 != voter }.map { .remove($0.rawValue) }
          + [.addVoter(voter.rawValue)])
    case .settled?: self.init()
    case .assigned(let assignments, let joint)?:
      self.init(assignments, joint: joint, in: cluster)
    case nil: return nil
    }
  }

  private init?(_ assignments: [RoleAssigned.Assignment], joint: Bool, in cluster: Cluster) {
    let steps = assignments.compactMap { assignment -> Step? in
      let before = cluster.node(assignment.node)?.datastoreRole
      switch (before, assignment.role) {
      case (.voter, .voter), (nil, nil): return nil
      case (_, .voter): return .addVoter(assignment.node.rawValue)
      case (_, nil): return .remove(assignment.node.rawValue)
      case (nil, _), (.voter, _): return .addLearner(assignment.node.rawValue)
      case (.standby, _), (.spare, _): return nil
      }
    }
    guard !steps.isEmpty else { return nil }
    self.init(transition: joint ? .jointExplicit : .automatic, steps: steps)
  }
}

extension ConfigurationChange {
  /// Splits a change so that only changes of voters use a joint configuration.
  ///
  /// Several steps in one change would make it joint, as in etcd, so learners are added and removed
  /// one by one. A `jointImplicit` change enters and leaves the joint configuration at once.
  fileprivate func parts(in configuration: Configuration) -> [ConfigurationChange] {
    let leave = ConfigurationChange()
    if transition == .jointImplicit {
      return (configuration.isJoint ? [leave] : [])
        + [ConfigurationChange(transition: .jointExplicit, steps: steps), leave]
    }
    guard transition == .automatic, steps.count > 1 else { return [self] }
    return steps.map { ConfigurationChange(steps: [$0]) }
  }
}

extension Cluster {
  /// The Raft configuration that results from the events applied so far.
  package var configuration: Configuration {
    var out = Configuration(outgoing: outgoingVoters.map(\.rawValue).sorted())
    for node in controlPlane {
      switch node.datastoreRole {
      case .voter: out.voters.append(node.id.rawValue)
      case .standby, .spare:
        if outgoingVoters.contains(node.id) {
          out.learnersNext.append(node.id.rawValue)
        } else {
          out.learners.append(node.id.rawValue)
        }
      case nil: break
      }
    }
    out.voters.sort()
    out.learners.sort()
    out.learnersNext.sort()
    return out
  }
}

extension Configuration {
  /// Returns whether both have the same voters and learners.
  func sameMembers(as other: Configuration) -> Bool {
    voters == other.voters && outgoing == other.outgoing && learners == other.learners
      && learnersNext == other.learnersNext
  }
}
