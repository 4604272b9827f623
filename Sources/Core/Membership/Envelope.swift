package import Basics

/// An event with its time, command, actor and reason.
package struct Envelope: Hashable, Sendable {
  /// The leader's time, never before the previous event's.
  package var time: Timestamp
  /// The id of the command that caused the event; (term, index) if no command did.
  package var command: CommandID
  /// FNV-1a of the command's encoded body. A known id with another body is refused.
  package var fingerprint: UInt64
  /// `root@n1` for a user, `n1` for a node, `token 1f0c…` for a joiner.
  package var actor: String
  /// The reason that an operator gave, or an empty string.
  package var reason: String
  package var event: Event
  package init(
    time: Timestamp, command: CommandID, fingerprint: UInt64, actor: String, reason: String = "",
    event: Event
  ) {
    self.time = time
    self.command = command
    self.fingerprint = fingerprint
    self.actor = actor
    self.reason = reason
    self.event = event
  }

  /// What replaces free text in a redacted event.
  package static let redactedText: String = "(redacted)"

  /// Returns the envelope without free text and with other endpoints. Names and times stay.
  package func redacted(_ transform: (Endpoints) -> Endpoints) -> Envelope {
    var redacted = self
    if !reason.isEmpty { redacted.reason = Self.redactedText }
    redacted.event = event.redacted(transform)
    return redacted
  }
}

/// An event at its place in the log.
package struct RecordedEvent: Hashable, Sendable {
  package var index: UInt64
  package var term: UInt64
  package var envelope: Envelope
  package init(index: UInt64, term: UInt64, envelope: Envelope) {
    self.index = index
    self.term = term
    self.envelope = envelope
  }
}
