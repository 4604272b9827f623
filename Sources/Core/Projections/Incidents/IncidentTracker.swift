// Folds events into incidents. The result does not depend on where the fold begins, as long as no
// incident is unsettled there. So ids are the same on every node and for every range.
// `IncidentWatch` must know each way in which an event changes an incident.

package import Basics
package import Membership

/// The incidents of consecutive events.
package struct IncidentTracker: Sendable {
  /// Those that events can still change, by id.
  private var unsettled: [Incident] = []
  private var settled: [Incident] = []
  private var previousTime: Timestamp
  /// The voters before the present event, of both halves of a joint configuration.
  private var voters: [NodeID]
  /// When the last nodes lost their votes.
  private var lostVotes: [NodeID: Timestamp] = [:]

  /// The types of the events that can end a sign, or a loss.
  private static let endingTypes: Set<EventType> = EventType.changing([
    .members, .health, .datastoreRoles,
  ])
  .union([.troubleEnded, .nodeUp]).subtracting([.nodeSuspected, .troubleBegan])

  /// Returns whether an event of some type affects those of the next `Incident.settleTime`.
  package static func reachesAhead(_ type: EventType) -> Bool { endingTypes.contains(type) }

  /// Begins after a state. It must have no open sign, and no event may reach beyond it.
  package init(after cluster: Cluster) {
    previousTime = cluster.lastTime
    voters = cluster.voters + cluster.outgoingVoters
  }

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

  /// Returns what can change the unsettled incidents; nil if almost any event can.
  /// - Parameter cluster: the state after the last event.
  package func watch(in cluster: Cluster) -> IncidentWatch? {
    IncidentWatch(unsettled, in: cluster)
  }

  /// Goes on after a later state. No event up to it may disturb the watch, and the incidents that
  /// began in between, which are left out, must be final there.
  package mutating func skip(to cluster: Cluster) {
    var later = IncidentTracker(after: cluster)
    later.unsettled = unsettled
    later.settled = settled
    self = later
  }

  /// Takes the next event, with the state after it.
  package mutating func add(_ recorded: RecordedEvent, after cluster: Cluster) {
    let time = recorded.envelope.time
    let type = recorded.envelope.event.type
    settled += unsettled.filter { $0.isFinal(at: time) }
    unsettled.removeAll { $0.isFinal(at: time) }
    if case .trouble(.began(let trouble)) = recorded.envelope.event {
      update(trouble, at: recorded.index)
    }
    if case .trouble(.ended(let note, _)) = recorded.envelope.event,
      note.key.condition == Trouble.clockSetBack
    {
      limitEnds(to: note.since)
    }
    for sign in newSigns(recorded, cluster) where !attachToSilence(sign) { add(sign) }
    if !type.changes.isEmpty { followVoters(cluster.voters + cluster.outgoingVoters, at: time) }
    if Self.endingTypes.contains(type) { endSigns(recorded, cluster) }
    if type == .troubleBegan || type == .troubleEnded || !type.changes.isEmpty {
      followAvailability(recorded, cluster)
    }
    previousTime = time
  }

  private mutating func add(_ sign: Sign) {
    let related = unsettled.lastIndex { $0.id == sign.index || $0.accepts(sign) }
    let place = related ?? unsettled.count
    if related == nil {
      unsettled.append(Incident(sign))
    } else {
      unsettled[place].signs.append(sign)
      unsettled[place].lastIndex = sign.index
      unsettled[place].lastTime = sign.recorded
    }
    if sign.kind == .outage || sign.isNote { noteAbsentVoters(before: sign, at: place) }
    if let loss = lossUntilReplacement(sign) { unsettled[place].availabilityLosses.append(loss) }
  }

  /// Corrects the ends that a clock has stamped while it was ahead.
  private mutating func limitEnds(to time: Timestamp) {
    for place in unsettled.indices {
      for (number, sign) in unsettled[place].signs.enumerated() where sign.end?.time ?? time > time
      {
        unsettled[place].signs[number].end?.time = max(sign.since, time)
      }
    }
  }

  /// Names the voters in an outage that have an earlier incident.
  private mutating func noteAbsentVoters(before outage: Sign, at place: Int) {
    for other in unsettled where other.id != unsettled[place].id {
      for sign in other.signs
      where sign.end == nil && sign.trouble.fitness?.acknowledgesWrites == false
        && sign.recorded <= outage.end?.time ?? outage.recorded
        && voters.contains(where: { $0 == sign.trouble.node })
      {
        unsettled[place].absentVoters[sign.trouble.key.subject] = other.id
      }
    }
  }

  /// Adds a note to the open sign of a server that was gone before an outage, and so has its
  /// incident already.
  /// - Returns: whether there is such a sign.
  private mutating func attachToSilence(_ note: Sign) -> Bool {
    for place in unsettled.indices {
      guard let number = unsettled[place].silence(before: note) else { continue }
      unsettled[place].signs[number].ownNote = note.condition
      return true
    }
    return false
  }

  /// Updates the open sign of a trouble. It keeps the worst fitness: a dead server that returns
  /// is behind at last, but that is not the cause.
  private mutating func update(_ trouble: Trouble, at index: UInt64) {
    for place in unsettled.indices {
      for (number, sign) in unsettled[place].signs.enumerated()
      where sign.end == nil && sign.type == .troubleBegan && sign.trouble.key == trouble.key {
        var kept = trouble.fitness ?? .fit < sign.trouble.fitness ?? .fit ? sign.trouble : trouble
        kept.isPlanned = trouble.isPlanned
        kept.isSummary = trouble.isSummary
        unsettled[place].signs[number].trouble = kept
        if kept.fitness != sign.trouble.fitness { unsettled[place].signs[number].worsening = index }
      }
    }
  }

  private func newSigns(_ recorded: RecordedEvent, _ cluster: Cluster) -> [Sign] {
    let time = recorded.envelope.time
    func failure(_ id: NodeID, _ fitness: Fitness, since: Timestamp) -> Trouble {
      let name = cluster.name(of: id)
      let condition = cluster.node(id)?.isControlPlane == false ? Trouble.worker : Trouble.server
      var trouble = Trouble(
        Trouble.Key(condition, of: name), node: id, cause: "\(name) \(fitness.problem ?? "")",
        since: since, fitness: fitness)
      trouble.isPlanned = cluster.isPlanned(trouble, at: time)
      return trouble
    }
    switch recorded.envelope.event {
    case .trouble(.began(let trouble)) where cluster.troubles[trouble.key]?.index == recorded.index:
      return trouble.key.condition == Trouble.away ? [] : [Sign(trouble, in: recorded)]
    case .trouble(.ended(let trouble, let end)) where trouble.isNote:
      return [Sign(note: trouble, until: end, in: recorded)]
    case .clusterRecovered(let recovered):
      let outage = Trouble(
        Trouble.Key(Trouble.noLeader, of: Trouble.wholeCluster), cause: "the quorum was lost",
        since: previousTime)
      return ([outage] + recovered.lost.map { failure($0, .silent, since: previousTime) })
        .map { Sign(note: $0, until: time, in: recorded) }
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

  private mutating func followVoters(_ current: [NodeID], at time: Timestamp) {
    lostVotes = lostVotes.filter { time - $0.value < Incident.settleTime }
    for node in voters where !current.contains(node) { lostVotes[node] = time }
    voters = current
  }

  /// Returns the loss of a voter whose vote had moved by the time its trouble was recorded.
  private func lossUntilReplacement(_ sign: Sign) -> Incident.Loss? {
    guard sign.trouble.fitness != nil, (3...4).contains(voters.count), let node = sign.trouble.node,
      !voters.contains(node), let moved = lostVotes[node], sign.since < moved,
      sign.recorded - moved < Incident.settleTime
    else { return nil }
    return Incident.Loss(kind: .highAvailability, from: sign.since, to: moved, index: sign.index)
  }

  /// An incident costs high availability while the cluster lacks it, and its server is a voter.
  private mutating func followAvailability(_ recorded: RecordedEvent, _ cluster: Cluster) {
    for place in unsettled.indices {
      let voter = unsettled[place].openSign(among: voters)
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
