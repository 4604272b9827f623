// Admission: from a request to entries of the log.
//
// The leader decides requests against the state after its whole log, uncommitted entries included.
// If an entry commits, so have all entries before it (log matching), so no decision is checked
// twice. Requests are decided and proposed in batches.

import Basics
package import Membership
import Raft

extension Replica {
  /// Reacts to a change of leader, term or role. A new leader folds its whole log into `tail`.
  mutating func followLeadership() {
    let current = ObservedLeadership(term: raft.term, leader: raft.leader, leads: isLeader)
    guard current != roleReconciler.observedLeadership else { return }
    let before = roleReconciler.observedLeadership
    roleReconciler.observedLeadership = current
    effects.leadershipChanged = true
    if before.leader != current.leader {
      lastLeaderReport = nil
      leaderSince = now.monotonic
    }
    if before.leads, !current.leads || before.term != current.term {
      tail = nil
      decided = []
      abandonRequests()
    }
    if current.leads, tail == nil {
      foldTail()
      datastores.peers = [:]
      roleReconciler.begin(at: now.monotonic, after: raft.lastIndex, nodes: cluster.nodes.map(\.id))
    }
    restartReads()
    for caller in requests.forwarded.values.sorted() {
      requests.retry(caller, at: now.monotonic)
    }
    requests.forwarded = [:]
  }

  private mutating func foldTail() {
    var state = cluster
    var index = cluster.lastIndex + 1
    while index <= raft.lastIndex {
      guard let entry = raft.entries(from: index, to: index + 1)?.first else {
        return halt("entry \(index) of the own log cannot be read")
      }
      do throws(MalformedData) {
        let event = RecordedEvent(
          index: entry.index, term: entry.term, envelope: try Envelope(decoding: entry.payload))
        if let problem = state.evolve(event) {
          return halt("entry \(index) of the own log does not fit: \(problem)")
        }
      } catch {
        return halt("entry \(index) of the own log is unreadable: \(error)")
      }
      index += 1
    }
    tail = state
  }

  /// Decides the queued requests and proposes their events as one batch.
  mutating func decideBatch() {
    guard !requests.queue.isEmpty, isLeader, raft.transferTarget == nil else { return }
    // The state is large, and each use of it as an optional would copy it.
    guard var state = tail.take() else { return }
    let asksForWorkers = requests.queue.contains { $0.request.command.dependsOnWorkerLiveness }
    var batch = Batch(
      next: raft.lastIndex + 1, observation: leaderObservation(workers: asksForWorkers))
    let queue = requests.queue
    requests.queue = []
    for (position, queued) in queue.enumerated() {
      guard batch.entries.count < options.maxBatchSize,
        raft.uncommittedBytes + batch.bytes < options.raft.maxUncommittedBytes / 2
      else {
        requests.queue += queue[position...]
        break
      }
      if queued.request.command.mayChangeConfiguration, changeInFlight || batch.changes {
        hold(queued)
      } else {
        decide(queued, on: &state, into: &batch)
      }
    }
    tail = consume state
    propose(batch)
  }

  /// Returns what this node would decide on a request now, without carrying it out; nil if it does
  /// not lead.
  package func forecast(_ request: Request) -> Result<Decision, Refusal>? {
    guard isLeader, let tail else { return nil }
    let observation = leaderObservation(workers: request.command.dependsOnWorkerLiveness)
    do throws(Refusal) {
      return .success(
        try tail.decide(
          request, fingerprint: request.command.fingerprint, at: max(now.wall, tail.lastTime),
          observation: observation))
    } catch {
      return .failure(error)
    }
  }

  /// Whether the log has a configuration change that is not applied here yet.
  var changeInFlight: Bool {
    raft.pendingChangeIndex > raft.appliedIndex
  }

  struct Batch {
    /// Index of the next entry.
    var next: UInt64
    var entries: [Entry] = []
    var bytes = 0
    var changes = false
    var refusals: [(Origin, RequestOutcome)] = []
    /// What the leader observes of the other nodes, the same for the whole batch.
    let observation: Observation
  }

  private mutating func decide(
    _ queued: PendingRequests.QueuedRequest, on state: inout Cluster, into batch: inout Batch
  ) {
    let decision: Decision
    do throws(Refusal) {
      decision = try state.decide(
        queued.request, fingerprint: queued.request.command.fingerprint,
        at: max(now.wall, state.lastTime), observation: batch.observation)
    } catch {
      if error.isTransient { return hold(queued) }
      // After a start or an election, the datastore needs a moment. The refusal must still arrive
      // within the ten seconds that a command waits by default.
      if case .lastCopy = error, heldTime(of: queued) < .seconds(8) { return hold(queued) }
      batch.refusals.append(
        (
          queued.origin,
          .refused(code: error.code, exitCode: error.exitCode, message: error.message)
        ))
      return
    }
    /// Returns the command of the departure that an unfinished request waits for.
    func departure() -> CommandID { state.departure?.attribution.command ?? queued.request.id }
    switch decision {
    case .already(let prior):
      wait(queued, first: prior.first, last: prior.latest, for: prior.finished ? nil : departure())
    case .append(_, _) where diskFull:
      batch.refusals.append((queued.origin, fullDisk))
    case .append(let envelope, let finishes):
      let index = batch.next
      append(envelope, to: &batch, &state)
      guard haltReason == nil else { return }
      wait(queued, first: index, last: index, for: finishes ? nil : departure())
    }
  }

  /// Appends one event as one entry and evolves the tail.
  private mutating func append(_ envelope: Envelope, to batch: inout Batch, _ state: inout Cluster)
  {
    let change = ConfigurationChange(of: envelope.event, in: state)
    let recorded = RecordedEvent(index: batch.next, term: raft.term, envelope: envelope)
    if let problem = state.evolve(recorded) {
      return halt("what was decided does not fit the state it was decided on: \(problem)")
    }
    let payload = envelope.encoded()
    batch.entries.append(
      Entry(kind: change == nil ? .normal : .change, change: change, payload: payload))
    batch.bytes += payload.count
    batch.changes = batch.changes || change != nil
    batch.next += 1
    decided.append(recorded)
  }

  /// Answers once everything up to `last` is applied, or once the departure that it started is
  /// complete.
  private mutating func wait(
    _ queued: PendingRequests.QueuedRequest, first: UInt64, last: UInt64, for departure: CommandID?
  ) {
    if queued.origin == .roleReconciler { return }
    if let departure {
      requests.departures[departure, default: []].append(queued.origin)
    } else if cluster.lastIndex >= last {
      answer(queued.origin, .committed(first: first, last: last))
    } else {
      requests.waiting[last, default: []].append((queued.origin, first))
    }
  }

  /// Holds a request back until it can be decided, for ten seconds at most.
  private mutating func hold(_ queued: PendingRequests.QueuedRequest) {
    if heldTime(of: queued) > .seconds(10) {
      answer(queued.origin, .unknown(reason: "another change of the roles is not finished"))
    } else {
      var held = queued
      if held.heldSince == nil { held.heldSince = now.monotonic }
      requests.queue.append(held)
    }
  }

  private func heldTime(of queued: PendingRequests.QueuedRequest) -> Duration {
    now.monotonic.elapsed(since: queued.heldSince ?? now.monotonic)
  }

  private mutating func propose(_ batch: Batch) {
    if !batch.entries.isEmpty {
      do throws(Rejection) {
        let range = try raft.propose(
          batch.entries,
          at: Time(monotonic: now.monotonic.nanoseconds, stamp: now.wall.milliseconds))
        precondition(
          range.lowerBound == batch.next - UInt64(batch.entries.count),
          "proposed at \(range.lowerBound), decided for \(batch.next)")
      } catch {
        // The tail includes events that were not appended: fold it again from the log.
        tail = nil
        decided = []
        abandonRequests()
        if isLeader { foldTail() }
      }
    }
    refuseLater(batch.refusals)
  }

  private var fullDisk: RequestOutcome {
    .refused(
      code: "disk-full", exitCode: .failed,
      message: "the leader's disk is full, nothing was changed: free space on "
        + "\(cluster.name(of: options.node)) and try again")
  }
}

/// The leader, term and role at the last check.
struct ObservedLeadership: Equatable, Sendable {
  var term: Term = 0
  var leader: PeerID?
  var leads = false
}
