// Runs a replica: gives it time and inputs, and carries out its effects.
//
// One event loop owns the replica. It takes all waiting inputs at once, so that they are decided,
// appended and sent as one batch. The log's writer has a thread of its own and calls back. Senders
// limit the number of inputs: links that of peers, the limit on open requests that of local
// callers.

package import Basics
import EventLog
import Logging
package import Membership
import NIOCore
import NodeKit
package import Platform
import Raft
package import Replication
import Synchronization
import Transport

package final class ReplicaDriver: Sendable {
  /// Callbacks for what happened. They run on the driver's event loop and must not block.
  struct Observer: Sendable {
    /// Events were applied; the state is that after the last of them.
    var applied: @Sendable ([RecordedEvent], Cluster) -> Void
    var leadershipChanged: @Sendable (Replica) -> Void
    /// This node may have forgotten what it promised, or has caught up again.
    var trusted: @Sendable (Bool) -> Void
    /// The node must stop, because of an impossible state or an unreliable disk.
    var stopped: @Sendable (Failure) -> Void
  }

  private struct PendingRequest: Sendable {
    /// When it was submitted.
    var start: Instant
    var caller: CheckedContinuation<RequestOutcome, Never>
  }

  private struct Submission: Sendable {
    var caller: Caller
    var request: Request
    var deadline: Instant
    var pending: PendingRequest
  }

  /// State that only the event loop accesses.
  private final class LoopState {
    var replica: Replica
    let node: NodeID
    var pendingRequests: [Caller: PendingRequest] = [:]
    var pendingReads: [Caller: CheckedContinuation<Bool, Never>] = [:]
    var timer: Scheduled<Void>?
    /// When the timer fires, which is never later than the replica's deadline.
    var timerDue = Instant.distantFuture
    /// Appends that wait because the disk is full, in order.
    var stalled: [AppendJob] = []
    /// Whether the disk was full at the last attempt to write.
    var isDiskFull = false
    var stopped = false
    var batcher = InputBatcher()
    /// Encoded records of peers, to be stored with the next write.
    var peerRecords: [UInt8]?
    let checkpoints: Checkpoints
    var meter = ReplicaMeter()

    init(_ replica: Replica, _ checkpoints: Checkpoints) {
      self.replica = replica
      node = replica.options.node
      self.checkpoints = checkpoints
    }
  }

  private let loop: any EventLoop
  private let httpLoop: any EventLoop
  /// Requests on their way to `loop`.
  private let submissions = Mutex<[Submission]>([])
  private let loopState: NIOLoopBound<LoopState>
  private let inbox: ReplicaInbox
  private let callers = Atomic<UInt64>(1)
  /// `Replica.time` after the last input. Reading it here wakes no other thread.
  package let time: Shared<Timestamp>
  private let log: EventLog
  private let links: SplitLinks
  private let observer: Observer
  private let logger: Logger

  /// Creates a driver. Must be called on `loop`.
  init(
    replica: Replica, inbox: ReplicaInbox, loop: any EventLoop, httpLoop: any EventLoop,
    log: EventLog, checkpoint: Checkpoint?, links: SplitLinks, observer: Observer, logger: Logger
  ) {
    self.loop = loop
    self.httpLoop = httpLoop
    self.log = log
    self.links = links
    self.observer = observer
    self.logger = logger
    self.inbox = inbox
    time = Shared(replica.time)
    let checkpoints = Checkpoints(log: log, loop: loop, restored: checkpoint)
    loopState = NIOLoopBound(LoopState(replica, checkpoints), eventLoop: loop)
    inbox.attach { self.run() }
  }

  /// The number of frames from peers that could not be decoded.
  package var malformedFrames: UInt64 { inbox.malformedFrames }

  /// Queues inputs for the replica.
  package func post(_ inputs: ReplicaInput...) { inbox.post(inputs) }

  /// Submits a request and waits for its outcome, which is `.unknown` after `timeout`.
  package func submit(_ request: Request, timeout: Duration) async -> RequestOutcome {
    do throws(MalformedData) {
      try request.validate()
    } catch {
      return .refused(
        code: "malformed", exitCode: .usage, message: "the request cannot be taken: \(error)")
    }
    let start = MonotonicClock.now()
    return await waiting(endsIfCancelled: true) { caller, continuation in
      enqueue(
        Submission(
          caller: caller, request: request, deadline: start + timeout,
          pending: PendingRequest(start: start, caller: continuation)))
    }
  }

  /// Waits for the answer to a caller. That of a cancelled one is "unknown" or "not confirmed".
  private func waiting<Answer: Sendable>(
    endsIfCancelled: Bool, _ ask: (Caller, CheckedContinuation<Answer, Never>) -> Void
  ) async -> Answer {
    let caller = callers.add(1, ordering: .relaxed).newValue
    @Sendable func dismiss() {
      guard endsIfCancelled else { return }
      loop.execute {
        self.run()
        let state = self.loopState.value
        state.pendingReads.removeValue(forKey: caller)?.resume(returning: false)
        state.pendingRequests.removeValue(forKey: caller)?.caller.resume(
          returning: .unknown(reason: "it was cancelled"))
      }
    }
    return await withTaskCancellationHandler(
      operation: {
        await withCheckedContinuation { continuation in
          ask(caller, continuation)
          if Task.isCancelled { dismiss() }
        }
      }, onCancel: dismiss)
  }

  private func enqueue(_ submission: Submission) {
    let isFirst = submissions.withLock { submissions in
      submissions.append(submission)
      return submissions.count == 1
    }
    guard isFirst else { return }
    // The event loop of HTTP first reads its other connections, so one wake-up serves them all.
    httpLoop.execute {
      if self.submissions.withLock({ !$0.isEmpty }) { self.loop.execute { self.run() } }
    }
  }

  private func takeSubmissions(_ state: LoopState) -> [ReplicaInput] {
    submissions.withLock { exchange(&$0, with: []) }.map { submission in
      state.pendingRequests[submission.caller] = submission.pending
      return ReplicaInput.request(
        submission.caller, submission.request, deadline: submission.deadline)
    }
  }

  /// Hands outcomes to their callers, with one wake-up.
  private func answer(_ outcomes: [(PendingRequest, RequestOutcome)]) {
    guard !outcomes.isEmpty else { return }
    httpLoop.execute {
      for (request, outcome) in outcomes { request.caller.resume(returning: outcome) }
    }
  }

  /// Returns whether the leader confirmed that this node's applied state is current (a read index).
  package func confirm(timeout: Duration, endsIfCancelled: Bool = false) async -> Bool {
    let deadline = MonotonicClock.now() + timeout
    return await waiting(endsIfCancelled: endsIfCancelled) { caller, continuation in
      loop.execute {
        let state = self.loopState.value
        if state.stopped { return continuation.resume(returning: false) }
        state.pendingReads[caller] = continuation
        self.post(.read(caller, deadline: deadline))
      }
    }
  }

  /// Reads from the replica, on its event loop.
  package func withReplica<T: Sendable>(_ body: @escaping @Sendable (Replica) -> T) async -> T {
    await withCheckedContinuation { continuation in
      loop.execute { continuation.resume(returning: body(self.loopState.value.replica)) }
    }
  }

  /// What this node has measured since its start.
  package var meter: ReplicaMeter {
    get async {
      await withCheckedContinuation { continuation in
        loop.execute { continuation.resume(returning: self.loopState.value.meter) }
      }
    }
  }

  /// Answers all callers and accepts no more inputs.
  func stop() async {
    await withCheckedContinuation { continuation in
      loop.execute {
        let state = self.loopState.value
        state.timer?.cancel()
        self.dismissCallers()
        continuation.resume()
      }
    }
  }

  private func run() {
    let state = self.loopState.value
    let clock = ClockReading(monotonic: MonotonicClock.now(), wall: .now)
    // In this order, no input overtakes a request that was submitted before it.
    let posted = inbox.take()
    let inputs = state.batcher.take(takeSubmissions(state) + posted, at: clock.monotonic)
    guard !state.stopped else { return dismissCallers() }
    for input in inputs { state.replica.step(input, at: clock) }
    // The replica is a large value: reading a part of it here would copy it.
    state.replica.tickIfDue(at: clock)
    let effects = state.replica.takeEffects()
    time.replace(by: state.replica.time)
    perform(effects, state)
    // An empty write wakes the log's thread, which then writes what waits there.
    if state.batcher.takeOverdueCommits(at: clock.monotonic) { log.submit(LogWrite()) }
    schedule(min(effects.deadline, state.batcher.deadline), state)
  }

  private func perform(_ effects: ReplicaEffects, _ state: LoopState) {
    if let reason = effects.halt {
      return halt(Failure("this node stopped itself: \(reason)", .damaged), state)
    }
    if !effects.events.isEmpty {
      let cluster = state.replica.cluster
      observer.applied(effects.events, cluster)
      state.checkpoints.storeIfDue(cluster)
    }
    if effects.leadershipChanged {
      state.meter.follow(leader: state.replica.leader, term: state.replica.raft.term)
      observer.leadershipChanged(state.replica)
    }
    send(effects.frames)
    if let memory = effects.peerRecords { state.peerRecords = PeerRecord.encode(memory) }
    for job in effects.appends {
      if state.stalled.isEmpty { append(job) } else { state.stalled.append(job) }
    }
    if let doubt = effects.abstentionMessage {
      logger.warning("\(doubt)")
      observer.trusted(false)
      // Stored at once: after a restart, the peers that know of the amnesia may be unreachable.
      if let memory = state.peerRecords {
        log.submit(LogWrite(facts: [Self.peerRecordsFact: memory]))
      }
    }
    if effects.hasRefetched {
      observer.trusted(true)
      logger.notice("this node has again all entries that it had acknowledged, and votes")
      let facts = state.peerRecords.map { [Self.peerRecordsFact: $0] } ?? [:]
      state.peerRecords = nil
      log.submit(LogWrite(facts: facts, settlesFindings: true, boot: effects.knownBoot))
    }
    var outcomes: [(PendingRequest, RequestOutcome)] = []
    for answer in effects.answers {
      guard let request = state.pendingRequests.removeValue(forKey: answer.caller) else { continue }
      if case .committed = answer.outcome {
        state.meter.commits.record(from: request.start, to: MonotonicClock.now())
      }
      outcomes.append((request, answer.outcome))
    }
    answer(outcomes)
    for read in effects.reads {
      state.pendingReads.removeValue(forKey: read.caller)?.resume(returning: read.confirmed)
    }
  }

  private func send(_ frames: [ReplicaEffects.Delivery]) {
    var byPeer: [(NodeID, [LinkFrame])] = []
    for delivery in frames {
      let bytes = LinkFrame(payload: delivery.frame.encoded())
      if let index = byPeer.firstIndex(where: { $0.0 == delivery.to }) {
        byPeer[index].1.append(bytes)
      } else {
        byPeer.append((delivery.to, [bytes]))
      }
    }
    for (peer, frames) in byPeer { links.send(frames, to: peer.rawValue) }
  }

  /// Submits a job to the log. Its messages are sent once it is durable.
  private func append(_ job: AppendJob) {
    let state = self.loopState.value
    var facts: [String: [UInt8]] = [:]
    // Peer records only accompany other writes: an idle node does not touch its disk.
    if job.mustSync, let memory = state.peerRecords {
      facts[Self.peerRecordsFact] = memory
      state.peerRecords = nil
    }
    let start = MonotonicClock.now()
    var write = LogWrite(entries: job.entries, hardState: job.hardState, facts: facts) { result in
      let end = MonotonicClock.now()
      self.loop.execute {
        if job.mustSync, case .success = result {
          self.loopState.value.meter.syncs.record(from: start, to: end)
        }
        self.appended(job, result)
      }
    }
    write.canWait = state.batcher.willSubmit(job, at: start)
    log.submit(write)
  }

  /// The name of the log's fact that holds the records of peers.
  static let peerRecordsFact = "peers"

  private func appended(_ job: AppendJob, _ result: Result<Void, LogError>) {
    let state = self.loopState.value
    guard !state.stopped else { return }
    state.batcher.finished(job)
    switch result {
    case .success:
      var inputs: [ReplicaInput] = []
      var frames: [ReplicaEffects.Delivery] = []
      for message in job.released {
        let to = NodeID(message.to)
        if to == state.node {
          inputs.append(.frame(from: to, .raft(message)))
        } else {
          frames.append(.init(to: to, frame: .raft(message)))
        }
      }
      if state.isDiskFull {
        state.isDiskFull = false
        inputs.append(.disk(full: false))
      }
      send(frames)
      inbox.post(inputs + [.appended(job.ack)])
    case .failure(let fault) where fault.kind == .diskFull:
      if state.stalled.isEmpty {
        logger.error("\(fault)")
        state.isDiskFull = true
        post(.disk(full: true))
        loop.scheduleTask(in: .seconds(1)) { self.appendStalled() }
      }
      state.stalled.append(job)
    case .failure(let fault):
      halt(Failure(fault), state)
    }
  }

  /// Retries the appends that a full disk stopped, in order.
  private func appendStalled() {
    let state = self.loopState.value
    guard !state.stopped else { return }
    let jobs = state.stalled
    state.stalled = []
    log.resume()
    for job in jobs { append(job) }
  }

  /// Sets the timer for `deadline`. An earlier timer stays, since most deadlines move before they
  /// come.
  private func schedule(_ deadline: Instant, _ state: LoopState) {
    guard deadline < state.timerDue else { return }
    state.timer?.cancel()
    state.timerDue = deadline
    state.timer = loop.scheduleTask(deadline: .uptimeNanoseconds(deadline.nanoseconds)) {
      self.loopState.value.timerDue = .distantFuture
      self.run()
    }
  }

  private func halt(_ failure: Failure, _ state: LoopState) {
    guard !state.stopped else { return }
    dismissCallers()
    observer.stopped(failure)
  }

  private func dismissCallers() {
    let state = self.loopState.value
    state.stopped = true
    answer(state.pendingRequests.values.map { ($0, .unknown(reason: "this node is stopping")) })
    for continuation in state.pendingReads.values { continuation.resume(returning: false) }
    state.pendingRequests = [:]
    state.pendingReads = [:]
  }
}
