// What the thread of the records does besides flushes: it removes what a compaction made
// unreadable, and shrinks the file. Both can take minutes, so they go in turns with the flushes.
// Otherwise new records would pile up in memory.

import Basics

/// The work on the records' file that is under way. It goes to their thread and comes back.
struct RecordMaintenance: Sendable {
  /// Whether the file may have records that cannot be read any more.
  var isCleaning = true
  /// Whether the file is to shrink, from the decision to the outcome.
  var isShrinking = false
  var smaller: CompactedRecords?
  /// How the shrinking ended, until the node has taken note.
  var outcome: Result<RecordStore, DatastoreFault>?

  /// With an outcome, the node may first have to go on with another file.
  var hasWork: Bool { outcome == nil && (isCleaning || isShrinking) }

  /// Does one step.
  /// - Throws: If the node cannot go on with `records` as they are.
  mutating func step(_ records: RecordStore, _ directories: RecordDirectories) throws {
    if isCleaning, smaller == nil {
      isCleaning = try records.clean()
      // Where clients compact all the time, there would never be a turn for the copy.
      if isCleaning || !isShrinking { return }
    }
    do {
      if smaller == nil { smaller = try CompactedRecords(of: records, in: directories) }
      guard try smaller?.step() == true else { return }
    } catch {
      return giveUp(DatastoreFault(describing: error))
    }
    defer {
      smaller = nil
      isShrinking = false
    }
    do {
      outcome = try smaller.map { .success(try $0.install()) }
    } catch {
      // Whatever the cause, it is unknown which file the next start will use.
      throw DatastoreFault("cannot go on with the smaller file: \(error)", .other)
    }
  }

  /// Discards the copy. The next step begins a new one.
  mutating func discardCopy() {
    smaller?.discard()
    smaller = nil
  }

  mutating func giveUp(_ fault: DatastoreFault) {
    discardCopy()
    if isShrinking {
      outcome = .failure(fault)
      isShrinking = false
    }
  }
}

/// Decides when a file shrinks by itself.
struct ShrinkSchedule {
  /// Since when the file has been too large.
  private var since: Instant?

  /// Returns true when it is this node's turn, and again after as long a time.
  ///
  /// A file is too large if more than half of it is free, and that is worth a copy. This happens on
  /// all members at once. So each waits until those before it have had time for theirs.
  /// - Parameter place: The number of members that come before this one.
  mutating func isDue(used: Int, free: Int, place: Int, at now: Instant) -> Bool {
    guard free > max(used, 64 << 20) else {
      since = nil
      return false
    }
    let start = since ?? now
    // 15 s, and the time of a copy at 20 MB/s.
    let turn = Duration.seconds(15) + .nanoseconds(50 * used)
    let isDue = now >= start + turn * (place + 1)
    since = isDue ? nil : start
    return isDue
  }
}
