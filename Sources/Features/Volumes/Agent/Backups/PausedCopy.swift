import Basics
import Membership
import NodeKit
import Platform

/// Brings the copies of a group of volumes to one moment: the bulk while their pods run, and the
/// rest in a pause.
struct PausedCopy {
  /// Why there is no copy of one moment.
  struct Obstacle: Error {
    let reason: String
  }

  /// The copies after their last pass.
  struct Outcome {
    /// The moment that they show.
    let moment: Instant
    /// For how long pods were paused.
    let pause: Duration
    /// What each one has.
    let totals: [DirectoryCopy.Total]
  }

  /// For this long after a pause in vain, there is another one only if it looks short.
  private static let slowCopyPeriod = Duration.seconds(86_400)
  private static let attempts = 3

  let volumes: [String]
  let copies: PersistentCopies
  let pause: PodPause
  /// For each volume, the shares of its copy that are compared with it.
  var doubtedShares: [String: [Int]] = [:]

  private var directories: VolumeDirectories { copies.directories }
  private var tooSlow: String {
    "a copy takes more than \(pause.limit.wholeSeconds) s"
      + (pause.limit < PodPause.limit ? ", and a liveness probe would fail in a longer pause" : "")
  }
  private var slowMark: String { "\(directories.dataDirectory.resticCache)/slow-\(volumes[0])" }

  /// - Parameter size: the bytes that the volumes take.
  func take(size: Int64) async throws -> Outcome {
    do {
      let passes = try await open(size: size)
      let result: Result<Outcome, any Error>
      do { result = .success(try await run(passes)) } catch { result = .failure(error) }
      try await copies.close(volumes)
      return try result.get()
    } catch {
      try Task.checkCancellation()
      if error is DirectoryCopy.NoRoom { try await tryAll(volumes, copies.remove) }
      throw Obstacle(reason: "\(error)")
    }
  }

  private func open(size: Int64) async throws -> [DirectoryCopy] {
    var passes: [DirectoryCopy] = []
    for volume in volumes { passes.append(try await copies.open(volume)) }
    var missing = size
    if try await directories.space().room(for: .copyInUse).bytes < size {
      missing -= try await total(of: volumes.map(copies.holder), inInodes: false)
      try await copies.makeRoom(for: missing)
    }
    let space = try await directories.space()
    guard !space.isFull(for: .copyInUse), try await hasInodes(in: space) else {
      throw DirectoryCopy.NoRoom()
    }
    for place in passes.indices {
      passes[place].reserve = space.reserve(for: .copyInUse)
      passes[place].onlyClones = space.room(for: .copyInUse).bytes < missing
    }
    return passes
  }

  /// Counts the files of the volumes only if a copy of the whole disk would not fit.
  private func hasInodes(in space: DiskBudget) async throws -> Bool {
    let room = space.room(for: .copyInUse).inodes
    guard room < space.disk.inodes - space.disk.freeInodes else { return true }
    let needed = try await total(of: volumes.map(directories.path), inInodes: true)
    return try await needed - total(of: volumes.map(copies.holder), inInodes: true) < room
  }

  private func total(of paths: [String], inInodes: Bool) async throws -> Int64 {
    try await directories.sizes(of: paths, inInodes: inInodes, within: VolumeDirectories.limit)
      .values
      .reduce(0, +)
  }

  private func run(_ passes: [DirectoryCopy]) async throws -> Outcome {
    var doubted = doubtedShares
    for _ in 1...Self.attempts {
      let estimate = try await DirectoryCopy.catchUp {
        for (volume, var pass) in zip(volumes, passes) {
          pass.doubtedShares = doubted.removeValue(forKey: volume) ?? []
          _ = try await pass.runInChild(.bulk())
        }
      }
      if estimate > pause.limit / 2, let marked = FileStatus(slowMark)?.seconds,
        .seconds(abs(Timestamp.now.seconds - marked)) < Self.slowCopyPeriod
      {
        throw Failure(tooSlow)
      }
      let pods = try await pause.users(of: volumes)
      let moment = MonotonicClock.now()
      let totals = try await runLast(passes, pausing: pods)
      let length = pods.isEmpty ? .zero : MonotonicClock.now() - moment
      guard try await pause.users(of: volumes).isSubset(of: pods) else { continue }
      return Outcome(moment: moment, pause: length, totals: totals)
    }
    throw Failure("a pod started during the copy")
  }

  private func runLast(_ passes: [DirectoryCopy], pausing pods: Set<String>) async throws
    -> [DirectoryCopy.Total]
  {
    var totals: [DirectoryCopy.Total] = []
    var isInTime = true
    do {
      try await pause.whilePaused(pods) { time in
        let deadline = Deadline(after: time)
        defer { isInTime = !deadline.hasPassed }
        for var pass in passes {
          pass.isLast = true
          totals.append(try await pass.runInChild(.init(limit: deadline.remaining)))
        }
      }
    } catch  where !isInTime {
      try directories.dataDirectory.write([], to: slowMark)
      throw Failure(tooSlow)
    }
    return totals
  }
}
