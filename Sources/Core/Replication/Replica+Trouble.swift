// Records trouble. The leader appends what fails for a while. Times in which nothing could be
// appended are noted afterwards: see `Replica+Notes`.

import Basics
import Membership
import Projections
import Raft

struct TroubleRecorder: Sendable {
  var contact: LeaderContact?
  /// Whether the last check found that contact.
  var isInContact = false
  /// The contact as it was at most `LeaderContact.interval` ago.
  var signOfLife: LeaderContact?
  /// When this start last had that contact.
  var contactInstant: Instant?
  /// When it last looked at the clocks, by the cluster's time and by its own.
  var lastLook: (time: ClockReading, ownWall: Timestamp)?
  /// The last time that this node stood still.
  var standstill: (length: Duration, end: ClockReading)?
  /// When its own clock last jumped ahead.
  var lastOwnJump: Instant?
  /// The last long time without a leader.
  var outage: ClosedRange<Timestamp>?
  var hasKnownLeader = false
  /// Whether the last run ended without a leader, and not as the last step of a shutdown. Both this
  /// and the next hold until there is a leader.
  var wasRestartedAlone: Bool
  /// Whether its own disk or datastore has failed while it had no leader.
  var hasFailedAlone = false
  /// When a leader last asked this node to take over.
  var handoverRequest: Instant?
  /// When this replica was created.
  let start: Timestamp
  /// The cluster's time at that moment; nil at the node's first start.
  let restart: Timestamp?
  var nextCheck = Instant.zero
  /// The conditions that the host reports as failing.
  var reported: [Trouble] = []
  /// The term that this node leads, with its ledger.
  var leading: (term: Term, ledger: TroubleLedger)?
  /// Where the trouble of a server begins that the next term finds unfit at once.
  var unfitSince: Timestamp?
  /// The notes that the log does not have yet.
  var notes: [Trouble.Key: PendingNote] = [:]

  /// Why the datastore refuses writes, as the host reports it.
  var refusal: Trouble? { reported.first { $0.key == .refusal } }

  init(contact: LeaderContact?, at start: Timestamp, after lastEvent: Timestamp) {
    self.contact = contact
    self.start = start
    wasRestartedAlone =
      contact.map { !$0.wasStopped && !$0.wasStoppedLast && !$0.wasRunning } == true
    restart = contact == nil ? nil : max(start, lastEvent)
  }
}

extension Replica {
  /// What the host has to keep on disk now. With a leader, it changes once a minute.
  package var contactToStore: LeaderContact? {
    if troubleRecorder.isInContact { return troubleRecorder.signOfLife }
    guard var contact = troubleRecorder.contact else { return nil }
    if troubleRecorder.hasFailedAlone {
      contact.wasStopped = false
      contact.wasStoppedLast = false
    }
    return contact
  }

  /// What the host has to store if it stops this node now.
  package var contactAtStop: LeaderContact? {
    guard var contact = troubleRecorder.contact else { return nil }
    if troubleRecorder.isInContact {
      contact.wasStopped = true
    } else if troubleRecorder.hasFailedAlone || troubleRecorder.wasRestartedAlone {
      return contactToStore
    } else if !contact.wasRunning, now.wall - contact.time <= Trouble.absenceLimit {
      contact.wasStoppedLast = true
    }
    return contact
  }

  /// Follows the contact to the leader, and requests the events that are due.
  mutating func recordTrouble() {
    if raft.leader != nil { troubleRecorder.hasKnownLeader = true }
    noteSkippedTime()
    guard now.monotonic >= troubleRecorder.nextCheck else { return }
    var observation = isLeader ? leaderObservation() : self.observation
    observation.refusesWrites = troubleRecorder.refusal != nil
    let verdict = Verdict(cluster, observation)
    // The contact stays as it was, so that the next election leaves the skipped time in doubt.
    let isRecorded = hasSkippedTime || followContact(observation, verdict)
    // A node that has just joined or started may be asked to lead at any time.
    let interval: Duration = isRecorded ? .seconds(1) : RoleReconciler.interval
    troubleRecorder.nextCheck = now.monotonic.nextMultiple(of: interval)
    // A note has only so many attempts.
    if !diskFull, verdict.quorumHeld || !isLeader { sendNotes() }
    guard let state = tail, state.recordsTrouble else { return troubleRecorder.leading = nil }
    requestEvents(observation, verdict, state)
  }

  // MARK: The contact

  /// Returns whether there is a leader, and the log knows of every server that is unfit.
  private mutating func followContact(_ observation: Observation, _ verdict: Verdict) -> Bool {
    troubleRecorder.isInContact = verdict.quorumHeld && cluster.term == raft.term
    guard troubleRecorder.isInContact else {
      troubleRecorder.signOfLife = nil
      if unfitness != nil { troubleRecorder.hasFailedAlone = true }
      return false
    }
    troubleRecorder.hasFailedAlone = false
    troubleRecorder.wasRestartedAlone = false
    let recorded = Observation(recorded: cluster)
    let unfit = verdict.uncounted + unfitServers(observation)
    let isRecorded = unfit.allSatisfy { recorded[$0] != .fit } || !cluster.recordsTrouble
    let until = isRecorded ? now.wall : troubleRecorder.contact?.recordedUntil
    var contact = LeaderContact(time: now.wall, recordedUntil: until)
    troubleRecorder.contact = contact
    troubleRecorder.contactInstant = now.monotonic
    let age = troubleRecorder.signOfLife.map { (now.wall - $0.time).magnitude }
    contact.wasRunning = true
    if age ?? LeaderContact.interval >= LeaderContact.interval {
      troubleRecorder.signOfLife = contact
    }
    return isRecorded
  }

  /// Sets the first event of the term for which this node campaigns.
  mutating func prepareElection() {
    let lastContact = troubleRecorder.contact?.recordedUntil
    let elected = LeaderElected(node: options.node, cause: electionCause, lastContact: lastContact)
    raft.payload = Self.payload(of: elected, actor: options.name)
    var unseen = cluster.lastTime - LaterEvidence.blindTime
    // A leader that has led for a moment after an outage has seen nothing of it.
    if let outage = troubleRecorder.outage, outage.contains(unseen) { unseen = outage.lowerBound }
    troubleRecorder.unfitSince = lastContact.map { max($0, unseen) }
  }

  /// Returns the function with which the Raft core creates the first entry of a term.
  static func payload(of elected: LeaderElected, actor: String)
    -> @Sendable (Entry.Kind, Term, Index, Time) -> [UInt8]
  {
    { kind, term, index, time in
      precondition(kind == .newTerm, "the core made an entry of kind \(kind) by itself")
      return Envelope(
        time: Timestamp(milliseconds: time.stamp), command: CommandID(high: term, low: index),
        fingerprint: 0, actor: actor, event: .leaderElected(elected)
      ).encoded()
    }
  }

  private var electionCause: LeaderElected.Cause {
    if cluster.leader == nil, raft.lastIndex == cluster.lastIndex {
      return isRecovering ? .recovery : .first
    }
    if let request = troubleRecorder.handoverRequest, now.monotonic - request < Trouble.delay {
      return .handover
    }
    return troubleRecorder.hasKnownLeader ? .leaderLost : .start
  }

  /// Whether nobody was elected since a recovery.
  var isRecovering: Bool {
    cluster.leader == nil && cluster.recovery?.incarnation == cluster.incarnation
  }

  // MARK: A leader

  /// Replaces the conditions that the host reports as failing.
  mutating func takeAlerts(_ alerts: [Alert]) {
    troubleRecorder.reported = alerts.map { Trouble($0, in: cluster, since: now.wall - $0.age) }
  }

  private mutating func requestEvents(
    _ observation: Observation, _ verdict: Verdict, _ state: Cluster
  ) {
    let known = troubleRecorder.leading.flatMap { $0.term == raft.term ? $0.ledger : nil }
    var ledger = known ?? TroubleLedger(at: now.monotonic)
    let isNewTerm = known == nil && now.monotonic.elapsed(since: leaderSince) < Trouble.delay
    let unwatched = [isNewTerm ? troubleRecorder.unfitSince : nil, blindSince]
    let since = unwatched.compactMap(\.self).min() ?? now.wall
    let nodes =
      unfitServers(observation).map { Trouble(of: $0, in: cluster, observation[$0], since: since) }
      + silentWorkers
    var failing = nodes + troubleRecorder.reported
    if !verdict.takesWrites, verdict.unobserved.isEmpty {
      let refusal = troubleRecorder.refusal
      failing.append(
        Trouble(
          Trouble.Key(Trouble.writes, of: Trouble.wholeCluster),
          cause: refusal?.cause ?? "too few voters acknowledge writes",
          fix: refusal?.fix ?? "muster status", since: now.wall))
    }
    let silent = nodes.filter { $0.fitness == nil || $0.fitness == .silent }.compactMap(\.node)
    // A server that has answered this leader was not silent since before the election.
    for trouble in nodes where trouble.fitness == .silent && state.troubles[trouble.key] == nil {
      guard let id = trouble.node, raft.progress(of: id.rawValue)?.lastContact != nil else {
        continue
      }
      ledger.postpone(trouble.key, to: now.wall - now.monotonic.elapsed(since: leaderSince))
    }
    let events = ledger.update(failing, silent: Set(silent), in: state, at: now)
    troubleRecorder.leading = (raft.term, ledger)
    guard !diskFull, raft.transferTarget == nil, requests.queue.count < options.maxBatchSize else {
      return
    }
    for (number, event) in zip(UInt64(1)..., events) {
      let id = CommandID(
        at: max(now.wall, state.lastTime), random: (raft.term, number << 48 | raft.lastIndex))
      let request = Request(
        id: id, command: .recordTrouble(event), actor: cluster.name(of: options.node))
      requests.queue.append(.init(origin: .roleReconciler, request: request))
    }
  }

  /// A node without a datastore role is still joining.
  private func unfitServers(_ observation: Observation) -> [NodeID] {
    cluster.controlPlane.filter { $0.datastoreRole != nil && observation[$0.id] != .fit }.map(\.id)
  }

  /// A worker's contacts are 20 s apart. If it runs Kubernetes, its heartbeats tell sooner and more
  /// exactly that its machine is down.
  private var silentWorkers: [Trouble] {
    roleReconciler.workerContacts.compactMap { id, contact in
      let silence = now.monotonic.elapsed(since: contact)
      let lastContact = now.wall - silence
      let down = cluster.setup.failover.outages[id]?.since
      let isDown = down.map { lastContact <= $0 + Outage.heartbeatInterval * 2 } ?? false
      guard isDown || silence >= options.livenessWindow, let worker = cluster.node(id),
        worker.isActive, !worker.isControlPlane, !worker.record.hasNoNodeKey
      else { return nil }
      // It has failed between that contact and the next one that was due.
      return Trouble(ofSilent: worker, since: down ?? lastContact + options.livenessWindow / 3)
    }
  }
}
