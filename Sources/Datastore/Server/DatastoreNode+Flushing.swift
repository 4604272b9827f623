// Writes the records to their file from time to time. If the disk is full, it tries again until
// there is space, and this node takes no writes meanwhile.

import Basics
import Datastore
import Logging
import NIOCore
import Raft
import Replication

extension DatastoreNode {
  /// Records are written to their file when they take so much memory, or after so long.
  private static let flush = (
    bytes: 8 << 20, interval: Duration.seconds(10), pause: Duration.milliseconds(100),
    retry: Duration.seconds(1)
  )
  /// An idle Kubernetes renews a few Leases. A flush writes far more pages than they fill, and
  /// nobody would miss them if the log were damaged. So they wait longer.
  private static let leaseInterval = Duration.seconds(60)
  private static let leasePrefixes = ["leases", "masterleases", "peerserverleases"]
    .map { Array("/registry/\($0)/".utf8) }
  /// How long maintenance may keep the next flush waiting.
  private static let maintenanceTurn = Duration.milliseconds(250)

  /// Gives the thread of the records its next work, if it is idle.
  /// - Parameter isWanted: Whether the records are old, or a peer waits for newer ones.
  func flushIfDue(_ now: Instant, isWanted: Bool = false) {
    isFlushWanted = isFlushWanted || isWanted
    guard !isFlushing, !isStopped, blockedJobs == nil else { return }
    let isLarge = replica.store.unflushedSize >= Self.flush.bytes
    let isAwaited = isFlushWanted || shrinking.waiting.first?.index ?? 0 > flushedIndex
    let pause = isFlushBlocked ? Self.flush.retry : Self.flush.pause
    if isLarge || isAwaited || isFlushBlocked, now >= lastFlush + pause {
      lastFlush = now
      isFlushWanted = false
      flushedCompaction = replica.store.compacted
      work(replica.takeFlush(), now)
    } else if maintenance.hasWork, !isFlushBlocked {
      work(nil, now)
    }
  }

  /// Returns whether what the records lack has waited long enough. Reads all their keys.
  func isOld(at now: Instant) -> Bool {
    guard replica.position.index > flushedIndex else { return false }
    // In a full store, clients wait for the effect of a compaction.
    guard !isFull else { return now >= lastFlush + Self.flush.retry }
    guard now >= lastFlush + Self.flush.interval else { return false }
    let keys = replica.store.unflushedKeys
    let hasOnlyLeases =
      !keys.isEmpty && replica.store.compacted == flushedCompaction
      && keys.allSatisfy { key in Self.leasePrefixes.contains { key.starts(with: $0) } }
    return !hasOnlyLeases || now >= lastFlush + Self.leaseInterval
  }

  /// Writes a flush, and then gives maintenance its turn.
  private func work(_ flush: Store.Flush?, _ now: Instant) {
    isFlushing = true
    let position = replica.storedPosition
    let records = records
    let log = log
    let loop = loop
    let needed = neededIndex(now)
    let before = maintenance
    let directories = directories
    let clock = host.clock
    let node = NIOLoopBound(self, eventLoop: loop)
    recordThread.execute { [flushes = meter.flushes] in
      var maintenance = before
      let result = Result { () throws -> RecordsSize in
        if let flush {
          if flush.replacesAll { maintenance.discardCopy() }
          try flushes.measure { try records.write(flush, at: position, log) }
          log.store(Snapshot(position), keepingAfter: needed)
          maintenance.isCleaning = true
        }
        let end = clock() + Self.maintenanceTurn
        while maintenance.hasWork, clock() < end { try maintenance.step(records, directories) }
        // If the maintenance has failed, the current records remain in use.
        return try ((try? maintenance.outcome?.get()) ?? records).size()
      }
      if case .failure(let error) = result { maintenance.giveUp(DatastoreFault(describing: error)) }
      loop.execute { [maintenance] in node.value.worked(flush, position.index, maintenance, result)
      }
    }
  }

  private func worked(
    _ flush: Store.Flush?, _ index: Index, _ done: RecordMaintenance,
    _ result: Result<RecordsSize, any Error>
  ) {
    isFlushing = false
    isFlushBlocked = false
    maintenance = done
    maintenance.outcome = nil
    let before = size.file
    switch result {
    case .success(let size):
      self.size = size
      if let flush {
        flushedIndex = index
        replica.flushed(flush)
      }
    case .failure(let error as DatastoreFault) where error.cause == .fullDisk:
      isFlushBlocked = true
      if let flush { replica.retryFlush(flush) }
      refuseShrinking("\(error)")
    case .failure(let error): stop(because: "\(error)")
    }
    if let outcome = done.outcome { shrunk(outcome, from: before) }
    let now = host.clock()
    shrinkIfDue(now)
    flushIfDue(now)
  }

  /// Finds out whether the disk has space. A misplaced file counts as a full disk and does not end
  /// the datastore: the open files may be the last copy of the objects.
  func watchDisk() {
    if blockedJobs == nil {
      misplacedFile = log.misplacedFile()
      do { try records.requireCurrent(log) } catch { return stop(because: "\(error)") }
    }
    let isFull = isFlushBlocked || appender?.isBlocked == true || misplacedFile != nil
    guard isFull != isDiskFull else { return }
    isDiskFull = isFull
    step(.disk(full: isFull))
    if let misplacedFile {
      host.logger.error(
        """
        \(misplacedFile) was moved, deleted or replaced: the datastore takes no writes on this \
        node. Before you stop the agent, see: muster recover
        """)
    } else if isFull {
      host.logger.error(
        """
        the disk is full: the datastore takes no writes on this node until there is space in \
        \(options.directory). It then goes on by itself
        """)
    } else {
      host.logger.notice("the disk works again, and the datastore takes writes on this node")
    }
  }
}

extension RecordStore {
  /// Writes everything up to a position of the log.
  func write(_ flush: Store.Flush, at position: DatastorePosition, _ log: RequestLog) throws {
    try requireCurrent(log)
    let mark = log.mark(at: position.index, position.term)
    try write(flush, position: position.encoded(), mark: mark)
  }

  /// Throws if an older copy was written over the open file. The next write would hide that for
  /// good, since it stores the position and the digest from memory.
  fileprivate func requireCurrent(_ log: RequestLog) throws {
    let written = log.snapshot()?.index ?? 0
    let stored = try storedPosition().map { try DatastorePosition(decoding: $0).index }
    guard stored ?? 0 < written else { return }
    throw DatastoreFault("an older copy was written over \(directory)/data.mdb")
  }
}
