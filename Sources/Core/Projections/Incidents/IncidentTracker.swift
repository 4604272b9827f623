// Folds events into incidents. The result does not depend on where the fold begins, as long as no
// incident is unsettled there. So ids are the same on every node and for every range.

package import Basics
package import Membership

/// The incidents of consecutive events.
package struct IncidentTracker: Sendable {
  /// Those that events can still change, by id.
  private var unsettled: [Incident] = []
  private var settled: [Incident] = []
  private var previousTime: Timestamp

  /// The types of the events that can end a sign.
  package static let endingTypes: Set<EventType> = EventType.changing([.members, .health])
    .union([.troubleEnded, .nodeUp]).subtracting([.nodeSuspected, .troubleBegan])

  /// Begins after a state. It must have no open sign, and none may have ended in the
  /// `Incident.settleTime` before it.
  package init(after cluster: Cluster) { previousTime = cluster.lastTime }

  /// All incidents so far, by id.
  package var incidents: [Incident] { (settled + unsettled).sorted { $0.id < $1.id } }

  /// Returns whether later events can change an incident that began until a time.
  package func isUnsettled(through time: Timestamp) -> Bool {
    unsettled.contains { $0.began <= time }
  }

  /// Drops the incidents that are final, and ended until an index.
  package mutating func forget(endedThrough index: UInt64) {
    settled.removeAll { $0.lastIndex <= index }
  }

  /// Takes the next event, with the state after it.
  package mutating func add(_ recorded: RecordedEvent, after cluster: Cluster) {
    let time = recorded.envelope.time
    let type = recorded.envelope.event.type
    settled += unsettled.filter { $0.isFinal(at: time) }
    unsettled.removeAll { $0.isFinal(at: time) }
    if case .trouble(.began(let trouble)) = recorded.envelope.event { update(trouble) }
    for sign in newSigns(recorded, cluster) where !isRedundant(sign) { add(sign) }
    if Self.endingTypes.contains(type) { endSigns(recorded, cluster) }
    if type == .troubleBegan || type == .troubleEnded || !type.changes.isEmpty {
      followAvailability(recorded, cluster)
    }
    previousTime = time
  }

  private mutating func add(_ sign: Sign) {
    guard let place = unsettled.lastIndex(where: { $0.id == sign.index || $0.accepts(sign) }) else {
      return unsettled.append(Incident(sign))
    }
    unsettled[place].signs.append(sign)
    unsettled[place].lastIndex = sign.index
    unsettled[place].lastTime = sign.recorded
  }

  /// A server that was gone before an outage did not cause it, and has its incident already.
  private func isRedundant(_ note: Sign) -> Bool {
    guard note.kind == .machine, let end = note.end?.time else { return false }
    return unsettled.contains { incident in
      incident.signs.contains {
        $0.end == nil && $0.isSilence && $0.trouble.node == note.trouble.node && $0.recorded < end
      }
    }
  }

  /// Updates the open sign of a trouble. It keeps the worst fitness: a dead server that returns
  /// is behind at last, but that is not the cause.
  private mutating func update(_ trouble: Trouble) {
    for place in unsettled.indices {
      for (number, sign) in unsettled[place].signs.enumerated()
      where sign.end == nil && sign.type == .troubleBegan && sign.trouble.key == trouble.key {
        var kept = trouble.fitness ?? .fit < sign.trouble.fitness ?? .fit ? sign.trouble : trouble
        kept.isPlanned = trouble.isPlanned
        kept.isSummary = trouble.isSummary
        unsettled[place].signs[number].trouble = kept
      }
    }
  }

  private func newSigns(_ recorded: RecordedEvent, _ cluster: Cluster) -> [Sign] {
    let time = recorded.envelope.time
    func note(_ trouble: Trouble, until end: Timestamp) -> Sign {
      var sign = Sign(trouble, in: recorded)
      sign.end = Sign.End(time: max(end, trouble.since), index: recorded.index)
      return sign
    }
    func failure(_ id: NodeID, _ fitness: Fitness, since: Timestamp) -> Trouble {
      let name = cluster.name(of: id)
      let condition = cluster.node(id)?.isControlPlane == false ? Trouble.worker : Trouble.server
      var trouble = Trouble(
        Trouble.Key(condition, of: name), node: id, cause: "\(name) \(fitness.problem ?? "")",
        since: since, fitness: fitness)
      trouble.isPlanned = cluster.isPlanned(trouble)
      return trouble
    }
    switch recorded.envelope.event {
    case .trouble(.began(let trouble)) where cluster.troubles[trouble.key]?.index == recorded.index:
      return [Sign(trouble, in: recorded)]
    case .trouble(.ended(let trouble, let end)) where trouble.isNote:
      return [note(trouble, until: end)]
    case .clusterRecovered(let recovered):
      let outage = Trouble(
        Trouble.Key(Trouble.noLeader, of: Trouble.wholeCluster), cause: "the quorum was lost",
        since: previousTime)
      return ([outage] + recovered.lost.map { failure($0, .silent, since: previousTime) })
        .map { note($0, until: time) }
    // Releases before 0.7.0 recorded no trouble, only these events.
    case .nodeSuspected(let suspected) where !cluster.recordsTrouble:
      let since = time - cluster.policy.suspectDelay
      return [Sign(failure(suspected.node, .silent, since: since), in: recorded)]
    case .setup(.failover(.down(let node, let since))) where !cluster.recordsTrouble:
      return [Sign(failure(node, .silent, since: since), in: recorded)]
    case .replicaLost(let lost) where !cluster.recordsTrouble:
      return [Sign(failure(lost.node, .abstaining, since: time), in: recorded)]
    default: return []
    }
  }

  private mutating func endSigns(_ recorded: RecordedEvent, _ cluster: Cluster) {
    for place in unsettled.indices {
      for (number, sign) in unsettled[place].signs.enumerated()
      where sign.end == nil && !sign.isOpen(in: cluster) {
        unsettled[place].signs[number].end = Sign.End(
          time: max(sign.since, recorded.trueTime(in: cluster)), index: recorded.index,
          departure: sign.trouble.node.flatMap(cluster.departureWords))
        unsettled[place].lastIndex = recorded.index
        unsettled[place].lastTime = recorded.envelope.time
      }
    }
  }

  /// An incident costs high availability while the cluster lacks it, and its server is a voter.
  private mutating func followAvailability(_ recorded: RecordedEvent, _ cluster: Cluster) {
    for place in unsettled.indices {
      let voter = unsettled[place].signs.first { sign in
        sign.kind == .machine && sign.end == nil
          && (cluster.voters + cluster.outgoingVoters).contains { $0 == sign.trouble.node }
      }
      let isLost =
        voter != nil && cluster.voters.count >= 3 && !HighAvailability(cluster).isHighlyAvailable
      let losses = unsettled[place].availabilityLosses
      if let last = losses.last, last.to == nil {
        guard !isLost else { continue }
        unsettled[place].availabilityLosses[losses.count - 1].to = max(
          last.from, recorded.trueTime(in: cluster))
      } else if isLost, let voter {
        let isNew = recorded.envelope.time <= voter.recorded + Trouble.delay && losses.isEmpty
        unsettled[place].availabilityLosses.append(
          Incident.Loss(
            kind: .highAvailability, from: isNew ? voter.since : recorded.envelope.time,
            index: recorded.index))
      }
    }
  }
}

extension RecordedEvent {
  /// Returns when it happened. An end of trouble is recorded only once it has lasted for a while.
  fileprivate func trueTime(in cluster: Cluster) -> Timestamp {
    switch envelope.event {
    case .trouble(.ended(_, let end)): end
    case .nodeRecovered: envelope.time - cluster.policy.recoverDelay
    default: envelope.time
    }
  }
}

extension Cluster {
  /// Returns how a node departed, as words that follow its name; nil if it is a member.
  fileprivate func departureWords(_ id: NodeID) -> String? {
    guard node(id)?.isActive != true else { return nil }
    return switch departed(id)?.how {
    case .left, nil: "left"
    case .removed: "was removed"
    case .replaced: "was replaced"
    case .clusterSuperseded: "stayed behind in a restore"
    case .lostInRecovery: "was left out by muster recover"
    }
  }
}
