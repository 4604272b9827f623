// Callers and the requests that they wait for.
//
// A local request is idle (no leader is known, or a retry is due), forwarded to the leader, or
// handled here while this node leads. If its outcome becomes unknown it is retried until its
// deadline, under the same command id: the log carries out an id only once. Only the leader keeps
// peers' requests, and tells the peer if it cannot know the outcome.

import Basics
import Membership

/// Where an answer goes.
enum Origin: Sendable, Hashable {
  case local(Caller)
  case peer(NodeID, UInt64)
  /// The leader's own role reconciler, which does not wait for an answer.
  case roleReconciler
}

struct PendingRequests: Sendable {
  enum State: Sendable, Equatable {
    /// To be dispatched at that time or later.
    case idle(since: Instant)
    case forwarded(to: NodeID, id: UInt64)
    /// Queued, appended or waiting for its commit on this node, which leads.
    case here
  }
  struct LocalRequest: Sendable {
    var request: Request
    var deadline: Instant
    var state: State
  }
  struct QueuedRequest: Sendable {
    var origin: Origin
    var request: Request
    /// Since when a change in flight holds it back; 0 if none does.
    var heldSince: Instant?
  }

  /// The maximum length of the queue.
  static let maxQueueLength = 16_384
  /// The delay before a request with an unknown outcome is retried.
  static let retryDelay: Duration = .milliseconds(30)

  var local: [Caller: LocalRequest] = [:]
  var idle: [Caller] = []
  var forwarded: [UInt64: Caller] = [:]
  var nextForward: UInt64 = 1
  var queue: [QueuedRequest] = []
  /// By last index: origins to answer with the range once everything up to there is applied here.
  var waiting: [UInt64: [(origin: Origin, first: UInt64)]] = [:]
  /// Origins to answer once the departure under that command id is complete.
  var departures: [CommandID: [Origin]] = [:]
  /// No deadline is earlier than this.
  private(set) var earliestDeadline: Instant = .distantFuture

  /// When the requests need attention next.
  var deadline: Instant? {
    var due = earliestDeadline
    for caller in idle {
      if case .idle(let since)? = local[caller]?.state { due = min(due, since) }
    }
    return due == .distantFuture ? nil : due
  }

  mutating func add(_ caller: Caller, _ request: Request, deadline: Instant) {
    local[caller] = LocalRequest(request: request, deadline: deadline, state: .idle(since: .zero))
    idle.append(caller)
    earliestDeadline = min(earliestDeadline, deadline)
  }

  /// Removes a caller that no longer waits for an answer.
  mutating func drop(_ caller: Caller) {
    local[caller] = nil
    idle.removeAll { $0 == caller }
  }

  /// Removes and returns the requests that are past their deadline, ordered by caller.
  mutating func takeExpired(at now: Instant) -> [(Caller, LocalRequest)] {
    guard now >= earliestDeadline else { return [] }
    let late = local.filter { $0.value.deadline <= now }.sorted { $0.key < $1.key }
    for (caller, _) in late { local[caller] = nil }
    idle.removeAll { local[$0] == nil }
    earliestDeadline = local.values.map(\.deadline).min() ?? .distantFuture
    return late.map { ($0.key, $0.value) }
  }

  /// Schedules another attempt for a request whose outcome is unknown.
  mutating func retry(_ caller: Caller, at time: Instant) {
    guard local[caller] != nil else { return }
    if case .idle? = local[caller]?.state { return }
    local[caller]?.state = .idle(since: time)
    idle.append(caller)
  }

  /// Whether the queue has requests that are not held back.
  var hasWork: Bool { queue.contains { $0.heldSince == nil } }
}

extension Command {
  /// Whether a client may send this command; the others are reserved for the leader.
  package var isClientCommand: Bool {
    switch self {
    case .issueToken, .revokeToken, .join, .leave, .removeNode, .changeRole, .refreshEndpoints,
      .loseReplica, .refetchReplica, .enterMaintenance, .exitMaintenance, .changePolicy,
      .issueCertificate, .foundDatastore, .recordBackup, .rotateCA, .setUp:
      true
    case .assignRoles, .settle, .suspect, .recover: false
    case .recordTrouble(let event): event.trouble.isNote
    }
  }

  /// Whether this command may change the configuration. Only one such change is in flight at a
  /// time.
  var mayChangeConfiguration: Bool {
    switch self {
    case .leave, .removeNode, .changeRole, .assignRoles, .settle: true
    case .join(let join): join.replaces != nil
    case .issueToken, .revokeToken, .refreshEndpoints, .suspect, .recover, .loseReplica,
      .refetchReplica, .enterMaintenance, .exitMaintenance, .changePolicy, .issueCertificate,
      .foundDatastore, .recordBackup, .rotateCA, .setUp, .recordTrouble:
      false
    }
  }
}
