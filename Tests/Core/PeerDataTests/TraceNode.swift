import Raft

/// A core with its storage, its clock and its waiting work. It knows no other node: it reports what
/// it does as events.
final class TraceNode {
  /// The kinds of work, in their order within a round. The raw values are the recorded headings.
  enum Activity: String, CaseIterable {
    case effects = "handling Ready"
    case messages = "receiving messages"
    case writes = "processing append thread"
    case applications = "processing apply thread"
  }

  struct Status: Equatable {
    var role = Role.follower
    var leader: PeerID?
  }

  /// One unit of waiting work.
  private enum Work {
    case message(QueuedMessage)
    case write(AppendJob)
    case application([Entry])
  }

  var machine: Machine
  let log: any TraceLog
  private let isAsynchronous: Bool
  private var now = Time(monotonic: 0)
  private var waiting: [Activity: [Work]] = [:]
  private var reportedStatus = Status()
  private var reportedVote: (term: Term, vote: PeerID) = (0, 0)

  init(options: Machine.Options, log: any TraceLog) {
    let start = log.snapshot()
    self.log = log
    isAsynchronous = options.asyncStorageWrites
    machine = Machine(
      options: options, configuration: start?.configuration ?? Configuration(),
      hardState: HardState(commit: start?.index ?? 0), applied: start?.index ?? 0, log: log, at: now
    )
  }

  private var status: Status { Status(role: machine.role, leader: machine.leader) }

  // MARK: Waiting work

  func enqueue(_ message: QueuedMessage) {
    waiting[.messages, default: []].append(.message(message))
  }

  /// Removes and returns the waiting messages that meet the condition.
  func takeMessages(where condition: (QueuedMessage) -> Bool) -> [QueuedMessage] {
    var taken: [QueuedMessage] = []
    for case .message(let message) in waiting.removeValue(forKey: .messages) ?? [] {
      if condition(message) { taken.append(message) } else { enqueue(message) }
    }
    return taken
  }

  /// Returns the number of units that wait. All effects together are one unit.
  func backlog(of activity: Activity) -> Int {
    guard activity == .effects else { return waiting[activity]?.count ?? 0 }
    return machine.hasEffects || status != reportedStatus ? 1 : 0
  }

  /// Does the oldest unit of an activity. A batch of effects may be empty.
  func perform(_ activity: Activity) throws -> [TraceEvent] {
    if activity == .effects { return [.tookEffects(try takeBatch())] }
    guard let work = waiting[activity]?.first else {
      throw TraceError("node \(machine.id) has no waiting \(activity)")
    }
    waiting[activity]?.removeFirst()
    return try complete(work)
  }

  private func complete(_ work: Work) throws -> [TraceEvent] {
    switch work {
    case .message(let message):
      return try receive(message)
    case .write(let job):
      log.store(job)
      if let snapshot = job.snapshot { log.applied.replace(with: snapshot) }
      return [.wrote(job, node: machine.id)]
    case .application(let entries):
      for entry in entries {
        log.applied.add(entry, configuration: try entry.change.map { try machine.apply($0) })
      }
      return [.applied(entries, node: machine.id)]
    }
  }

  private func takeBatch() throws -> EffectsBatch {
    let effects = machine.takeEffects()
    if let reason = effects.halt { throw TraceError("node \(machine.id) halted: \(reason)") }
    guard effects.reads.isEmpty else { throw TraceError("no directive asked for a read") }
    let batch = EffectsBatch(
      node: machine.id, effects: effects, isAsynchronous: isAsynchronous,
      newStatus: status == reportedStatus ? nil : status,
      changesTermOrVote: reportedVote != (machine.term, machine.vote))
    reportedStatus = status
    reportedVote = (machine.term, machine.vote)

    var jobs: [(activity: Activity, work: Work, confirmation: Input)] = []
    if let job = effects.append { jobs.append((.writes, .write(job), .appended(job.ack))) }
    if let last = effects.committed.last {
      jobs.append((.applications, .application(effects.committed), .applied(last.index)))
    }
    if isAsynchronous {
      for job in jobs { waiting[job.activity, default: []].append(job.work) }
    } else {
      for job in jobs { _ = try complete(job.work) }
      for job in jobs { try machine.step(job.confirmation, at: now) }
    }
    return batch
  }

  // MARK: Inputs

  func tick(times: UInt64) throws {
    for _ in 0..<times {
      now.monotonic += 1
      try machine.step(.tick, at: now)
    }
  }

  func receive(_ queued: QueuedMessage) throws -> [TraceEvent] {
    let input: Input =
      switch queued.content {
      case .message(let message): .receive(message)
      case .appended(let ack, _): .appended(ack)
      case .applied(let entries): .applied(entries.last?.index ?? 0)
      }
    return try [.received(queued)] + step(input)
  }

  /// Passes an input to the core. Throws any rejection that the traces have no counterpart for.
  func step(_ input: Input) throws -> [TraceEvent] {
    do throws(Rejection) {
      try machine.step(input, at: now)
      return []
    } catch {
      // The traces also report removed members as unreachable, without any output.
      if case (.unreachable, .unknownPeer) = (input, error) { return [] }
      switch (Self.body(of: input), error) {
      case (.propose, .changeInFlight), (.propose, .alreadyJoint), (.propose, .notJoint):
        // The traces show an empty entry in place of a change that comes at the wrong time.
        return try step(.propose([Entry()]))
      case (.propose, .notLeader), (.propose, .notMember), (.propose, .transferring):
        return [.rejectedProposal]
      case (let body?, .unknownPeer) where body.isResponse:
        return [.rejectedOutsider]
      case (.transferLeader, .notLeader), (.transferLeader, .unknownPeer):
        return []
      default:
        throw TraceError("node \(machine.id) rejected \(input): \(error)")
      }
    }
  }

  /// Returns an input as a message, so that local and forwarded requests look the same.
  private static func body(of input: Input) -> Message.Body? {
    switch input {
    case .receive(let message): message.body
    case .propose(let entries): .propose(entries)
    case .transferLeader(let target): .transferLeader(target: target)
    default: nil
    }
  }
}
