import Membership
import Raft

/// The delays that the world has seen reach a node. They limit how long it may wait, whatever it
/// believes itself: each earns one second, up to four, and wears off in ten.
struct ObservedDelays {
  /// When each peer was last heard, and in which term. Never iterated.
  private var contacts: [NodeID: (term: Term, time: UInt64)] = [:]
  private var candidacy: Term = 0
  /// When all delays have worn off.
  private var end: UInt64 = 0

  /// Notes a peer's message. Times are by the node's clock.
  mutating func heard(_ peer: NodeID, in term: Term, at time: UInt64) {
    guard term > 0, let last = contacts.updateValue((term, time), forKey: peer) else { return }
    if last.term == term, time > last.time + 700 * millisecond { addDelay(at: time) }
  }

  /// Notes that the node waits for votes, which may be late.
  mutating func campaigns(in term: Term, at time: UInt64) {
    if exchange(&candidacy, with: term) != term { addDelay(at: time) }
  }

  private mutating func addDelay(at time: UInt64) {
    end = min(max(end, time) + 10 * second, time + 50 * second)
  }

  /// Returns what the node may add to a timeout.
  func allowance(at time: UInt64) -> UInt64 {
    let earned = (end - min(end, time)) / 10
    // A single delay earns nothing. The rest of that second is for the time until it is noticed.
    return earned - min(earned, 700 * millisecond)
  }
}
