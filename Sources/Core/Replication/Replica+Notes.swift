// Notes the times in which nothing could be recorded, since a silent log is no evidence that all
// was well. After an election, each node that is back notes its own absence. Without one, the
// leader notes that it stood still, or that the clock was stepped.

import Basics
import Membership
import Projections
import Raft

/// A note that the log does not have yet.
struct PendingNote: Sendable {
  /// How long a jump of the clock must last before it is noted. The note must not carry a wrong
  /// time into the log, whose time never goes back.
  fileprivate static let patience = Duration.seconds(30)

  fileprivate var trouble: Trouble
  fileprivate var end: Timestamp
  fileprivate var id: CommandID
  /// When it is first sent.
  fileprivate var due: Instant
  /// How many more times it is sent.
  fileprivate var attempts = 30
  /// For a jump of the clock: how much time it has skipped.
  fileprivate var skipped = Duration.zero
}

extension Trouble.Key {
  fileprivate static let standstill = Self(Trouble.noLeader, of: Trouble.wholeCluster)
  fileprivate static let jump = Self(Trouble.clockJumped, of: Trouble.wholeCluster)
  fileprivate static let setBack = Self(Trouble.clockSetBack, of: Trouble.wholeCluster)
}

extension Replica {
  /// After a clock was ahead, the log's time stands still and measures nothing.
  private var isLogAhead: Bool { cluster.lastTime > now.wall + Trouble.delay }

  /// Notes this node's absence if an election, which is about to be applied, ends a long one.
  mutating func noteAbsence(before election: RecordedEvent) {
    guard case .leaderElected(let elected) = election.envelope.event, elected.cause != .first,
      cluster.node(options.node)?.isControlPlane == true, cluster.recordsTrouble
    else { return }
    let time = election.envelope.time
    // The others went on while this leader stood still.
    if let note = troubleRecorder.notes[.standstill], time < note.end - Trouble.delay {
      troubleRecorder.notes[.standstill] = nil
    }
    let contact = troubleRecorder.contact
    let end = isLogAhead ? now.wall : time
    // A recovery is no sign of life.
    let lastEvent = isLogAhead || isRecovering && contact != nil ? .epoch : cluster.lastTime
    guard lastEvent != .epoch || contact != nil else { return }
    let lastSign = max(lastEvent, elected.lastContact ?? .epoch, contact?.time ?? .epoch)
    let (condition, words) = Self.absence(after: contact)
    let name = cluster.name(of: options.node)
    if isLogAhead, condition == Trouble.crashed, contact?.time ?? end > end + Trouble.delay {
      // Nobody knows for how long it was off.
      let cause = "\(name) \(words), and its clock was then behind"
      return note(.setBack, cause, from: time, to: time)
    }
    // If it started much later, the leader has recorded that it was away.
    guard end - lastSign >= Trouble.delay, troubleRecorder.start <= end + Trouble.delay else {
      return
    }
    // A leader between two outages may have had no time to record anything.
    let earlier = troubleRecorder.outage.flatMap {
      $0.contains(lastSign - LaterEvidence.blindTime) ? $0.lowerBound : nil
    }
    troubleRecorder.outage = (earlier ?? lastSign)...end
    // The clock may have jumped during an election that took a moment.
    if let instant = troubleRecorder.contactInstant,
      end - lastSign - now.monotonic.elapsed(since: instant) >= Trouble.delay
    {
      return noteJump(from: lastSign, to: end)
    }
    let trouble = Trouble(
      Trouble.Key(condition, of: name), node: options.node, cause: "\(name) \(words)",
      since: condition == Trouble.crashed ? lastSign : contact?.time ?? lastSign)
    // The id is the same after a restart, so the log gets one note.
    let id = CommandID(at: time, random: (election.term, ~options.node.rawValue))
    troubleRecorder.notes[trouble.key] = PendingNote(
      trouble: trouble, end: end, id: id, due: now.monotonic)
    troubleRecorder.nextCheck = now.monotonic
    noteOwnFault(between: lastSign, and: end, endedBy: election)
  }

  /// Notes that this node stood still or was restarted during an outage. Planned work might excuse
  /// it otherwise, and the owner would wait in vain for the end of an alarm that it has forgotten.
  private mutating func noteOwnFault(
    between start: Timestamp, and end: Timestamp, endedBy election: RecordedEvent
  ) {
    func note(_ words: String, from: Timestamp, to: Timestamp) {
      let cause = "\(cluster.name(of: options.node)) \(words)"
      // All nodes use the same id, so the log gets one note.
      troubleRecorder.notes[.standstill] = PendingNote(
        trouble: Trouble(.standstill, cause: cause, since: from), end: to,
        id: CommandID(at: election.envelope.time, random: (election.term, 0)), due: now.monotonic)
    }
    if troubleRecorder.wasRestartedAlone {
      let from = min(max(start, troubleRecorder.start), end)
      note("was restarted without a leader", from: from, to: end)
    }
    guard let standstill = troubleRecorder.standstill else { return }
    let from = max(start, standstill.end.wall - standstill.length)
    let to = min(end, standstill.end.wall)
    if to - from >= Trouble.delay { note("stood still", from: from, to: to) }
  }

  private static func absence(after contact: LeaderContact?) -> (condition: String, words: String) {
    guard let contact else { return (Trouble.crashed, "was killed, or lost its power") }
    if contact.wasStopped { return (Trouble.stopped, "was stopped") }
    if contact.wasStoppedLast {
      return (Trouble.stoppedLast, "had no leader, and was then stopped")
    }
    guard contact.wasRunning else { return (Trouble.noLeader, "had no leader") }
    return (Trouble.crashed, contact.hasRebooted ? "lost its power, or was reset" : "was killed")
  }

  /// Whether this node cannot vouch for the time since its last contact. The log lacks the note of
  /// a jump, or the node stood still and may be reading what a leader sent long ago.
  var hasSkippedTime: Bool {
    let awake = troubleRecorder.standstill.map { now.monotonic.elapsed(since: $0.end.monotonic) }
    return troubleRecorder.notes[.jump] != nil
      || awake.map { $0 < options.electionTimeout * 3 } == true
  }

  /// Where the time begins that this node has just skipped; nil if there is none.
  var blindSince: Timestamp? {
    guard let (length, end) = troubleRecorder.standstill,
      now.monotonic - end.monotonic < Trouble.delay
    else { return troubleRecorder.notes[.jump]?.trouble.since }
    return end.wall - length
  }

  /// Notes a long time since the last look, by either clock. Call it before requests are decided,
  /// since an event with the new time would hide a jump.
  mutating func noteSkippedTime() {
    defer { troubleRecorder.lastLook = (now, ownWall) }
    guard let (last, lastOwnWall) = troubleRecorder.lastLook else { return }
    let elapsed = now.monotonic.elapsed(since: last.monotonic)
    let step = now.wall - last.wall - elapsed
    let ownStep = ownWall - lastOwnWall - elapsed
    if ownStep >= Trouble.delay { troubleRecorder.lastOwnJump = now.monotonic }
    hastenJump()
    guard max(elapsed, step.magnitude) >= Trouble.delay, cluster.recordsTrouble else { return }
    // A step during a standstill is noted by itself, unless it takes back a jump that was not.
    let passed = troubleRecorder.notes[.jump] == nil ? elapsed : elapsed + min(ownStep, .zero)
    let waking = ClockReading(monotonic: now.monotonic, wall: last.wall + passed)
    if elapsed >= Trouble.delay { troubleRecorder.standstill = (elapsed, waking) }
    if step >= Trouble.delay {
      // A node that has just found its leader may only have adopted the cluster's time.
      let isSettled = isLeader || now.monotonic.elapsed(since: leaderSince) >= Trouble.delay
      let isOwn = troubleRecorder.lastOwnJump.map { now.monotonic - $0 < Trouble.delay } == true
      let start = isLogAhead ? last.wall : max(last.wall, cluster.lastTime)
      if isSettled || isOwn, now.wall - start >= Trouble.delay {
        noteJump(from: start, to: now.wall)
      }
      return
    }
    let isSetBack = step <= .zero - Trouble.delay
    if isSetBack { shortenJump(by: step.magnitude) }
    if isSetBack, isLogAhead {
      note(.setBack, "the clock was set back", from: now.wall, to: cluster.lastTime)
    } else if elapsed >= Trouble.delay, troubleRecorder.leading != nil {
      let cause = "the leader \(cluster.name(of: options.node)) stood still, and none took over"
      note(.standstill, cause, from: waking.wall - elapsed, to: waking.wall)
    }
  }

  private mutating func noteJump(from start: Timestamp, to end: Timestamp) {
    // A second jump must not replace one that the log does not have yet.
    let start = min(start, troubleRecorder.notes[.jump].map { $0.end - $0.skipped } ?? start)
    // Without a battery, a machine boots with its old time, and shows that time once more.
    let boot = troubleRecorder.restart.flatMap { start - $0 < Trouble.absenceLimit ? $0 : nil }
    let cause = "the clock jumped ahead: the servers slept or were off, or their time was wrong"
    note(.jump, cause, from: min(start, boot ?? start), to: end, after: PendingNote.patience)
    troubleRecorder.notes[.jump]?.skipped = end - start
  }

  /// Keeps what is left of a jump after a step back, as when the servers also slept.
  private mutating func shortenJump(by step: Duration) {
    guard let jump = troubleRecorder.notes.removeValue(forKey: .jump),
      jump.skipped - step >= Trouble.delay
    else { return }
    // A new note, since the old one's id has the wrong time.
    noteJump(from: jump.end - jump.skipped, to: jump.end - step)
  }

  /// Ends the patience with a jump once another event has carried the new time into the log.
  private mutating func hastenJump() {
    guard let jump = troubleRecorder.notes[.jump], jump.due > now.monotonic,
      (tail ?? cluster).lastTime > jump.end - Trouble.delay
    else { return }
    troubleRecorder.notes[.jump]?.due = now.monotonic
    troubleRecorder.nextCheck = now.monotonic
  }

  private mutating func note(
    _ key: Trouble.Key, _ cause: String, from start: Timestamp, to end: Timestamp,
    after delay: Duration = .zero
  ) {
    troubleRecorder.notes[key] = PendingNote(
      trouble: Trouble(key, cause: cause, since: start), end: end,
      id: CommandID(at: time, random: (now.monotonic.nanoseconds, ~options.node.rawValue)),
      due: now.monotonic + delay)
  }

  /// Sends the notes that are due, once this node has applied the newest election.
  mutating func sendNotes() {
    guard !troubleRecorder.notes.isEmpty, let leader, cluster.term == raft.term else { return }
    for (key, note) in troubleRecorder.notes.sorted(by: { $0.key < $1.key })
    where note.due <= now.monotonic {
      // A follower may have slept alone, so only the leader speaks for the cluster's clock.
      let isAboutClock = key == .jump || key == .setBack
      guard note.attempts > 0, cluster.recentCommands[note.id] == nil, isLeader || !isAboutClock
      else {
        troubleRecorder.notes[key] = nil
        continue
      }
      troubleRecorder.notes[key]?.attempts -= 1
      let request = Request(
        id: note.id, command: .recordTrouble(.ended(note.trouble, at: note.end)),
        actor: cluster.name(of: options.node))
      if isLeader {
        requests.queue.append(.init(origin: .roleReconciler, request: request))
      } else {
        effects.frames.append(
          .init(to: leader, frame: .forward(id: requests.nextForward, request: request)))
        requests.nextForward &+= 1
      }
    }
  }
}
