// The disk of a bare core.

import Raft
import Synchronization

/// A log with hard state and applied state. Append jobs are atomic: a crash never leaves half of
/// one. Unlike `SimulatedDisk` it can be trimmed, which the core supports and the agent does not
/// use.
final class CoreDisk: StableLog {
  /// The contents at one moment.
  struct Image: Equatable, Sendable {
    /// The last index that was trimmed; the state stands for all entries up to there.
    var base: Index = 0
    var baseTerm: Term = 0
    /// The entries from `base` + 1 on, without gaps.
    var entries: [Entry] = []
    var hardState = HardState()
    var applied: Index = 0
    /// The configuration as of `applied`.
    var configuration = Configuration()
    var isReadable = true

    var lastIndex: Index { base + Index(entries.count) }

    func term(at index: Index) -> Term? {
      if index == base { return baseTerm }
      return index > base && index <= lastIndex ? entries[Int(index - base) - 1].term : nil
    }

    /// Writes a whole job. Returns false if its entries would leave a gap.
    mutating func write(_ job: AppendJob) -> Bool {
      if let state = job.hardState { hardState = state }
      if let snapshot = job.snapshot {
        base = snapshot.index
        baseTerm = snapshot.term
        entries = []
        applied = snapshot.index
        configuration = snapshot.configuration
      }
      guard let first = job.entries.first?.index else { return true }
      guard first > base, first <= lastIndex + 1 else { return false }
      entries.removeSubrange(Int(first - base - 1)...)
      entries += job.entries
      return true
    }
  }

  private let image: Mutex<Image>

  init(_ image: Image) { self.image = Mutex(image) }

  /// What a crash would leave.
  var now: Image { image.withLock { $0 } }

  func change<Result>(_ body: (inout Image) -> Result) -> Result {
    image.withLock { image in body(&image) }
  }

  /// Removes all entries up to `index`, which must be applied.
  func trim(to index: Index) {
    change { image in
      guard index > image.base, index <= image.applied, let term = image.term(at: index) else {
        return
      }
      image.entries.removeFirst(Int(index - image.base))
      image.base = index
      image.baseTerm = term
    }
  }

  // MARK: StableLog

  var firstIndex: Index { now.base + 1 }
  var lastIndex: Index { now.lastIndex }
  func term(at index: Index) -> Term? { now.term(at: index) }

  func entries(from index: Index, to end: Index, maxBytes: Int) -> [Entry]? {
    let image = now
    guard image.isReadable, index > image.base, index <= image.lastIndex else { return nil }
    var result: [Entry] = []
    var bytes = 0
    for entry in image.entries[Int(index - image.base - 1)...] where entry.index < end {
      bytes += entry.payload.count
      if bytes > maxBytes, !result.isEmpty { break }
      result.append(entry)
    }
    return result
  }

  func snapshot() -> Snapshot? {
    let image = now
    guard image.applied > 0, let term = image.term(at: image.applied) else { return nil }
    return Snapshot(index: image.applied, term: term, configuration: image.configuration)
  }
}
