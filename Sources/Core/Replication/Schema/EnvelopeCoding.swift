// A log entry carries an envelope. The leader encodes it once; every node stores and hashes the
// bytes as received. So a decoder may skip an unknown field, but never an unknown event.

import Basics
package import Membership
package import Raft
import SwiftProtobuf

extension Envelope {
  /// Returns the bytes for the log: the same for equal values, on every machine.
  package func encoded() -> [UInt8] {
    var wire = WireEnvelope()
    wire.time = time.milliseconds
    wire.commandHigh = command.high
    wire.commandLow = command.low
    wire.fingerprint = fingerprint
    wire.actor = actor
    wire.reason = reason
    wire.event = WireEnvelope.OneOf_Event(event)
    return serialized(wire)
  }

  /// Reads an entry's payload and skips unknown fields.
  ///
  /// Throws `MalformedData.unknownEvent` if a newer version wrote the event, and any other
  /// `MalformedData` if the bytes are damaged.
  package init(decoding bytes: [UInt8]) throws(MalformedData) {
    if let plain = Envelope(canonical: bytes) {
      self = plain
    } else {
      try self.init(general: bytes)
    }
  }

  /// Reads any envelope with the generated code.
  package init(general bytes: [UInt8]) throws(MalformedData) {
    let wire = try WireEnvelope(parsing: bytes)
    guard let event = wire.event else {
      if let number = firstEventNumber(inUnknown: array(wire.unknownFields.data)) {
        throw .unknownEvent(number)
      }
      throw .missing("Envelope.event")
    }
    self.init(
      time: Timestamp(milliseconds: wire.time),
      command: CommandID(high: wire.commandHigh, low: wire.commandLow),
      fingerprint: wire.fingerprint, actor: wire.actor, reason: wire.reason,
      event: try Event(event))
  }
}

extension RecordedEvent {
  /// Reads a log entry. Throws like `Envelope.init(decoding:)`.
  package init(decoding entry: Entry) throws(MalformedData) {
    self.init(
      index: entry.index, term: entry.term, envelope: try Envelope(decoding: entry.payload))
  }
}

extension Envelope {
  /// Returns the kind of event in an entry's payload without reading the event, for fast searches.
  /// Nil if the bytes are not an envelope or the kind is not in the catalogue.
  package static func type(encoded bytes: [UInt8]) -> EventType? {
    firstEventNumber(inUnknown: bytes).flatMap { EventType(rawValue: $0) }
  }
}

/// The difference between an event's field number in `Envelope.event` and its number in the
/// catalogue.
private let eventFieldOffset = 16

/// Returns the number of the first event among fields that the generated code did not know.
private func firstEventNumber(inUnknown fields: [UInt8]) -> Int? {
  var input = PackedReader(fields, fields.indices, "Envelope")
  while let tag = try? input.number() {
    let number = Int(tag >> 3)
    if number > eventFieldOffset { return number - eventFieldOffset }
    do {
      switch tag & 7 {
      case 0: _ = try input.number()
      case 1: _ = try input.raw(8)
      case 2: _ = try input.raw(try input.count())
      case 5: _ = try input.raw(4)
      default: return nil
      }
    } catch {
      return nil
    }
  }
  return nil
}
