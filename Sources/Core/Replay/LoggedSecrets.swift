// The log is not meant for secrets, but two kinds get into it: values that people give to the flags
// of other programs, and the digests of invitations. Such a digest is the key with which a server
// proves itself to a machine that joins with `--token-file`, for as long as the invitation is open.

import Basics
import Membership
import Raft

/// What a history has that no export or bundle may have.
struct LoggedSecrets: Sendable {
  /// Shorter values are not looked for in other texts, since they would match plain words.
  private static let shortestQuote = 6

  private(set) var values: Set<String> = []
  private(set) var invitations: Set<TokenID> = []

  var isEmpty: Bool { values.isEmpty && invitations.isEmpty }

  /// Reads the events up to `last`, since later ones may be damaged. One that cannot be decoded is
  /// of a later release, and is passed over.
  init(in history: EventHistory, through last: UInt64, at now: Timestamp) throws {
    let sieve = EventSieve(types: [.settingsRecorded, .rolloutBegun, .tokenIssued])
    try history.source.forEach(from: history.first, through: last) { entry in
      guard sieve.mayPass(entry), let event = try? EventHistory.event(entry).envelope.event
      else { return true }
      values.formUnion(event.settings.filter(\.mayBeSecret).compactMap(\.value))
      if case .tokenIssued(let token) = event, token.expires.map({ $0 > now }) ?? true {
        invitations.insert(token.id)
      }
      return true
    }
    // If the state cannot be had, each invitation that has not expired counts as open.
    guard !invitations.isEmpty, let state = try? history.state(at: history.head) else { return }
    invitations.subtract(state.tokens.filter { $0.state(at: now) != .active }.map(\.id))
  }

  /// Returns a text without the values, and without the passwords in those that are URLs.
  func hidden(in text: String) -> String {
    let passwords = values.compactMap { value in
      value.lastIndex(of: "@").flatMap { value[..<$0].split(separator: ":").last }.map(String.init)
    }
    return (values + passwords).filter { $0.count >= Self.shortestQuote }
      .sorted { ($0.count, $0) > ($1.count, $1) }.reduce(text) { $0.replacing($1, with: "***") }
  }

  /// Returns an envelope without the values. A program's error may quote one.
  func hidden(in original: Envelope) -> Envelope {
    func hidden(_ settings: [Setting]) -> [Setting] {
      settings.map { $0.mayBeSecret ? Setting($0.key, Envelope.redactedText) : $0 }
    }
    func hidden(_ original: Trouble) -> Trouble {
      var trouble = original
      trouble.cause = self.hidden(in: trouble.cause)
      trouble.fix = self.hidden(in: trouble.fix)
      return trouble
    }
    var envelope = original
    envelope.reason = self.hidden(in: envelope.reason)
    switch envelope.event {
    case .setup(.settingsRecorded(let settings)):
      envelope.event = .setup(.settingsRecorded(hidden(settings)))
    case .setup(.rolloutBegun(var plan)):
      plan.changes = hidden(plan.changes)
      envelope.event = .setup(.rolloutBegun(plan))
    case .setup(.rolloutAdvanced(var position)):
      position.problem = self.hidden(in: position.problem)
      envelope.event = .setup(.rolloutAdvanced(position))
    case .trouble(.began(let trouble)): envelope.event = .trouble(.began(hidden(trouble)))
    case .trouble(.ended(let trouble, let end)):
      envelope.event = .trouble(.ended(hidden(trouble), at: end))
    default: break
    }
    return envelope
  }
}

extension Event {
  /// The settings to which it gives values.
  var settings: [Setting] {
    switch self {
    case .setup(.settingsRecorded(let settings)): settings
    case .setup(.rolloutBegun(let plan)): plan.changes
    default: []
    }
  }
}
