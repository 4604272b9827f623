// Linearizable reads and refusals: both wait until leadership is confirmed.
//
// One read index serves all requests that arrived before it. A refusal also waits until the log
// that it was decided on is applied, so that it cites no event that might still be lost.

import Basics
import Membership
import Raft

struct ReadBatches: Sendable {
  enum Purpose: Sendable {
    case caller(Caller, deadline: Instant)
    case refusal(Origin, RequestOutcome, basis: UInt64)
    /// This node checks whether it has caught up after amnesia.
    case catchUpCheck
  }

  var nextContext: UInt64 = 0
  var unconfirmed: [UInt64: [Purpose]] = [:]
  /// Confirmed reads, each answered once `index` is applied.
  var confirmed: [(index: UInt64, purpose: Purpose)] = []
  private(set) var earliestDeadline: Instant = .distantFuture

  var deadline: Instant? { earliestDeadline == .distantFuture ? nil : earliestDeadline }

  mutating func add(_ purpose: Purpose, under context: UInt64) {
    unconfirmed[context, default: []].append(purpose)
    if case .caller(_, let deadline) = purpose {
      earliestDeadline = min(earliestDeadline, deadline)
    }
  }

  mutating func confirmed(_ state: ReadState) {
    for purpose in unconfirmed.removeValue(forKey: state.context) ?? [] {
      confirmed.append((state.index, purpose))
    }
  }

  mutating func dropCatchUpChecks() {
    func isCatchUpCheck(_ purpose: Purpose) -> Bool {
      if case .catchUpCheck = purpose { true } else { false }
    }
    for context in unconfirmed.keys.sorted() {
      unconfirmed[context]?.removeAll(where: isCatchUpCheck)
      if unconfirmed[context]?.isEmpty == true { unconfirmed[context] = nil }
    }
    confirmed.removeAll { isCatchUpCheck($0.purpose) }
  }

  /// Removes and returns the callers whose deadline has passed.
  mutating func takeExpired(at now: Instant) -> [Caller] {
    guard now >= earliestDeadline else { return [] }
    var late: [Caller] = []
    func isLate(_ purpose: Purpose) -> Bool {
      guard case .caller(let caller, let deadline) = purpose, deadline <= now else { return false }
      late.append(caller)
      return true
    }
    for context in unconfirmed.keys.sorted() {
      unconfirmed[context]?.removeAll(where: isLate)
      if unconfirmed[context]?.isEmpty == true { unconfirmed[context] = nil }
    }
    confirmed.removeAll { isLate($0.purpose) }
    var next: Instant = .distantFuture
    for case .caller(_, let deadline) in unconfirmed.values.joined() { next = min(next, deadline) }
    for case (_, .caller(_, let deadline)) in confirmed { next = min(next, deadline) }
    earliestDeadline = next
    return late
  }
}

extension Replica {
  mutating func startRead(_ caller: Caller, deadline: Instant) {
    let context = newContext()
    reads.add(.caller(caller, deadline: deadline), under: context)
    stepRaft(.readIndex(context: context))
  }

  /// Starts a read for this node itself, to check whether it has caught up. Replaces a pending one.
  mutating func startCatchUpCheck() {
    reads.dropCatchUpChecks()
    let context = newContext()
    reads.add(.catchUpCheck, under: context)
    stepRaft(.readIndex(context: context))
  }

  /// Sends refusals that were decided on the current tail once a read index confirms leadership.
  mutating func refuseLater(_ refusals: [(Origin, RequestOutcome)]) {
    guard !refusals.isEmpty else { return }
    let context = newContext()
    for (origin, outcome) in refusals {
      reads.add(.refusal(origin, outcome, basis: raft.lastIndex), under: context)
    }
    stepRaft(.readIndex(context: context))
  }

  private mutating func newContext() -> UInt64 {
    if reads.nextContext == 0 { reads.nextContext = options.raft.seed | 1 }
    reads.nextContext &+= 1
    return reads.nextContext
  }

  /// Answers confirmed reads whose index is applied.
  mutating func answerConfirmedReads() {
    guard !reads.confirmed.isEmpty else { return }
    let applied = cluster.lastIndex
    let open = reads.confirmed
    reads.confirmed = []
    for (index, purpose) in open {
      switch purpose {
      case .caller(let caller, _) where applied >= index:
        effects.reads.append(.init(caller: caller, confirmed: true))
      case .refusal(let origin, let outcome, let basis) where applied >= max(index, basis):
        answer(origin, outcome)
      case .catchUpCheck where applied >= index:
        endAmnesiaIfCaughtUp(at: applied)
      default:
        reads.confirmed.append((index, purpose))
      }
    }
  }

  mutating func expireReads() {
    for caller in reads.takeExpired(at: now.monotonic) {
      effects.reads.append(.init(caller: caller, confirmed: false))
    }
  }

  /// Repeats pending reads after a change of leader. The outcome of pending refusals is unknown.
  mutating func restartReads() {
    var purposes: [ReadBatches.Purpose] = []
    for context in reads.unconfirmed.keys.sorted() {
      purposes += reads.unconfirmed[context] ?? []
    }
    reads.unconfirmed = [:]
    var again: [ReadBatches.Purpose] = []
    for purpose in purposes {
      switch purpose {
      case .caller: again.append(purpose)
      case .catchUpCheck: break
      case .refusal(let origin, _, _):
        answer(origin, .unknown(reason: "leadership was lost"))
      }
    }
    guard !again.isEmpty else { return }
    let context = newContext()
    for purpose in again { reads.add(purpose, under: context) }
    stepRaft(.readIndex(context: context))
  }
}
