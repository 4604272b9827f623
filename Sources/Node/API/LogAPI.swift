// The answers about a node's log: how far it is applied, and what its replica holds.

package import Projections
package import Replay

/// The answer to `GET /v1/log`: how far a node's log is applied.
package struct LogPosition: Codable, Sendable {
  package var cluster: String
  package var name: String
  package var applied: UInt64

  package init(cluster: String, name: String, applied: UInt64) {
    self.cluster = cluster
    self.name = name
    self.applied = applied
  }
}

/// The answer to `GET /v1/log/digests`.
package struct DigestsAnswer: Codable, Sendable {
  package var index: UInt64
  package var entries: [StateDigests.Entry]
  /// The version of the program that made the digests. Other versions may pack the same state
  /// into other bytes.
  package var version: String?
  /// Whether the digests can be compared with those of this program.
  package var isComparable: Bool { version == Version.program }

  package init(_ digests: StateDigests) {
    index = digests.index
    version = Version.program
    entries = digests.entries
  }

  package var digests: StateDigests { StateDigests(index: index, entries: entries) }
}

/// The answer to `GET /v1/log/replica`: one node's history at an index.
package struct ReplicaAnswer: Codable, Sendable {
  package var name: String
  package var applied: UInt64
  /// The chain hash at the requested index; nil if the node has not applied it.
  package var hash: String?
  /// The digests of the state at `applied`.
  package var digests: DigestsAnswer
  package var version: String?
  /// Milliseconds since 1970.
  package var clock: Int64?
  /// The used fraction of the log's maximum size, and the free bytes on its disk.
  package var fill: Double?
  package var diskFree: Int?
  /// By worker id: the index of the endpoint list that the worker had at its last poll, and the
  /// milliseconds since then.
  package var polls: [String: WorkerPoll]?
  /// The last index whose hash was verified, if requested, and the damage that was found.
  package var verified: UInt64?
  package var damage: String?
  /// Alerts that are not in the log; nil from earlier versions.
  package var alerts: [Alert]?
  /// Nil from release 0.7.0.
  package var fenceHook: FenceHookState?

  package init(
    name: String, applied: UInt64, hash: String? = nil, digests: DigestsAnswer,
    version: String? = nil, clock: Int64? = nil, fill: Double? = nil, diskFree: Int? = nil,
    polls: [String: WorkerPoll]? = nil, verified: UInt64? = nil, damage: String? = nil,
    alerts: [Alert]? = nil
  ) {
    self.name = name
    self.applied = applied
    self.hash = hash
    self.digests = digests
    self.version = version
    self.clock = clock
    self.fill = fill
    self.diskFree = diskFree
    self.polls = polls
    self.verified = verified
    self.damage = damage
    self.alerts = alerts
  }

  package struct WorkerPoll: Codable, Sendable {
    package var index: UInt64
    package var age: Int64

    package init(index: UInt64, age: Int64) {
      self.index = index
      self.age = age
    }
  }
}

/// The answer to `GET /v1/log/replicas`: the histories of all control-plane nodes at the lowest
/// index that all have applied.
package struct ReplicasAnswer: Codable, Sendable {
  package struct ReplicaReport: Codable, Sendable {
    package var name: String
    package var answer: ReplicaAnswer?
    package var problem: String?
    /// How many milliseconds its clock is ahead of the answering node's, and the maximum error.
    package var clockAhead: Int64?
    package var clockError: Int64?

    package init(
      name: String, answer: ReplicaAnswer? = nil, problem: String? = nil, clockAhead: Int64? = nil,
      clockError: Int64? = nil
    ) {
      self.name = name
      self.answer = answer
      self.problem = problem
      self.clockAhead = clockAhead
      self.clockError = clockError
    }
  }
  package var index: UInt64
  package var replicas: [ReplicaReport]

  package init(index: UInt64, replicas: [ReplicaReport]) {
    self.index = index
    self.replicas = replicas
  }

  package var comparison: ReplicaComparison {
    let answers = replicas.compactMap(\.answer)
    let versions = Set(answers.compactMap(\.version)).sorted()
    let obstacle =
      versions.count > 1
      ? "their programs are of versions \(versions.joined(separator: " and "))"
      : isAtOneIndex
        ? nil : "their indexes differed during the comparison; try again"
    return ReplicaComparison(
      index: index,
      replicas: replicas.map { replica in
        .init(
          name: replica.name, last: replica.answer?.applied, hash: replica.answer?.hash,
          digests: obstacle == nil ? replica.answer?.digests.entries : nil,
          problem: replica.problem, verified: replica.answer?.verified,
          damage: replica.answer?.damage)
      }, obstacle: obstacle)
  }

  /// Whether all digests were reported at the index of the comparison.
  package var isAtOneIndex: Bool {
    replicas.compactMap(\.answer).allSatisfy { $0.digests.index == index }
  }
}
