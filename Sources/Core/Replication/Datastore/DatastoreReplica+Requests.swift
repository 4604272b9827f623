// Sends requests and questions to the leader, and ends leases.

import Basics
package import Datastore
import Raft

extension DatastoreReplica {
  /// Sends waiting requests, and repeats those that may be lost.
  mutating func sendRequests() {
    guard !submissions.isEmpty, raft.leader != nil, now >= submissions.retryAt else { return }
    guard submissions.session != nil else {
      if now >= submissions.sessionDue {
        submissions.sessionDue = now + electionTimeout
        propose(.session(node: node, nonce: nonce))
      }
      return
    }
    if !submissions.sent.isEmpty, now >= submissions.lastProgress + electionTimeout {
      submissions.mustResend = true
      submissions.lastProgress = now
    }
    for batch in submissions.nextBatches(node: node, at: now) where !propose(.requests(batch)) {
      return
    }
  }

  /// Proposes an entry, or forwards it to the leader. If the leader refuses it, everything is sent
  /// again a little later.
  @discardableResult
  private mutating func propose(_ entry: DatastoreEntry) -> Bool {
    let isTaken = stepRaft(.propose([Entry(payload: entry.encoded())]))
    if !isTaken {
      submissions.mustResend = submissions.session != nil
      submissions.sessionDue = .zero
      submissions.retryAt = now + Self.retryDelay
    }
    return isTaken
  }

  mutating func askForReads() {
    guard !reads.isEmpty, raft.leader != nil else { return }
    if !reads.asked.isEmpty, now >= reads.askedAt + electionTimeout { reads.restart() }
    guard reads.mustAsk else { return }
    let context = reads.ask(at: now)
    if !stepRaft(.readIndex(context: context)) { reads.restart() }
  }

  /// Answers those whose time is up.
  mutating func expire() {
    guard now >= nextExpiry else { return }
    nextExpiry = now + .milliseconds(100)
    for caller in submissions.takeExpired(at: now) { effects.answers.append((caller, .timedOut)) }
    if !reads.isEmpty {
      for caller in reads.takeExpired(at: now) where caller != Self.ownCaller {
        effects.reads.append((caller, false))
      }
    }
  }

  // MARK: Leases

  /// Returns how long a lease lasts, in seconds, as far as this node knows.
  package func remainingSeconds(of id: LeaseID) -> Int64? {
    guard let lease = store.leases[id], let start = leaseStarts[id] else { return nil }
    return max(0, max(0, lease.terms.seconds) - now.elapsed(since: start).wholeSeconds)
  }

  /// Proposes the end of leases whose time is up, if this node leads.
  mutating func endLeases() {
    guard isLeader, now >= nextLeaseCheck else { return }
    nextLeaseCheck = now.nextMultiple(of: .milliseconds(500))
    if store.isLoading { return }
    var ended: [(id: LeaseID, renewals: UInt64)] = []
    for (id, lease) in store.leases where !endingLeases.contains(id) {
      let start = leaseStarts[id] ?? now
      guard now.elapsed(since: start) >= .seconds(lease.terms.seconds) else { continue }
      ended.append((id, lease.terms.renewals))
    }
    guard !ended.isEmpty else { return }
    // A client may have revoked the lease and granted another one with the same id.
    let granted = leasesToBeGranted()
    ended.removeAll { granted.contains($0.id) }
    guard !ended.isEmpty else { return }
    // In a fixed order, so that a simulated run can be repeated.
    ended.sort { $0.id < $1.id }
    if stepRaft(.propose([Entry(payload: DatastoreEntry.endedLeases(ended).encoded())])) {
      endingLeases.formUnion(ended.map(\.id))
    }
  }

  /// Returns the leases that are granted by requests in the log that are not applied yet.
  private func leasesToBeGranted() -> Set<LeaseID> {
    var leases: Set<LeaseID> = []
    for entry in raft.entries(from: position.index + 1) ?? [] {
      guard case .requests(let batch) = try? DatastoreEntry(decoding: entry.payload) else {
        continue
      }
      for request in batch.requests {
        switch request.kind {
        case .grantLease:
          if let id = try? StoreRequest.numbers(request.bytes).1 { leases.insert(id) }
        case .load:
          if let part = try? LoadRequest(message: request.bytes) {
            leases.formUnion(part.leases.map(\.id))
          }
        default: break
        }
      }
    }
    return leases
  }

  // MARK: Roles

  /// Whether the group's members are those of the given roles, so that the cluster may rely on
  /// them. Then the group has a majority without the other nodes, even if all members restart.
  package func follows(_ roles: DatastoreRoles) -> Bool {
    let current = position.configuration
    return position.isSettled && position.rolesIndex >= roles.index && !current.isJoint
      && current.voters == roles.voters && current.learners == roles.learners
  }

  /// What the membership needs to know before it changes roles.
  package var progress: DatastoreProgress {
    let current = roles.map { follows($0) } ?? false
    let caughtUp = raft.progress.filter { $0.id == node || isCaughtUp($0) }
    var progress = DatastoreProgress(
      rolesIndex: current ? roles?.index ?? 0 : 0, caughtUp: isLeader ? caughtUp.map(\.id) : nil,
      condition: condition)
    progress.begunIndex = position.rolesIndex
    progress.isCommitting = isCommitting
    progress.isRepeated = true
    return progress
  }

  /// Whether this node leads, a majority answers it, and no entry waits long for its commit.
  private var isCommitting: Bool {
    func isRecent(_ time: Instant) -> Bool { now < time + DatastoreProgress.interval * 2 }
    guard isLeader, !isDiskUnfit, isRecent(awaitedCommit.since) else { return false }
    let voters = raft.progress.filter { raft.configuration.isVoter($0.id) }
    let answering = voters.count { $0.id == node || isCaughtUp($0) && isRecent($0.contactTime) }
    return answering > voters.count / 2
  }

  private var condition: DatastoreProgress.Condition {
    if isDiskUnfit { return .broken }
    guard canAcknowledge else { return .unfit }
    return isDiskTooSlow ? .slow : .fit
  }

  /// Whether a majority could rely on this node. A quick change of leader is no reason for doubt.
  private var canAcknowledge: Bool {
    let hasLeader = raft.leader != nil || hadLeader && now < leaderSince + electionTimeout
    let lacksVote = roles?.voters.contains(node) == true && !raft.configuration.isVoter(node)
    return hasLeader && !raft.abstains && !lacksVote && !areObjectsInDoubt
      && !slowDiskDetector.isInstalling
      && position.index + Self.caughtUpLag >= peers.committed.index
  }

  /// How many entries a member may lack, and still count as caught up.
  private static let caughtUpLag: Index = 1_000

  /// Whether a member could vote at once. One that abstains would count for no majority.
  private func isCaughtUp(_ member: Progress) -> Bool {
    member.state == .replicate && !member.abstains
      && member.match + Self.caughtUpLag >= raft.lastIndex
  }

  /// Proposes the next step towards the cluster's datastore roles, if this node leads.
  mutating func followRoles() {
    guard isLeader, now >= nextRolesCheck, let roles else { return }
    nextRolesCheck = follows(roles) ? .distantFuture : now + .milliseconds(200)
    guard raft.pendingChangeIndex <= raft.appliedIndex, raft.transferTarget == nil,
      !raft.configuration.isJoint, roles.index >= position.rolesIndex
    else { return }
    if !roles.voters.contains(node), let target = successor(among: roles.voters) {
      stepRaft(.transferLeader(to: target))
      return
    }
    guard let steps = nextSteps(towards: roles) else { return }
    let entry = Entry(
      kind: .change, change: ConfigurationChange(steps: steps),
      payload: DatastoreEntry.roles(index: roles.index).encoded())
    stepRaft(.propose([entry]))
  }

  /// Whether new voters have the data. One that died since it was chosen gets its vote all the
  /// same, if the others are a majority: the membership can only replace it after this change.
  private func mayPromote(_ promoted: [PeerID], to voters: [PeerID]) -> Bool {
    let lagging = promoted.filter { raft.progress(of: $0).map(isCaughtUp) != true }
    func isSilent(_ id: PeerID) -> Bool {
      now >= max(leaderSince, raft.progress(of: id)?.contactTime ?? .zero) + electionTimeout * 5
    }
    let ready = voters.count {
      $0 == node || !isSilent($0) && raft.progress(of: $0).map(isCaughtUp) == true
    }
    return lagging.isEmpty || lagging.allSatisfy(isSilent) && ready > voters.count / 2
  }

  /// Returns the next configuration change; nil if none is due, or while a node that shall vote
  /// still fetches the data.
  private func nextSteps(towards roles: DatastoreRoles) -> [ConfigurationChange.Step]? {
    let current = raft.configuration
    let wanted = (roles.voters + roles.learners).sorted()
    if let new = wanted.first(where: { !current.contains($0) }) { return [.addLearner(new)] }
    let promoted = roles.voters.filter { !current.isVoter($0) }
    guard mayPromote(promoted, to: roles.voters) else { return nil }
    var steps = promoted.map { ConfigurationChange.Step.addVoter($0) }
    // Only a leader that stays can tell the others that the change is committed. So one that shall
    // not vote first hands over to a voter that stays.
    if roles.voters.contains(node) {
      steps += current.voters.filter { !roles.voters.contains($0) }.map {
        roles.learners.contains($0) ? .addLearner($0) : .remove($0)
      }
    }
    if !steps.isEmpty { return steps }
    if let gone = current.learners.first(where: { !wanted.contains($0) }) { return [.remove(gone)] }
    // The last step changes nothing. Once it is applied, the disks of a majority have the
    // configuration, and know that it is in force.
    return current.voters == roles.voters ? [.update(node)] : nil
  }
}
