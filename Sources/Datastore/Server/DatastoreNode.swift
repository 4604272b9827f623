// Runs this node's part of the datastore.
//
// One event loop owns the replica, and serves the clients and the links. So a request changes its
// thread only to be written. Two more threads write: one the log, whose syncs clients wait for, and
// one the records, which keep no client waiting. A third copies and removes whole files.

import Basics
package import Datastore
import Logging
package import NIOCore
import NIOPosix
package import Raft
package import Replication

/// The running datastore of one node. Confined to its event loop.
package final class DatastoreNode {
  let options: DatastoreOptions
  let host: DatastoreHost
  let loop: any EventLoop
  private let threads: MultiThreadedEventLoopGroup
  let log: RequestLog
  let directories: RecordDirectories
  var records: RecordStore
  let recordThread: any EventLoop
  let copyThread: any EventLoop
  private(set) var appender: LogAppender?
  /// The number of append jobs that the log's thread has not finished.
  private var unfinishedJobs = 0
  var replica: DatastoreReplica
  package private(set) var service: EtcdService?

  var answers: [Caller: (StoreAnswer) -> Void] = [:]
  var reads: [Caller: (Bool) -> Void] = [:]
  var lastCaller: Caller = 0
  var latency = DatastoreLatency()
  var meter: DatastoreMeter
  package private(set) var appliedTimes: AppliedTimes = .init()
  private var willRun = false
  private var timer: Scheduled<Void>?
  private var timerDue = Instant.distantFuture
  private var nextSecond = Instant.zero
  private var reported: DatastoreProgress?
  private var reportedIndex: UInt64 = 0
  private var nextReport = Instant.zero
  /// Whether the thread of the records has work. It then has `maintenance`, too.
  var isFlushing = false
  var isFlushWanted = false
  var maintenance = RecordMaintenance()
  var shrinking = ShrinkQueue()
  /// Whether the last flush found no space on the disk.
  var isFlushBlocked = false
  /// Whether the disk has no space or a file is misplaced, as of the last second.
  package internal(set) var isDiskFull = false
  /// A file that was moved, deleted or replaced while this node runs.
  package internal(set) var misplacedFile: String?
  /// Whether the next start shall abstain.
  private var isDoubtStored: Bool
  /// Snapshots on their way to peers, and to this node.
  var outgoing: [PeerID: OutgoingSnapshot] = [:]
  /// The last entry of each member that gets the records, or catches up after that.
  var catchingUp: [PeerID: Index] = [:]
  var incoming: IncomingSnapshot?
  /// The append jobs after that of a snapshot which is being installed.
  var blockedJobs: [AppendJob]?
  var flushedIndex: Index
  /// The revision up to which the last flush was compacted.
  var flushedCompaction: Revision
  var lastFlush: Instant
  var size: RecordsSize
  /// The counted size above which the store takes no more data, in bytes.
  package var sizeLimit: Int
  var isStopped = false
  private var closed: EventLoopFuture<Void>?

  /// Opens the datastore's files and starts. Must be called on `loop`.
  package init(_ options: DatastoreOptions, host: DatastoreHost, on loop: any EventLoop) throws {
    self.options = options
    self.host = host
    self.loop = loop
    meter = DatastoreMeter(clock: host.clock)
    isDoubtStored = options.isDoubtful
    log = try RequestLog(directory: options.directory)
    directories = try RecordDirectories(in: options.directory)
    records = try RecordStore(directory: directories.current)
    let (summary, position) = try records.state(foundedBy: options.founders)
    if log.term(at: position.index) != position.term {
      // A crash interrupted the installation of a snapshot.
      try log.restart(after: Snapshot(position))
    } else if log.batches == 0 {
      // From now on, a missing log is a lost one.
      try log.append([], nil)
    }
    log.store(Snapshot(position))
    threads = MultiThreadedEventLoopGroup(numberOfThreads: 3)
    recordThread = threads.next()
    copyThread = threads.next()
    let now = host.clock()
    var raft = Machine.Options(id: options.node, seed: host.randomNumber())
    // The membership's heartbeats share the link, so little else may be on its way.
    raft.maxInflightBytes = 2 << 20
    replica = DatastoreReplica(
      raft: raft,
      store: try Store(disk: records, summary: summary), position: position,
      hardState: log.hardState, log: log, at: now)
    flushedIndex = position.index
    flushedCompaction = summary.compacted
    lastFlush = now
    size = try records.size()
    sizeLimit = options.sizeLimit
    let node = NIOLoopBound(self, eventLoop: loop)
    appender = LogAppender(log: log, thread: threads.next(), clock: host.clock) { result in
      loop.execute { node.value.appended(result) }
    }
    service = EtcdService(backend: self, progressInterval: options.progressInterval)
    if options.isDoubtful {
      replica.step(options.hasLostObjects ? .lostObjects : .trust(false), at: now)
    }
    runSoon()
  }

  /// Passes an input to the replica.
  package func step(_ input: DatastoreInput) {
    guard !isStopped else { return }
    replica.step(input, at: host.clock())
    runSoon()
  }

  /// Runs the replica once all inputs of this turn of the event loop have arrived, so that they
  /// share one entry and one sync.
  private func runSoon() {
    guard !willRun else { return }
    willRun = true
    let node = NIOLoopBound(self, eventLoop: loop)
    loop.execute {
      node.value.willRun = false
      node.value.run()
    }
  }

  private func run() {
    guard !isStopped else { return }
    let now = host.clock()
    if now >= replica.deadline { replica.step(.tick, at: now) }
    let effects = replica.takeEffects()
    if let reason = effects.halt { return stop(because: reason, isOutvoted: effects.isOutvoted) }
    if replica.raft.abstains, !isDoubtStored { storeDoubt(true) }
    logFindings(effects)
    meter.record(effects, leader: replica.leader, at: now)
    send(effects.messages, after: effects.notes)
    append(effects.appends)
    // Only what is on the disk survives the next crash.
    if isDoubtStored, !replica.raft.abstains, unfinishedJobs == 0, blockedJobs == nil {
      storeDoubt(false)
    }
    appliedTimes.note(replica.store.revision, at: now)
    if effects.reads.contains(where: \.1) { appliedTimes.begin(at: replica.store.revision) }
    service?.publishChanges()
    for (caller, answer) in effects.answers { answers.removeValue(forKey: caller)?(answer) }
    for (caller, isCurrent) in effects.reads { reads.removeValue(forKey: caller)?(isCurrent) }
    if effects.leadershipChanged { logLeader() }
    // A node that does not count says at once when it does again, and so does its leader.
    if effects.leadershipChanged || effects.hasForgotten || reported?.condition != .fit
      || !catchingUp.isEmpty || replica.position.rolesIndex != reportedIndex
    {
      report()
    }
    flushIfDue(now, isWanted: effects.needsFlush)
    if now >= nextSecond { everySecond() }
    if !isStopped { schedule(min(effects.deadline, nextSecond)) }
  }

  private func storeDoubt(_ abstains: Bool) {
    isDoubtStored = abstains
    host.abstains(abstains)
  }

  /// Handles a frame of a peer whose key was verified.
  package func receive(_ bytes: [UInt8], from peer: PeerID) {
    guard !isStopped else { return }
    do {
      switch try DatastoreFrame(decoding: bytes) {
      case .raft(let message):
        // Forwarded requests keep their first sender, who is a member as well.
        guard message.to == options.node else { return }
        meter.received(message, at: host.clock())
        step(.message(message))
      case .note(let note): step(.note(note, from: peer))
      case .part(let part): receive(part, from: peer)
      case .receipt(let receipt): receive(receipt, from: peer)
      }
    } catch {
      host.logger.debug("a frame of node \(peer) for the datastore was dropped: \(error)")
    }
  }

  /// A link to a peer closed.
  package func linkClosed(_ peer: PeerID) {
    endSending(to: peer, failed: true)
    step(.linkClosed(peer))
  }

  private func append(_ jobs: [AppendJob]) {
    if blockedJobs != nil {
      blockedJobs? += jobs
    } else if let place = jobs.firstIndex(where: { $0.snapshot != nil && !isInstalled($0) }) {
      write(Array(jobs[..<place]))
      blockedJobs = Array(jobs[(place + 1)...])
      install(jobs[place])
    } else {
      write(jobs)
    }
  }

  private func write(_ jobs: [AppendJob]) {
    if unfinishedJobs == 0, !jobs.contains(where: \.mustSync) {
      // Nothing has to be written, so the log's thread need not wake up.
      host.send(messages: jobs.flatMap(\.released))
      finish(jobs)
      if replica.raft.hasEffects { runSoon() }
    } else {
      unfinishedJobs += jobs.count
      appender?.submit(jobs)
    }
  }

  private func finish(_ jobs: [AppendJob]) {
    let now = host.clock()
    for job in jobs { replica.step(.appended(job.ack), at: now) }
  }

  /// Whether the records are those of the job's snapshot.
  private func isInstalled(_ job: AppendJob) -> Bool {
    job.snapshot.map { $0.index == replica.position.index } ?? false
  }

  /// Continues with the records of a snapshot.
  func installed(
    _ result: Result<(RecordStore, RecordsSize, DatastorePosition, Store), any Error>,
    _ job: AppendJob
  ) {
    do {
      let (records, size, position, store) = try result.get()
      replaceRecords(with: records)
      guard !isStopped else { return }
      self.size = size
      flushedIndex = position.index
      maintenance.isCleaning = true
      if let smaller = maintenance.smaller { recordThread.execute { smaller.discard() } }
      maintenance.smaller = nil
      replica.restore(store, at: position)
      let blocked = blockedJobs ?? []
      blockedJobs = nil
      append([job] + blocked)
    } catch {
      stop(because: "\(error)")
    }
  }

  private func send(_ messages: [Message], after notes: [(to: PeerID, note: DatastoreNote)]) {
    var small: [Message] = []
    for message in messages {
      if case .snapshot(let snapshot) = message.body {
        catchingUp[message.to] = snapshot.index
        sendSnapshot(to: message.to)
      } else {
        small.append(message)
      }
    }
    host.send(messages: small, after: notes)
  }

  private func appended(_ result: Result<[AppendJob], DatastoreFault>) {
    guard !isStopped else { return }
    switch result {
    case .failure(let fault): stop(because: fault.description)
    case .success(let jobs):
      unfinishedJobs -= jobs.count
      host.send(messages: jobs.flatMap(\.released))
      finish(jobs)
      run()
    }
  }

  /// Sets the timer. An earlier one stays, since most deadlines move before they come.
  private func schedule(_ deadline: Instant) {
    guard deadline < timerDue else { return }
    timer?.cancel()
    timerDue = deadline
    let node = NIOLoopBound(self, eventLoop: loop)
    let delay = deadline.elapsed(since: host.clock()).wholeNanoseconds
    timer = loop.scheduleTask(in: .nanoseconds(delay)) {
      node.value.timerDue = .distantFuture
      node.value.run()
    }
  }

  private func everySecond() {
    guard !isStopped else { return }
    let now = host.clock()
    nextSecond = now.nextMultiple(of: .seconds(1))
    service?.tick(at: now)
    watchDisk()
    guard !isStopped else { return }
    endStalledTransfers(now)
    report()
    shrinkIfDue(now)
    flushIfDue(now, isWanted: isOld(at: now))
  }

  private func report() {
    reportedIndex = replica.position.rolesIndex
    let progress = replica.progress
    let now = host.clock()
    guard progress != reported || now >= nextReport else { return }
    reported = progress
    nextReport = now + DatastoreProgress.interval
    host.progressed(progress)
  }

  // MARK: Stopping

  func stop(because reason: String, isOutvoted: Bool = false) {
    guard !isStopped else { return }
    // What is in memory may not fit what is on the disk.
    close(storesRecords: false)
    host.failed(reason, isOutvoted)
  }

  /// Ends all calls, and closes the files.
  /// - Parameter storesRecords: Whether to write what the records lack, so that the next start
  ///   needs nothing but them, and notices if the log loses something.
  /// - Returns: when the files are closed.
  @discardableResult
  package func close(storesRecords: Bool = true) -> EventLoopFuture<Void> {
    if let closed { return closed }
    let promise = loop.makePromise(of: Void.self)
    closed = promise.futureResult
    isStopped = true
    timer?.cancel()
    for answer in answers.values { answer(.timedOut) }
    for read in reads.values { read(false) }
    answers = [:]
    reads = [:]
    service?.stop()
    service = nil
    let flush = storesRecords && !isFlushing && blockedJobs == nil ? replica.takeFlush() : nil
    let position = replica.storedPosition
    let records = records
    let log = log
    let recordThread = recordThread
    let copyThread = copyThread
    let threads = threads
    // After everything that the threads still have to write.
    (appender?.thread ?? recordThread).submit {}.flatMap {
      // If this write fails, the next start applies the same requests from the log.
      recordThread.submit { if let flush { try? records.write(flush, at: position, log) } }
    }.hop(to: loop).assumeIsolated().whenComplete { [self] _ in
      // The last work of the threads may have replaced the records.
      copyThread.execute { [current = self.records, smaller = maintenance.smaller] in
        smaller?.discard()
        current.close()
        promise.succeed()
        threads.shutdownGracefully { _ in }
      }
      shrinking.waiting = []
      shrinking.served = []
    }
    return promise.futureResult
  }
}
