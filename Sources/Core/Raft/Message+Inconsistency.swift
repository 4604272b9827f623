// The validation of incoming messages. A message is rejected if its numbers fit no possible log.

extension Message {
  /// The reason why no correct member can have sent a message.
  public enum Inconsistency: String, Sendable, CaseIterable {
    case termOutOfRange = "term-out-of-range"
    case termMissing = "term-missing"
    case indexOutOfRange = "index-out-of-range"
    /// A log term is higher than the sender's own term.
    case termFromFuture = "term-from-future"
    /// The indexes of the entries are not consecutive, or their terms decrease.
    case entriesOutOfOrder = "entries-out-of-order"
    /// The kind of an entry does not match its change.
    case changeMisplaced = "change-misplaced"
    /// The configuration is illegal or has no voters.
    case configurationIllegal = "configuration-illegal"
  }

  /// The limit of terms and indexes. Adding to one below it never overflows.
  static let termAndIndexLimit: UInt64 = 1 << 62

  /// The reason why no correct member can have sent this message; nil if one can.
  public var inconsistency: Inconsistency? {
    if term >= Self.termAndIndexLimit { return .termOutOfRange }
    switch body {
    case .append(let append): return inconsistency(of: append)
    case .appendResponse(let response):
      return response.index < Self.termAndIndexLimit && response.hint < Self.termAndIndexLimit
        ? nil : .indexOutOfRange
    case .vote(let vote):
      if term == 0 { return .termMissing }
      if vote.lastIndex >= Self.termAndIndexLimit { return .indexOutOfRange }
      return vote.lastTerm <= term ? nil : .termFromFuture
    case .voteResponse(let response):
      return response.commit < Self.termAndIndexLimit ? nil : .indexOutOfRange
    case .heartbeat(let heartbeat):
      if term == 0 { return .termMissing }
      return heartbeat.commit < Self.termAndIndexLimit ? nil : .indexOutOfRange
    case .snapshot(let snapshot): return inconsistency(of: snapshot)
    case .timeoutNow:
      return term > 0 ? nil : .termMissing
    case .readIndexResponse(let index, _):
      return index < Self.termAndIndexLimit ? nil : .indexOutOfRange
    case .heartbeatResponse, .transferLeader, .propose, .readIndex:
      return nil
    }
  }

  private func inconsistency(of append: Append) -> Inconsistency? {
    if term == 0 { return .termMissing }
    if append.previousIndex >= Self.termAndIndexLimit || append.commit >= Self.termAndIndexLimit {
      return .indexOutOfRange
    }
    if append.previousTerm > term { return .termFromFuture }
    var index = append.previousIndex
    var last = append.previousTerm
    for entry in append.entries {
      index += 1
      if entry.index != index || entry.term < last { return .entriesOutOfOrder }
      if entry.term > term { return .termFromFuture }
      if (entry.change != nil) != (entry.kind == .change) { return .changeMisplaced }
      last = entry.term
    }
    return nil
  }

  private func inconsistency(of snapshot: Snapshot) -> Inconsistency? {
    if term == 0 || snapshot.term == 0 { return .termMissing }
    if snapshot.index == 0 || snapshot.index >= Self.termAndIndexLimit { return .indexOutOfRange }
    if snapshot.term > term { return .termFromFuture }
    let configuration = snapshot.configuration
    return configuration.inconsistency == nil && !configuration.voters.isEmpty
      ? nil : .configurationIllegal
  }
}
