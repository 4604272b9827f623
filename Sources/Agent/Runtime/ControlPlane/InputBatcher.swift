// Batches work for the log's writer thread, since waking the thread costs more than most writes.

import Basics
import Raft
import Replication

/// Requests that wait while entries are being written, and commit indexes that wait for the next
/// write.
struct InputBatcher {
  /// The longest wait.
  private static let maxDelay = Duration.milliseconds(5)

  /// The number of jobs with entries that are not durable yet, and since when there are any.
  private var writing = 0
  private var since = Instant.zero
  private var requests: [ReplicaInput] = []
  /// When the waiting commit indexes must be written.
  private var commitsDue = Instant.distantFuture
  /// The last message that acknowledged new entries.
  private var lastAcknowledgement: Message?

  /// When the first waiting request or commit index is due.
  var deadline: Instant {
    min(requests.isEmpty ? .distantFuture : since + Self.maxDelay, commitsDue)
  }

  /// Returns the inputs to process now. Requests wait while entries are being written: their own
  /// entries could not be written sooner, and deciding, sending and acknowledging many costs little
  /// more than one.
  mutating func take(_ inputs: [ReplicaInput], at now: Instant) -> [ReplicaInput] {
    guard writing > 0, now < since + Self.maxDelay else {
      return exchange(&requests, with: []) + inputs
    }
    requests += inputs.filter(\.isRequest)
    return inputs.filter { !$0.isRequest }
  }

  /// Records that a job is submitted to the log.
  /// - Returns: whether the job may wait for the next one, because it only updates the commit
  ///   index and repeats an acknowledgement.
  mutating func willSubmit(_ job: AppendJob, at now: Instant) -> Bool {
    if !job.mustSync, job.entries.isEmpty, job.ack.toSelf.isEmpty,
      job.released.allSatisfy({ $0 == lastAcknowledgement })
    {
      commitsDue = min(commitsDue, now + Self.maxDelay)
      return true
    }
    commitsDue = .distantFuture
    if !job.entries.isEmpty {
      if writing == 0 { since = now }
      writing += 1
      if case .appendResponse? = job.released.last?.body {
        lastAcknowledgement = job.released.last
      }
    }
    return false
  }

  /// Records that a job was written or failed.
  mutating func finished(_ job: AppendJob) {
    if !job.entries.isEmpty { writing -= 1 }
  }

  /// Returns whether commit indexes are due that no other job took along, and resets their
  /// deadline.
  mutating func takeOverdueCommits(at now: Instant) -> Bool {
    guard now >= commitsDue else { return false }
    commitsDue = .distantFuture
    return true
  }
}

extension ReplicaInput {
  /// Whether the input is a request that the leader has to decide, or must not overtake one.
  fileprivate var isRequest: Bool {
    switch self {
    case .request, .withdraw, .frame(_, .forward): true
    default: false
    }
  }
}
