// Timeouts.

extension Machine {
  /// The time since this node last heard from the leader or started an election.
  var timerAge: UInt64 { now.monotonic - electionTimerStart }

  /// Whether this node heard from the leader so recently that it rejects other candidates.
  var trustsLeader: Bool {
    options.checkQuorum && leader != nil && timerAge < options.electionTimeout
  }

  /// Whether this node leads, or has heard from a leader within an election timeout.
  public var hasLeaderContact: Bool { roleState.isLeader || trustsLeader }

  /// Whether this node may lead: a voter that neither abstains nor waits for a snapshot to be
  /// stored.
  var mayCampaign: Bool {
    configuration.isVoter(id) && !log.awaitsSnapshot && !abstains
  }

  /// Enters a role with a fresh timer.
  mutating func assume(_ role: RoleState) {
    roleState = role
    candidacy = nil
    leader = role.isLeader ? id : nil
    restartElectionTimer()
    drawCampaignWait()
  }

  mutating func tick() {
    guard roleState.isLeader else {
      repeatVoteRequestIfDue()
      return campaignIfDue()
    }
    if now.monotonic >= timeoutEnd {
      restartElectionTimer()
      if roleState.withLeader({ $0.renew() }) == false { return stepDown() }
    }
    guard now.monotonic >= nextHeartbeat else { return }
    roleState.withLeader {
      $0.lastHeartbeat = now.monotonic
      $0.sendHeartbeats(commit: log.committed, outbox: &outbox)
    }
  }

  private mutating func campaignIfDue() {
    guard mayCampaign else {
      // This node does not campaign, so nothing else makes it forget a leader that stepped down.
      if options.checkQuorum, now.monotonic >= timeoutEnd { leader = nil }
      return
    }
    if let schedule = campaignSchedule, now.monotonic >= schedule.at {
      restartElectionTimer()
      self.campaignSchedule = nextSchedule(after: schedule)
    } else if now.monotonic >= timeoutEnd {
      // A majority granted the pre-vote, so it is alive, but its votes are late.
      if role == .candidate, !awaitsVotes { noteSilence(since: electionTimerStart) }
      restartElectionTimer()
    } else {
      return
    }
    seekLeadership()
  }

  /// When this leader's next heartbeat is due.
  var nextHeartbeat: UInt64 {
    guard case .leader(let box) = roleState else { return .max }
    // Heartbeats also repeat the probes of members that are not up to date.
    let mayRest =
      isLeaderWatched && box.state.group.members.allSatisfy { $0.flow.state == .replicate }
    let interval = mayRest ? options.electionTimeout / 2 : options.heartbeatInterval
    guard options.alignsHeartbeats else { return box.state.lastHeartbeat.addingSaturated(interval) }
    return box.state.lastHeartbeat.nextMultiple(of: interval)
  }

  mutating func restartElectionTimer() {
    electionTimerStart = now.monotonic
    extraTimeout = options.adaptsToLoad ? timeoutExtension.extra(at: now.monotonic) : 0
    graceEnd = nil
    campaignSchedule = nil
  }

  mutating func drawCampaignWait() {
    let timeout = max(1, options.electionTimeout)
    // Under overload, a candidate needs most of the time that it may take.
    let least = extraTimeout > 0 ? timeout / 2 : 0
    campaignWait = timeout.addingSaturated(
      UInt64.random(in: least..<timeout, using: &random))
  }

  /// Sets the randomized election timeout until the next change of role. For tests and recorded
  /// scenarios.
  package mutating func setCampaignWait(_ wait: UInt64) {
    campaignWait = wait
  }

  /// Forgets the leader after its link closed, so that another one is elected soon.
  mutating func forgetLeader() {
    // Followers that forget their leader would break its lease.
    guard case .follower = roleState, leader != nil, options.readOnly != .leaseBased else { return }
    let oldLeader = leader
    leader = nil
    if let span = options.forgottenLeaderDelay { scheduleCampaign(without: oldLeader, span: span) }
  }

  /// Schedules a campaign before the election timeout. All voters notice a start or a lost leader
  /// at the same time, and simultaneous candidates split the votes. So they campaign in the order
  /// of their ids.
  mutating func scheduleCampaign(without oldLeader: PeerID?, span: UInt64) {
    guard options.preVote else { return }
    let rank = configuration.voters.filter { $0 != oldLeader }.firstIndex(of: id) ?? 0
    let wait = UInt64(rank) * span + UInt64.random(in: 0...span / 4, using: &random)
    campaignSchedule = CampaignSchedule(at: now.monotonic.addingSaturated(wait), span: span)
  }

  /// Schedules another campaign after a voter rejected this candidate. If two candidates split the
  /// votes, neither can win, and both would wait for the election timeout. The delay is random, so
  /// that one of them is first.
  mutating func retryElectionSoon() {
    guard campaignSchedule == nil, options.preVote, let delay = options.forgottenLeaderDelay else {
      return
    }
    let span = 8 * delay
    let wait = UInt64.random(in: 0...span, using: &random)
    campaignSchedule = CampaignSchedule(at: now.monotonic.addingSaturated(wait), span: span)
  }

  /// Returns when to campaign again, with a growing delay; nil if the election timeout takes over.
  /// Other voters may still be in contact with the leader, or have a longer log.
  private mutating func nextSchedule(after schedule: CampaignSchedule) -> CampaignSchedule? {
    let span = max(1, schedule.span).addingSaturated(schedule.span)
    guard span < options.electionTimeout else { return nil }
    let wait = UInt64.random(in: schedule.span...span, using: &random)
    return CampaignSchedule(at: now.monotonic.addingSaturated(wait), span: span)
  }
}
