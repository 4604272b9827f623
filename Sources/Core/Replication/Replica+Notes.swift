// Notes the times in which nothing could be recorded, since a silent log is no evidence that all
// was well. After an election, each node that is back notes its own absence. Without one, the
// leader notes that it stood still, or that the clock was stepped.

import Basics
import Membership
import Raft
import Schema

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
}

extension Replica {
  /// Notes this node's absence if an election, which is about to be applied, ends a long one.
  mutating func noteAbsence(before election: RecordedEvent) {
    guard case .leaderElected(let elected) = election.envelope.event, elected.cause != .first,
      cluster.node(options.node)?.isControlPlane == true, cluster.recordsTrouble
    else { return }
    let time = election.envelope.time
    // The others went on while this leader stood still.
    if let note = troubleRecorder.notes[Trouble.noLeader], time < note.end - Trouble.delay {
      troubleRecorder.notes[Trouble.noLeader] = nil
    }
    let contact = troubleRecorder.contact
    // After a clock was ahead, the log's time stands still and measures nothing.
    let isLogAhead = cluster.lastTime > now.wall + Trouble.delay
    let end = isLogAhead ? now.wall : time
    // A recovery is no sign of life.
    let lastEvent = isLogAhead || isRecovering && contact != nil ? .epoch : cluster.lastTime
    guard lastEvent != .epoch || contact != nil else { return }
    let lastSign = max(lastEvent, elected.lastContact ?? .epoch, contact?.time ?? .epoch)
    // If it started much later, the leader has recorded that it was away.
    guard end - lastSign >= Trouble.delay, troubleRecorder.start <= end + Trouble.delay else {
      return
    }
    // The clock may have jumped during an election that took a moment.
    if let instant = troubleRecorder.contactInstant,
      end - lastSign - now.monotonic.elapsed(since: instant) >= Trouble.delay
    {
      return noteJump(from: lastSign, to: end)
    }
    let (condition, words) = Self.absence(after: contact)
    let name = cluster.name(of: options.node)
    let trouble = Trouble(
      Trouble.Key(condition, of: name), node: options.node, cause: "\(name) \(words)",
      since: condition == Trouble.crashed ? lastSign : contact?.time ?? lastSign)
    // The id is the same after a restart, so the log gets one note.
    let id = CommandID(at: time, random: (election.term, ~options.node.rawValue))
    troubleRecorder.notes[condition] = PendingNote(
      trouble: trouble, end: end, id: id, due: now.monotonic)
    troubleRecorder.nextCheck = now.monotonic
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

  /// Notes a long time since the last check, by either clock.
  mutating func noteSkippedTime() {
    defer { troubleRecorder.lastCheck = now }
    guard let last = troubleRecorder.lastCheck, cluster.recordsTrouble else { return }
    let elapsed = now.monotonic.elapsed(since: last.monotonic)
    let step = now.wall - last.wall - elapsed
    if step >= Trouble.delay {
      // A node that has just found its leader may only have adopted the cluster's time.
      let isSettled = isLeader || now.monotonic.elapsed(since: leaderSince) >= Trouble.delay
      let start = max(last.wall, cluster.lastTime)
      if isSettled, now.wall - start >= Trouble.delay { noteJump(from: start, to: now.wall) }
    } else if step <= .zero - Trouble.delay {
      troubleRecorder.notes[Trouble.clockJumped] = nil
      guard cluster.lastTime > now.wall + Trouble.delay else { return }
      note(Trouble.clockSetBack, "the clock was set back", from: now.wall, to: cluster.lastTime)
    } else if elapsed >= Trouble.delay, troubleRecorder.leading != nil {
      let cause = "the leader \(cluster.name(of: options.node)) stood still, and none took over"
      note(Trouble.noLeader, cause, from: last.wall, to: now.wall)
    }
  }

  private mutating func noteJump(from start: Timestamp, to end: Timestamp) {
    let cause = "the clock jumped ahead: the servers slept or were off, or their time was wrong"
    note(Trouble.clockJumped, cause, from: start, to: end, after: PendingNote.patience)
  }

  private mutating func note(
    _ condition: String, _ cause: String, from start: Timestamp, to end: Timestamp,
    after delay: Duration = .zero
  ) {
    let key = Trouble.Key(condition, of: Trouble.wholeCluster)
    troubleRecorder.notes[condition] = PendingNote(
      trouble: Trouble(key, cause: cause, since: start), end: end,
      id: CommandID(at: time, random: (now.monotonic.nanoseconds, ~options.node.rawValue)),
      due: now.monotonic + delay)
  }

  /// Sends the notes that are due, once this node has applied the newest election.
  mutating func sendNotes() {
    guard !troubleRecorder.notes.isEmpty, let leader, cluster.term == raft.term else { return }
    for (condition, note) in troubleRecorder.notes.sorted(by: { $0.key < $1.key })
    where note.due <= now.monotonic {
      // A follower may have slept alone, so only the leader speaks for the cluster's clock.
      let isAboutClock = [Trouble.clockJumped, Trouble.clockSetBack].contains(condition)
      guard note.attempts > 0, cluster.recentCommands[note.id] == nil, isLeader || !isAboutClock
      else {
        troubleRecorder.notes[condition] = nil
        continue
      }
      troubleRecorder.notes[condition]?.attempts -= 1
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
