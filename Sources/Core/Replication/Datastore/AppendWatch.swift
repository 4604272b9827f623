import DequeModule
import Raft

/// Notices a disk whose writes do not return, as on a dying SD card. It times only the writes that
/// the datastore makes anyway, so an idle cluster writes nothing for it.
struct AppendWatch: Sendable {
  /// A disk hangs once it has finished none of its jobs for so many nanoseconds.
  static let limit: UInt64 = 10_000_000_000

  /// For each unfinished job, whether it installs a snapshot. That takes long on any disk.
  private var installsSnapshot: Deque<Bool> = []
  /// When the disk began the oldest of these jobs.
  private var start: UInt64 = 0

  mutating func handedOut(_ job: AppendJob, at now: UInt64) {
    if installsSnapshot.isEmpty { start = now }
    installsSnapshot.append(job.snapshot != nil)
  }

  mutating func finishedOldest(at now: UInt64) {
    _ = installsSnapshot.popFirst()
    start = now
  }

  /// Returns for how long the disk has hung; nil if it does not hang.
  func hangingTime(at now: UInt64) -> UInt64? {
    installsSnapshot.first == false && now >= start + Self.limit ? now - start : nil
  }
}

extension DatastoreReplica {
  /// For how many nanoseconds a write has not returned, as of the last input; nil below the limit.
  package var hangingTime: UInt64? { appendWatch.hangingTime(at: now) }

  /// Whether this node makes no writes durable, so that it must neither lead nor count.
  var isDiskUnfit: Bool { isDiskFull || hangingTime != nil }
}
