// A frame on the link between two control-plane nodes. Links carry its bytes without reading them.
// The link's key identifies the sender, never the frame's content.

package import Basics
package import Membership
package import Raft
import SwiftProtobuf

/// A message between control-plane nodes that have exchanged their `Hello`.
package enum Frame: Equatable, Sendable {
  case raft(Raft.Message)
  /// A request for the leader. The sender chose `id` to recognize the answer.
  case forward(id: UInt64, request: Request)
  /// The outcome of the request that was forwarded under `id`.
  case answer(id: UInt64, outcome: RequestOutcome)
  /// What the sender observes of all nodes, workers included, and the time on its clock.
  case observed([PeerObservation], clock: Timestamp)
  /// What the sender remembers of the receiver.
  case peerRecord(PeerRecord)
}

/// Why a node in recent contact is not fit, as reports between nodes name it.
package enum UnhealthyReason: UInt8, Sendable, CaseIterable {
  /// It cannot write to its disk.
  case disk = 1
  /// It may have forgotten votes and acknowledgements, and has not caught up yet.
  case forgotten = 2
  /// It has not answered since its link closed.
  case link = 3
  /// Its datastore does not run, has no leader, abstains, is far behind, or has a full disk.
  case datastore = 4
}

/// What one node observes of another. It is never recorded.
package struct PeerObservation: Hashable, Sendable {
  package var node: NodeID
  /// The milliseconds since the last contact.
  package var silence: UInt64
  /// The number of log entries that it lacks; nil if unknown.
  package var lag: UInt64?
  /// Whether it is in contact, caught up and able to write.
  package var isHealthy: Bool
  /// How many milliseconds its clock is ahead of the median of all clocks; nil if unknown.
  package var skew: Int64?
  /// Why it is not healthy; nil if it is, or if only its contact and lag are known.
  package var unhealthyReason: UnhealthyReason?
  /// Whether the reason `datastore` is only a disk that is far too slow.
  package var isSlow = false
  /// Whether it is in `Observation.troubled`.
  package var isTroubled = false
  /// In a leader's report on itself: no event after this index changed the roles. Otherwise 0.
  package var rolesIndex: UInt64 = 0

  package init(
    node: NodeID, silence: UInt64, lag: UInt64? = nil, isHealthy: Bool = false, skew: Int64? = nil,
    unhealthyReason: UnhealthyReason? = nil
  ) {
    self.node = node
    self.silence = silence
    self.lag = lag
    self.isHealthy = isHealthy
    self.skew = skew
    self.unhealthyReason = unhealthyReason
  }
}

/// The leader's answer to a forwarded request.
package enum RequestOutcome: Hashable, Sendable {
  /// The request's events are the entries from `first` to `last`.
  case committed(first: UInt64, last: UInt64)
  /// The rules reject the request; nothing was appended.
  case refused(code: String, exitCode: ExitStatus, message: String)
  /// The request may or may not have been committed. Retry it under the same command id.
  case unknown(reason: String)
  /// This node is not the leader and appended nothing; `leader` is nil if unknown.
  case notLeader(leader: UInt64?)
}

extension Frame {
  /// Returns the same bytes for equal values.
  package func encoded() -> [UInt8] {
    var wire = WireFrame()
    switch self {
    case .raft(let message): wire.body = .raft(WireRaftMessage(message))
    case .forward(let id, let request):
      wire.body = .forward(
        .with {
          $0.id = id
          $0.request = WireRequest(request)
        })
    case .answer(let id, let outcome):
      wire.body = .answer(
        .with {
          $0.id = id
          $0.outcome = WireAnswer.OneOf_Outcome(outcome)
        })
    case .observed(let observations, let clock):
      wire.body = .observed(
        .with {
          $0.sightings = observations.map(WireObserved.Sighting.init)
          $0.clock = clock.milliseconds
        })
    case .peerRecord(let record):
      wire.body = .recollection(WireRecollection(record))
    }
    return serialized(wire)
  }

  /// Reads one frame and validates the request in it. Throws `MalformedData`.
  package init(decoding bytes: [UInt8]) throws(MalformedData) {
    let wire = try WireFrame(parsing: bytes)
    guard wire.group == 0 else {
      throw .invalid("Frame.group", why: "names the unknown group \(wire.group)")
    }
    switch try requiredValue(wire.body, "Frame.body") {
    case .raft(let message): self = .raft(try Raft.Message(message))
    case .forward(let forward):
      guard forward.hasRequest else { throw MalformedData.missing("Forward.request") }
      self = .forward(id: forward.id, request: try Request(forward.request))
    case .answer(let answer):
      self = .answer(
        id: answer.id,
        outcome: try RequestOutcome(try requiredValue(answer.outcome, "Answer.outcome")))
    case .observed(let observed):
      self = .observed(
        try observed.sightings.map(PeerObservation.init),
        clock: Timestamp(milliseconds: observed.clock))
    case .recollection(let wire): self = .peerRecord(try PeerRecord(wire))
    }
  }
}

extension PeerObservation {
  fileprivate init(_ wire: WireObserved.Sighting) throws(MalformedData) {
    self.init(
      node: try nodeID(wire.node, "Observed.node"), silence: wire.silence,
      lag: wire.hasLag ? wire.lag : nil, isHealthy: wire.healthy,
      skew: wire.hasSkew ? wire.skew : nil,
      // A reason that only newer versions know becomes nil.
      unhealthyReason: UInt8(exactly: wire.hindrance.rawValue).flatMap(UnhealthyReason.init))
    isSlow = wire.slow
    isTroubled = wire.troubled
    rolesIndex = wire.rolesIndex
  }
}

extension WireObserved.Sighting {
  init(_ value: PeerObservation) {
    self.init()
    node = value.node.rawValue
    silence = value.silence
    if let lag = value.lag { self.lag = lag }
    healthy = value.isHealthy
    slow = value.isSlow
    troubled = value.isTroubled
    rolesIndex = value.rolesIndex
    if let skew = value.skew { self.skew = skew }
    hindrance = value.unhealthyReason.flatMap { .init(rawValue: Int($0.rawValue)) } ?? .unspecified
  }
}

extension WireAnswer.OneOf_Outcome {
  init(_ outcome: RequestOutcome) {
    switch outcome {
    case .committed(let first, let last):
      self = .committed(
        .with {
          $0.first = first
          $0.last = last
        })
    case .refused(let code, let exitCode, let message):
      self = .refused(
        .with {
          $0.code = code
          $0.exitCode = UInt32(exitCode.rawValue)
          $0.message = message
        })
    case .unknown(let reason): self = .unknown(.with { $0.reason = reason })
    case .notLeader(let leader): self = .notLeader(.with { $0.leader = leader ?? 0 })
    }
  }
}

extension RequestOutcome {
  init(_ wire: WireAnswer.OneOf_Outcome) throws(MalformedData) {
    switch wire {
    case .committed(let wire):
      guard wire.first > 0, wire.first <= wire.last else {
        throw .invalid("Answer.Committed", why: "goes from \(wire.first) to \(wire.last)")
      }
      self = .committed(first: wire.first, last: try bounded(wire.last, "Answer.Committed.last"))
    case .refused(let wire):
      guard !wire.code.isEmpty else { throw .missing("Answer.Refused.code") }
      // An exit code is one byte, and 0 would mean success.
      guard (1...255).contains(wire.exitCode) else {
        throw .invalid("Answer.Refused.exit_code", why: "is \(wire.exitCode)")
      }
      self = .refused(
        code: wire.code, exitCode: .init(number: wire.exitCode), message: wire.message)
    case .unknown(let wire): self = .unknown(reason: wire.reason)
    case .notLeader(let wire): self = .notLeader(leader: wire.leader == 0 ? nil : wire.leader)
    }
  }
}
