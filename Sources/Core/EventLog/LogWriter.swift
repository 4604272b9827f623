import Glibc
import Platform
import Raft
import Synchronization

/// The thread that writes. It makes all queued writes durable together, which is a hundred times
/// faster than one by one. Writes that only append go into the journal. LMDB gets their entries
/// with the next write that does more, when the journal is full, or after 20 ms without a write.
///
/// It is a thread and not a task, since LMDB's writer mutex belongs to the thread that took it.
/// After `.diskFull` all writes fail until `resume`, because they build on the one that failed.
/// After any other error the thread never writes again.
final class LogWriter: Sendable {
  private enum Item: Sendable {
    case write(LogWrite)
    case resume
  }
  private struct Queue {
    var items: [Item] = []
    /// An upper bound of the bytes that the items add to the file.
    var bytes = 0
    var waiting = 0
    var isFinished = false
  }

  /// `submit` blocks while this many writes, or bytes of writes, are queued.
  private static let limit = 1024
  private static let byteLimit = 32 << 20
  /// A transaction takes no further write after this many bytes.
  private static let batchBytes = 8 << 20
  /// An upper bound of the bytes that every transaction rewrites.
  private static let overhead = 256 << 10
  /// The number of commits between two searches for dead readers. LMDB never reuses a page that
  /// one of them might be reading.
  static let commitsBetweenReaderChecks = 256
  /// After this time without a write, LMDB gets the journaled entries and the commit
  /// index.
  private static let idleTimeout = Duration.milliseconds(20)

  private let store: LogStore
  /// Nil if there is no room for a journal. Every write then waits for LMDB.
  private let journal: Journal?
  private let voteFile: VoteFileHandle
  private let shared: SharedTip
  private let queue = Mutex(Queue())
  private let wake: PipeSemaphore
  private let space: PipeSemaphore
  private let thread = Mutex<pthread_t?>(nil)

  init(store: LogStore, voteFile: VoteFileHandle, shared: SharedTip) throws(LogError) {
    self.store = store
    // The journal only saves time. Without it, every write waits for LMDB.
    journal = try? Journal(path: store.files.journal)
    self.voteFile = voteFile
    self.shared = shared
    wake = try PipeSemaphore()
    space = try PipeSemaphore()
    let last = shared.tip.lastIndex
    guard let hash = try store.chainHash(at: last) else {
      throw LogError.damaged("write to", store.directory, "entry \(last) is missing or unreadable")
    }
    let newest = try voteFile.newest()
    let boot = newest?.voteFile.boot ?? 0
    let sequence = newest?.sequence ?? 0
    var started = pthread_t()
    let body = Unmanaged.passRetained(
      ThreadBody { [self] in run(hash, boot: boot, sequence: sequence) })
    let code = pthread_create(
      &started, nil,
      { raw in
        if let raw { Unmanaged<ThreadBody>.fromOpaque(raw).takeRetainedValue().run() }
        return nil
      }, body.toOpaque())
    guard code == 0 else {
      body.release()
      errno = code
      throw .system("start the writer of", store.directory)
    }
    thread.withLock { $0 = started }
  }

  // MARK: Any thread

  func submit(_ write: LogWrite) {
    while true {
      enum Outcome { case queued, full, finished }
      let outcome = queue.withLock { queue -> Outcome in
        if queue.isFinished { return .finished }
        // A completion runs on the writer thread, which cannot wait for itself.
        if queue.items.count >= Self.limit || queue.bytes >= Self.byteLimit, !isWriterThread {
          queue.waiting += 1
          return .full
        }
        queue.items.append(.write(write))
        queue.bytes += write.cost
        return .queued
      }
      switch outcome {
      case .queued:
        if !write.canWait { wake.signal() }
        return
      case .full:
        wake.signal()
        space.wait(takes: 1)
      case .finished:
        return write.completion(
          .failure(
            shared.failure
              ?? LogError(
                .other, operation: "write to", subject: store.directory, text: "it is closed")))
      }
    }
  }

  func resume() {
    queue.withLock { $0.items.append(.resume) }
    wake.signal()
  }

  /// Finishes the queued writes and ends the thread.
  func finish() {
    queue.withLock { $0.isFinished = true }
    wake.signal()
    let running = thread.withLock { thread in
      defer { thread = nil }
      return thread
    }
    if let running { pthread_join(running, nil) }
  }

  private var isWriterThread: Bool {
    thread.withLock { $0.map { pthread_equal($0, pthread_self()) != 0 } ?? false }
  }

  // MARK: The thread

  /// The thread's own state: what is durable in LMDB, and what the vote file says.
  private struct WriterProgress {
    var tip: LogTip
    /// The chain hash at the end of the log.
    var hash: ChainHash
    /// The hard state in LMDB. The commit index of `tip` may be higher.
    var durable: HardState
    /// Whether the journal has entries that LMDB does not have.
    var isJournaled = false
    var boot: UInt64
    var sequence: UInt64
    /// The error of a full disk, until `resume`.
    var full: LogError?
    var commits = 0
  }

  private func run(_ hash: ChainHash, boot: UInt64, sequence: UInt64) {
    let tip = shared.tip
    var progress = WriterProgress(
      tip: tip, hash: hash, durable: tip.hardState, boot: boot, sequence: sequence, full: nil)
    while true {
      let isLagging =
        (progress.isJournaled || progress.tip.hardState != progress.durable)
        && progress.full == nil && shared.failure == nil
      let isAwake = wake.wait(timeout: isLagging ? Self.idleTimeout : nil, takes: 4096)
      let (items, isFinished) = takeItems()
      if items.isEmpty, isLagging, !isAwake || isFinished { commit([], &progress) }
      work(items, &progress)
      if isFinished, items.isEmpty { return }
    }
  }

  private func takeItems() -> ([Item], isFinished: Bool) {
    let (items, waiting, isFinished) = queue.withLock { queue in
      defer {
        queue.items.removeAll(keepingCapacity: true)
        queue.bytes = 0
        queue.waiting = 0
      }
      return (queue.items, queue.waiting, queue.isFinished)
    }
    if waiting > 0 { space.signal(times: waiting) }
    // `run` ends once it finds the queue empty, so it must look once more.
    if isFinished { wake.signal() }
    return (items, isFinished)
  }

  private func work(_ items: [Item], _ progress: inout WriterProgress) {
    var batch: [LogWrite] = []
    var bytes = 0
    for item in items {
      switch item {
      case .resume:
        commitIfAny(&batch, &bytes, &progress)
        progress.full = nil
      case .write(let write):
        batch.append(write)
        bytes += write.cost
        if bytes >= Self.batchBytes { commitIfAny(&batch, &bytes, &progress) }
      }
    }
    commitIfAny(&batch, &bytes, &progress)
  }

  private func commitIfAny(
    _ batch: inout [LogWrite], _ bytes: inout Int, _ progress: inout WriterProgress
  ) {
    if !batch.isEmpty { commit(batch, &progress) }
    batch.removeAll(keepingCapacity: true)
    bytes = 0
  }

  /// Writes a batch, publishes the new tip and calls the completions. An empty batch brings LMDB
  /// up to date.
  private func commit(_ batch: [LogWrite], _ progress: inout WriterProgress) {
    let result: Result<Void, LogError>
    do throws(LogError) {
      if let fault = shared.failure ?? progress.full { throw fault }
      try makeDurable(batch, &progress)
      shared.publish(progress.tip)
      result = .success(())
    } catch {
      if error.kind == .diskFull {
        progress.full = error
        _ = store.files.dropBallast()
      } else {
        shared.fail(error)
      }
      result = .failure(error)
    }
    for write in batch { write.completion(result) }
  }

  private func makeDurable(_ batch: [LogWrite], _ progress: inout WriterProgress) throws(LogError) {
    let before = progress.durable
    let needsCommit = batch.isEmpty || batch.contains { store.mustCommit($0, before) }
    guard needsCommit else {
      for write in batch {
        if let state = write.hardState { try store.advance(&progress.tip, to: state) }
      }
      return
    }
    if let journal, !batch.isEmpty,
      try store.append(batch, to: journal, &progress.tip, &progress.hash)
    {
      return progress.isJournaled = true
    }
    let start = (tip: progress.tip, hash: progress.hash)
    let boots = (before: progress.boot, after: batch.compactMap(\.boot).max() ?? 0)
    let cost = batch.reduce(Self.overhead) { $0 + $1.cost }
    (progress.tip, progress.hash) = try store.commit(cost: cost) { transaction in
      var (tip, hash) = start
      for write in batch { try store.apply(write, to: &tip, &hash, in: transaction) }
      if tip.hardState != before { try store.put(tip.hardState, in: transaction) }
      if boots.after > boots.before { try store.put(boot: boots.after, in: transaction) }
      return (tip, hash)
    }
    progress.durable = progress.tip.hardState
    progress.isJournaled = false
    progress.commits += 1
    if progress.commits.isMultiple(of: Self.commitsBetweenReaderChecks) {
      // The commit is durable. If this fails, a later check clears the readers.
      _ = try? store.environment.clearStaleReaders()
    }
    progress.boot = max(boots.before, boots.after)
    if (before.term, before.vote) != (progress.durable.term, progress.durable.vote)
      || progress.boot > boots.before
    {
      progress.sequence += 1
      try voteFile.write(
        VoteFile(progress.durable, boot: progress.boot), sequence: progress.sequence)
    }
  }
}

/// The closure that a new thread runs.
private final class ThreadBody: Sendable {
  let run: @Sendable () -> Void
  init(_ run: @escaping @Sendable () -> Void) { self.run = run }
}
