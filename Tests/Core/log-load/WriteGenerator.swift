import EventLog
import Raft

/// Generates random writes like those of a busy node: batches of all sizes, replaced tails, terms,
/// votes and commits. Also tracks how the log ends after each write.
struct WriteGenerator {
  private var random: SplitMix64
  private(set) var tip: LogTip
  /// The chain hash at the end of the log.
  private(set) var hash: ChainHash
  /// The hashes and terms of uncommitted entries, at which the log may be cut.
  private var tail: [Index: (hash: ChainHash, term: Term)] = [:]
  /// The commit index that is durable once the writes so far are acknowledged.
  private var durableCommit: Index

  init(seed: UInt64, tip: LogTip, hash: ChainHash) {
    random = SplitMix64(seed: seed)
    self.tip = tip
    self.hash = hash
    durableCommit = tip.hardState.commit
    tail[tip.lastIndex] = (hash, tip.lastTerm)
  }

  /// Returns the next write, and the commit index that is durable once it is acknowledged.
  mutating func next() -> (LogWrite, durableCommit: Index) {
    var write = LogWrite()
    var state = tip.hardState
    if state.term == 0 || chance(12) {
      state.term += 1
      state.vote = number(0...3)
    } else if state.vote == 0, chance(30) {
      state.vote = number(1...3)
    }
    let lowest = max(state.commit, tail.keys.min() ?? 0)
    let highest = tip.lastIndex
    if chance(10), lowest < highest { cut(to: number(lowest...highest)) }
    // Only new entries can cut the log, so the same write must have some.
    let count = tip.lastIndex < highest ? number(1...9) : chance(10) ? 0 : number(1...9)
    for _ in 0..<count { append(to: &write, state.term) }
    if chance(40) { state.commit = number(state.commit...max(state.commit, tip.lastIndex)) }
    tail = tail.filter { $0.key >= state.commit }
    if chance(5) { write.facts = ["seen": [UInt8](repeating: 7, count: Int(number(0...3000)))] }
    let isDurable =
      !write.entries.isEmpty || !write.facts.isEmpty
      || (state.term, state.vote) != (tip.hardState.term, tip.hardState.vote)
    if state != tip.hardState { write.hardState = state }
    tip.hardState = state
    if isDurable { durableCommit = state.commit }
    return (write, durableCommit)
  }

  private mutating func cut(to index: Index) {
    guard let place = tail[index] else { return }
    tip.lastIndex = index
    tip.lastTerm = place.term
    hash = place.hash
    tail = tail.filter { $0.key <= index }
  }

  private mutating func append(to write: inout LogWrite, _ term: Term) {
    let sizes = [0, 20, 300, 300, 300, 2500, 12_000]
    let size = sizes[Int(number(0...UInt64(sizes.count - 1)))]
    let first = number(0...255)
    let step = number(0...255)
    let payload = (0..<UInt64(size)).map { UInt8(truncatingIfNeeded: first + $0 * step) }
    let entry = Entry(
      index: tip.lastIndex + 1, term: max(term, tip.lastTerm), payload: payload)
    write.entries.append(entry)
    hash = hash.extended(by: entry)
    tip.lastIndex = entry.index
    tip.lastTerm = entry.term
    tail[entry.index] = (hash, entry.term)
  }

  private mutating func number(_ range: ClosedRange<UInt64>) -> UInt64 {
    .random(in: range, using: &random)
  }

  private mutating func chance(_ percent: UInt64) -> Bool { number(0...99) < percent }
}
