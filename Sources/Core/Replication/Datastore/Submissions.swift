// Requests of this node's clients, on their way into the log.
//
// A node numbers its requests within a session, and sends them to the leader in order. Each node
// applies a request only if its number is the next one. So the node may send its requests again
// after a change of leader, or if a message was lost: none is applied twice, and none is left out.

import Basics
import Datastore
import DequeModule
import Raft

struct Submissions: Sendable {
  struct Submission: Sendable {
    /// Nil once the caller was answered that its time is up.
    var caller: Caller?
    var request: RequestBatch.Request
    var deadline: Instant
  }

  /// Requests without a number yet.
  private(set) var waiting: Deque<Submission> = []
  private(set) var waitingBytes = 0
  /// Requests that were sent and are not applied yet.
  private(set) var sent: Deque<Submission> = []
  private(set) var sentBytes = 0
  /// The number of the first request in `sent`.
  private(set) var firstSent: UInt64 = 1
  /// The index of the entry that opened the session; nil if none is open.
  private(set) var session: Index?
  /// Whether the leader may lack requests that were sent.
  var mustResend = false
  /// When to ask for a session, if none is open.
  var sessionDue: Instant = .zero
  /// When requests were last sent again or applied.
  var lastProgress: Instant = .zero
  /// When to try again after the leader refused requests.
  var retryAt: Instant = .zero

  /// The limits of one entry.
  static let maxBatch = (count: 512, bytes: 1 << 20)
  /// No request is sent while so many bytes are on their way.
  static let maxSentBytes = 8 << 20
  /// A node refuses requests while so many wait.
  static let maxWaiting = (count: 20_000, bytes: 64 << 20)

  var isFull: Bool {
    waiting.count >= Self.maxWaiting.count || waitingBytes >= Self.maxWaiting.bytes
  }
  var isEmpty: Bool { waiting.isEmpty && sent.isEmpty }

  /// Whether something can be sent now.
  func canSend(at now: Instant) -> Bool {
    session != nil && now >= retryAt
      && (mustResend || !waiting.isEmpty && sentBytes < Self.maxSentBytes)
  }

  mutating func add(_ pending: Submission) {
    waiting.append(pending)
    waitingBytes += pending.request.bytes.count
  }

  mutating func opened(session: Index, at now: Instant) {
    self.session = session
    firstSent = 1
    mustResend = !sent.isEmpty
    lastProgress = now
  }

  /// Ends the session, because the log has ended it. No request that is still in `sent` was
  /// applied.
  mutating func close() {
    session = nil
    sessionDue = .zero
  }

  /// Removes the requests up to a number, whose results a snapshot has replaced. Returns those who
  /// wait for them.
  mutating func skip(through number: UInt64) -> [Caller] {
    var callers: [Caller] = []
    while firstSent <= number, let pending = sent.popFirst() {
      firstSent += 1
      sentBytes -= pending.request.bytes.count
      if let caller = pending.caller { callers.append(caller) }
    }
    return callers
  }

  /// Returns the next requests to send: all that were sent before, if they must be sent again, else
  /// some that wait.
  mutating func nextBatches(node: PeerID, at now: Instant) -> [RequestBatch] {
    guard let session else { return [] }
    var batches: [RequestBatch] = []
    if mustResend {
      mustResend = false
      batches = split(
        sent, RequestBatch(node: node, session: session, first: firstSent, requests: []))
    }
    guard sentBytes < Self.maxSentBytes, !waiting.isEmpty else { return batches }
    let next = RequestBatch(
      node: node, session: session, first: firstSent + UInt64(sent.count), requests: [])
    var moved: Deque<Submission> = []
    while sentBytes < Self.maxSentBytes, let pending = waiting.popFirst() {
      let size = pending.request.bytes.count
      waitingBytes -= size
      sentBytes += size
      moved.append(pending)
    }
    if sent.isEmpty { lastProgress = now }
    sent += moved
    return batches + split(moved, next)
  }

  private func split(_ requests: Deque<Submission>, _ first: RequestBatch) -> [RequestBatch] {
    var batches: [RequestBatch] = []
    var batch = first
    var size = 0
    for pending in requests {
      size += pending.request.bytes.count
      if !batch.requests.isEmpty,
        batch.requests.count >= Self.maxBatch.count || size > Self.maxBatch.bytes
      {
        batches.append(batch)
        batch.first += UInt64(batch.requests.count)
        batch.requests = []
        size = pending.request.bytes.count
      }
      // Without a caller, only the request's number is sent: the next ones follow it.
      batch.requests.append(
        pending.caller == nil ? RequestBatch.Request(kind: nil, bytes: []) : pending.request)
    }
    return batch.requests.isEmpty ? batches : batches + [batch]
  }

  /// Removes the request with that number, which was applied. Returns its caller.
  mutating func applied(_ number: UInt64, at now: Instant) -> Caller? {
    guard number == firstSent, let pending = sent.popFirst() else { return nil }
    firstSent += 1
    sentBytes -= pending.request.bytes.count
    lastProgress = now
    return pending.caller
  }

  /// Removes and returns the callers whose time is up.
  mutating func takeExpired(at now: Instant) -> [Caller] {
    var expired: [Caller] = []
    while let first = waiting.first, first.deadline <= now {
      _ = waiting.popFirst()
      waitingBytes -= first.request.bytes.count
      if let caller = first.caller { expired.append(caller) }
    }
    for place in sent.indices {
      guard sent[place].deadline <= now else { break }
      if let caller = sent[place].caller { expired.append(caller) }
      sent[place].caller = nil
    }
    return expired
  }
}
