// Writes the records to their file from time to time. If the disk is full, it tries again until
// there is space, and this node takes no writes meanwhile.

import Datastore
import DatastoreStorage
import Logging
import NIOCore
import Raft
import Replication

extension DatastoreNode {
  /// Records are written to their file when they take so much memory, or after so long.
  private static let flush = (
    bytes: 8 << 20, interval: 10_000_000_000 as UInt64, pause: 100_000_000 as UInt64,
    retry: 1_000_000_000 as UInt64
  )

  /// - Parameter isWanted: Whether a peer waits for a snapshot that is newer than the records.
  func flushIfDue(_ now: UInt64, isWanted: Bool = false) {
    let isLarge = replica.store.unflushedSize >= Self.flush.bytes
    let isOld = now >= lastFlush + Self.flush.interval && replica.position.index > flushedIndex
    let pause = isFlushBlocked ? Self.flush.retry : Self.flush.pause
    guard !isFlushing, blockedJobs == nil, isLarge || isOld || isWanted || isFlushBlocked,
      now >= lastFlush + pause
    else { return }
    flush(now)
  }

  private func flush(_ now: UInt64) {
    isFlushing = true
    lastFlush = now
    let position = replica.storedPosition
    let flush = replica.takeFlush()
    let (records, log, loop, needed) = (records, log, loop, neededIndex(now))
    let node = NIOLoopBound(self, eventLoop: loop)
    recordThread.execute {
      let result = Result { () throws -> (used: Int, file: Int) in
        try records.write(flush, at: position, log)
        log.store(Snapshot(position), keepingAfter: needed)
        while try records.clean() {}
        return try records.size()
      }
      loop.execute { node.value.flushed(flush, position.index, result) }
    }
  }

  private func flushed(
    _ flush: Store.Flush, _ index: Index, _ result: Result<(used: Int, file: Int), any Error>
  ) {
    isFlushing = false
    isFlushBlocked = false
    switch result {
    case .success(let size):
      self.size = (size.file, size.used)
      flushedIndex = index
      replica.flushed(flush)
    case .failure(let error as DatastoreFault) where error.cause == .fullDisk:
      isFlushBlocked = true
      replica.retryFlush(flush)
    case .failure(let error): stop(because: "\(error)")
    }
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
