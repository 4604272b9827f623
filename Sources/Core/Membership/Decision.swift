/// The leader's decision on a request that it does not refuse.
package enum Decision: Hashable, Sendable {
  /// Append this event. The request is done once the event is applied or, if `finishes` is false,
  /// once the departure that it starts is complete.
  case append(Envelope, finishes: Bool)
  /// Append nothing: the command was executed before, or the state is already as requested.
  case already(PriorResult)
}

/// The events that a request would repeat. The caller is answered once `latest` is committed and
/// the command has finished.
package struct PriorResult: Hashable, Sendable {
  package var first: UInt64
  package var latest: UInt64
  /// False while the command's departure is in progress.
  package var finished: Bool
  package init(first: UInt64, latest: UInt64, finished: Bool) {
    self.first = first
    self.latest = latest
    self.finished = finished
  }
}
