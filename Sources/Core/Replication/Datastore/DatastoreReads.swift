// Reads that must see every write that was acknowledged before them.

import Basics
import Raft

/// The reads of this node's clients. One question to the leader serves all reads that arrived
/// before it.
struct DatastoreReads: Sendable {
  struct PendingRead: Sendable {
    var caller: Caller
    var deadline: Instant
  }
  /// Reads that the leader was not asked about yet.
  private(set) var new: [PendingRead] = []
  private(set) var asked: [UInt64: [PendingRead]] = [:]
  /// Reads that are answered once this index is applied.
  private(set) var confirmed: [(index: Index, reads: [PendingRead])] = []
  private(set) var askedAt: Instant = .zero
  var nextContext: UInt64

  init(firstContext: UInt64) { nextContext = firstContext }

  /// The most questions on their way: while one is, further reads wait for the next.
  private static let maxAsked = 2

  var isEmpty: Bool { new.isEmpty && asked.isEmpty && confirmed.isEmpty }
  var mustAsk: Bool { !new.isEmpty && asked.count < Self.maxAsked }

  mutating func add(_ read: PendingRead) { new.append(read) }

  /// Returns the context of the next question, which covers all new reads.
  mutating func ask(at now: Instant) -> UInt64 {
    nextContext &+= 1
    asked[nextContext] = new
    new = []
    askedAt = now
    return nextContext
  }

  mutating func confirmed(_ state: ReadState) {
    guard let reads = asked.removeValue(forKey: state.context) else { return }
    confirmed.append((state.index, reads))
  }

  /// Asks again about everything that is not confirmed.
  mutating func restart() {
    for context in asked.keys.sorted() { new += asked[context] ?? [] }
    asked = [:]
  }

  /// Removes and returns the callers that may read once `index` is applied.
  mutating func take(through index: Index) -> [Caller] {
    guard !confirmed.isEmpty else { return [] }
    var ready: [Caller] = []
    confirmed.removeAll { batch in
      guard batch.index <= index else { return false }
      ready += batch.reads.map(\.caller)
      return true
    }
    return ready
  }

  /// Removes and returns the callers whose time is up.
  mutating func takeExpired(at now: Instant) -> [Caller] {
    var expired: [Caller] = []
    func isLate(_ read: PendingRead) -> Bool {
      if read.deadline <= now { expired.append(read.caller) }
      return read.deadline <= now
    }
    new.removeAll(where: isLate)
    for context in asked.keys.sorted() { asked[context]?.removeAll(where: isLate) }
    for place in confirmed.indices { confirmed[place].reads.removeAll(where: isLate) }
    return expired
  }
}
