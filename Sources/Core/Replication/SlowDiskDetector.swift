import Basics
import DequeModule
import Raft

/// Notices a disk whose writes are far too slow or do not return, as on a dying SD card. It times
/// only the writes that a Raft group makes anyway, so an idle cluster writes nothing for it.
struct SlowDiskDetector: Sendable {
  /// A disk hangs once it has finished none of its jobs for so long.
  static let limit: Duration = .seconds(10)
  /// The same for the installation of a snapshot, whose data is on the disk already.
  static let snapshotLimit: Duration = .seconds(60)
  /// A disk is too slow once `slowWrites` writes in a row took at least `slowWrite` each. That
  /// lasts until a write is quicker, or for `memory` if there is none.
  static let slowWrite: Duration = .seconds(2)
  static let slowWrites = 3
  static let memory: Duration = .seconds(60)

  private enum Job {
    /// It installs a snapshot, which takes long on any disk.
    case snapshot
    case sync
    /// It needs no sync.
    case other
  }

  private var unfinished: Deque<Job> = []
  /// When the disk began the oldest of these jobs.
  private var start: Instant = .zero
  /// How long the last write took; nil once it is counted. The jobs of one write finish together.
  private var lastWrite: Duration?
  /// How long the last sync took.
  private(set) var lastSync: Duration = .zero
  private var slowCount = 0
  private var lastSlowWrite: Instant = .zero

  /// Whether a snapshot keeps the disk from acknowledging anything.
  var isInstalling: Bool { unfinished.first == .snapshot }

  mutating func handedOut(_ job: AppendJob, at now: Instant) {
    if unfinished.isEmpty { start = now }
    unfinished.append(job.snapshot != nil ? .snapshot : job.mustSync ? .sync : .other)
  }

  mutating func finishedOldest(at now: Instant) {
    if now > start {
      lastWrite = now - start
      start = now
    }
    guard let job = unfinished.popFirst(), job != .other, let time = lastWrite.take(), job == .sync
    else { return }
    lastSync = time
    guard time >= Self.slowWrite else { return slowCount = 0 }
    slowCount = now < lastSlowWrite + Self.memory ? slowCount + 1 : 1
    lastSlowWrite = now
  }

  /// Returns for how long the current write has not returned; zero if there is none.
  func waitingTime(at now: Instant) -> Duration {
    unfinished.isEmpty || isInstalling ? .zero : now.elapsed(since: start)
  }

  /// Returns for how long the disk has hung; nil if it does not hang.
  func hangingTime(at now: Instant) -> Duration? {
    guard !unfinished.isEmpty else { return nil }
    let time = now.elapsed(since: start)
    return time >= (isInstalling ? Self.snapshotLimit : Self.limit) ? time : nil
  }

  func isTooSlow(at now: Instant) -> Bool {
    slowCount >= Self.slowWrites && now < lastSlowWrite + Self.memory
  }
}

extension DatastoreReplica {
  /// For how long a write has not returned, as of the last input; nil below the limit.
  package var hangingTime: Duration? { slowDiskDetector.hangingTime(at: now) }

  /// Whether the last writes took so long that clients give up before long.
  package var isDiskTooSlow: Bool { slowDiskDetector.isTooSlow(at: now) }

  /// Whether this node makes no writes durable, so that it must neither lead nor count.
  var isDiskUnfit: Bool { isDiskFull || hangingTime != nil }
}
