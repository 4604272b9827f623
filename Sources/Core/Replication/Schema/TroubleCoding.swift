// Encodes elections, the events about trouble, and their state.

import Basics
import Membership
import SwiftProtobuf

extension WireLeaderElected {
  init(_ event: LeaderElected) {
    self.init()
    node = event.node.rawValue
    cause = event.cause?.rawValue ?? ""
    lastContact = event.lastContact?.milliseconds ?? 0
  }
}

extension LeaderElected {
  /// A cause that only a newer version knows is read as none.
  init(_ wire: WireLeaderElected) throws(MalformedData) {
    self.init(
      node: try nodeID(wire.node, "LeaderElected.node"), cause: Cause(rawValue: wire.cause),
      lastContact: wire.lastContact == 0 ? nil : Timestamp(milliseconds: wire.lastContact))
  }
}

extension WireTrouble {
  init(_ trouble: Trouble) {
    self.init()
    condition = trouble.key.condition
    subject = trouble.key.subject
    node = trouble.node?.rawValue ?? 0
    cause = trouble.cause
    fix = trouble.fix
    since = trouble.since.milliseconds
    fitness = trouble.fitness?.rawValue ?? ""
    planned = trouble.isPlanned
    summary = trouble.isSummary
  }
}

extension Trouble {
  /// A fitness that only a newer version knows is read as the worst.
  init(_ wire: WireTrouble) throws(MalformedData) {
    guard !wire.condition.isEmpty else { throw .missing("Trouble.condition") }
    self.init(
      Key(wire.condition, of: wire.subject), node: wire.node == 0 ? nil : NodeID(wire.node),
      cause: wire.cause, fix: wire.fix, since: Timestamp(milliseconds: wire.since),
      fitness: wire.fitness.isEmpty ? nil : Fitness(rawValue: wire.fitness) ?? .silent)
    isPlanned = wire.planned
    isSummary = wire.summary
  }

  func checkLimits() throws(MalformedData) {
    let texts = [key.condition, key.subject, cause, fix]
    try checkText(texts.joined(separator: " "), upTo: 8 << 10, "Trouble")
  }
}

extension WireTroubleEnded {
  init(_ ended: Trouble, at end: Timestamp) {
    self.init()
    trouble = WireTrouble(ended)
    at = end.milliseconds
  }
}

extension TroubleEvent {
  init(_ wire: WireTroubleEnded) throws(MalformedData) {
    self = .ended(try Trouble(wire.trouble), at: Timestamp(milliseconds: wire.at))
  }
}

// MARK: In a checkpoint

extension PackedWriter {
  mutating func put(_ troubles: TroubleState) {
    put(troubles.open) { out, open in
      let bytes = serialized(WireTrouble(open.trouble))
      out.put(open.index)
      out.put(bytes.count)
      out.put(raw: bytes[...])
    }
    put(troubles.recent) { out, occurrence in
      out.put(occurrence.key.condition)
      out.put(occurrence.key.subject)
      out.put(occurrence.time)
      out.put(occurrence.isNewFailure)
    }
  }
}

extension PackedReader {
  mutating func troubles() throws(MalformedData) -> TroubleState {
    var open: [OpenTrouble] = []
    for _ in 0..<(try count()) {
      let index = try number()
      let size = try count()
      let wire = try WireTrouble(parsing: Array(try raw(size)))
      open.append(OpenTrouble(try Trouble(wire), at: index))
    }
    var recent: [TroubleState.Occurrence] = []
    for _ in 0..<(try count()) {
      let key = Trouble.Key(try text(), of: try text())
      recent.append(.init(key, at: try time(), isNewFailure: try flag()))
    }
    return TroubleState(open: open, recent: recent)
  }
}
