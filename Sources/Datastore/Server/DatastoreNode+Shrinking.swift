// Gives the free pages of the records' file back to the disk: by itself, or for `etcdctl defrag`.

import Basics
import Datastore
import Logging
import NIOCore
import Raft
import Replication

/// Who waits for a smaller file, and when it shrinks without them.
struct ShrinkQueue {
  var schedule = ShrinkSchedule()
  /// Clients for which a copy has to begin, once the file has the entries up to their index.
  var waiting: [(index: Index, answer: (String?) -> Void)] = []
  /// Clients for which one has begun.
  var served: [(String?) -> Void] = []
  /// Whether the last attempt failed. The agent's log says so only once.
  var hasFailed = false
}

extension DatastoreNode {
  package func shrink(_ answer: @escaping (_ failure: String?) -> Void) {
    guard !isStopped else { return answer("the datastore stops on this node") }
    shrinking.waiting.append((replica.position.index, answer))
    let now = host.clock()
    shrinkIfDue(now)
    flushIfDue(now)
  }

  /// Answers the clients for which no copy has begun.
  func refuseShrinking(_ reason: String) {
    let waiting = shrinking.waiting
    shrinking.waiting = []
    for client in waiting { client.answer(reason) }
  }

  /// Decides whether the file shrinks now.
  func shrinkIfDue(_ now: Instant) {
    guard !isFlushing, !maintenance.isShrinking else { return }
    if let first = shrinking.waiting.first {
      guard first.index <= flushedIndex else { return }
      shrinking.served = shrinking.waiting.filter { $0.index <= flushedIndex }.map(\.answer)
      shrinking.waiting.removeFirst(shrinking.served.count)
      maintenance.isShrinking = true
    } else {
      let members = replica.raft.configuration
      let place =
        members.voters.count { $0 < options.node }
        + members.learners.count { $0 < options.node }
      // A copy that is being loaded fills the free pages.
      maintenance.isShrinking = shrinking.schedule.isDue(
        used: size.used, free: replica.store.isLoading ? 0 : size.free, place: place, at: now)
    }
  }

  /// Goes on with the smaller file, if there is one, and answers those who wait for it.
  /// - Parameter before: The bytes of the old file.
  func shrunk(_ outcome: Result<RecordStore, DatastoreFault>, from before: Int) {
    let answers = shrinking.served
    shrinking.served = []
    switch outcome {
    case .success(let smaller):
      replica.moveRecords(to: smaller)
      shrinking.hasFailed = false
      host.logger.info(
        "the datastore's file shrank from \(before >> 20) MiB to \(size.file >> 20) MiB")
      replaceRecords(with: smaller).assumeIsolated().whenComplete { _ in
        for answer in answers { answer(nil) }
      }
    case .failure(let fault):
      let reason = "the datastore's file stays at \(size.file >> 20) MiB: \(fault)"
      if !shrinking.hasFailed { host.logger.warning("\(reason)") }
      shrinking.hasFailed = true
      for answer in answers { answer(reason) }
    }
  }

  /// Removes the old records, which the replica no longer reads. That can take seconds.
  /// - Returns: when they are removed.
  @discardableResult
  func replaceRecords(with new: RecordStore) -> EventLoopFuture<Void> {
    let old = records
    let logger = host.logger
    records = new
    return copyThread.submit {
      do { try old.remove() } catch { logger.warning("\(error)") }
    }.hop(to: loop)
  }
}
