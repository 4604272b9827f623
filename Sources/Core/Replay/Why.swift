// Explains something by the events that led to it, each cited by its index. It concludes nothing
// that the log does not say.

package import Basics
import Membership
package import Projections

/// The answer to `muster why`.
package struct Why: Sendable {
  package struct CitedEvent: Sendable {
    package var line: EventLine
    /// How this event relates to the question.
    package var words: String
  }
  /// An event to cite, if there is one, and how it relates to the question.
  typealias Citation = (index: UInt64?, words: String)
  /// The situation, in sentences.
  package var verdict: [String]
  /// The events that led to it, in order.
  package var chain: [CitedEvent]

  /// The topics besides nodes and invitations.
  static let topics = ["ha", "leader", "endpoints", "policy"]

  /// Whether a question is about high availability.
  package static func isAboutAvailability(_ question: String) -> Bool {
    ["ha", "high-availability"].contains(question.lowercased())
  }

  /// - Parameters:
  ///   - question: one of `topics`, the name or id of a present or departed node, or the id of an
  ///     invitation.
  ///   - past: what held at the moment in question; nil for the time of the index.
  ///   - now: the time at which an invitation may have expired; the time of the index if nil.
  ///   - option: the option with which a command reads this history, with a leading space.
  package init(
    _ history: EventHistory, _ question: String, at index: UInt64, past: PastAvailability? = nil,
    now: Timestamp? = nil,
    option: String = ""
  ) throws {
    let state = try history.state(at: index)
    guard state.isFormed else {
      throw HistoryQueryError("there is no cluster at index \(index) yet")
    }
    let past = try past ?? history.past(of: state)
    switch question.lowercased() {
    case _ where Why.isAboutAvailability(question):
      self = try Why.availability(history, state, past, option)
    case "leader":
      self = try Why.leader(history, state)
      if let gap = past.gap { verdict.insert(gap.words, at: 0) }
    case "endpoints", "provider": self = try Why.endpoints(history, state)
    case "policy": self = try Why.policy(history, state)
    default:
      if !state.knows(question), let token = TokenID(question).flatMap({ state.token($0) }) {
        self = try Why.invitation(
          history, token, now: now ?? state.lastTime, recorded: state.lastTime)
      } else {
        self = try Why.node(history, state, past, question)
      }
    }
  }

  /// Cites the given events and those that led to them, in order, each once.
  init(_ history: EventHistory, verdict: [String], citing citations: [Citation], depth: Int = 4)
    throws
  {
    var steps: [UInt64: CitedEvent] = [:]
    var reasons: [UInt64: [String]] = [:]
    for citation in citations {
      guard let index = citation.index, index >= history.first else { continue }
      if reasons[index]?.contains(citation.words) != true {
        reasons[index, default: []].append(citation.words)
      }
    }
    var pending = reasons.sorted { $0.key < $1.key }.map { index, words in
      (index: index, words: words.joined(separator: "; "), depth: 0)
    }
    while let next = pending.popLast() {
      if steps[next.index] != nil { continue }
      let hash = try history.source.hash(at: next.index)
      try history.walk(from: next.index, through: next.index) { recorded, before, after in
        steps[next.index] = CitedEvent(
          line: EventLine(recorded, hash: hash, before: before, after: after), words: next.words)
        guard next.depth < depth else { return false }
        for cause in try history.causes(of: recorded, before: before)
        where steps[cause.index] == nil && reasons[cause.index] == nil {
          pending.append((cause.index, cause.words, next.depth + 1))
        }
        return false
      }
    }
    self.verdict = verdict
    chain = steps.sorted { $0.key < $1.key }.map(\.value)
  }

  // MARK: Words

  package var text: String {
    verdict.map { $0 + "\n" }.joined() + "because\n"
      + chain.map { step in
        let envelope = step.line.recorded.envelope
        let effect = step.line.effect ?? envelope.event.type.name
        return EventText.printable(
          "  \(step.line.recorded.index)  \(envelope.time.rfc3339)  \(step.line.actor)  "
            + "\(envelope.event.type.name): \(effect) (\(step.words))"
            + (envelope.reason.isEmpty ? "" : " (reason: \(envelope.reason))")) + "\n"
      }.joined()
  }

  package var document: JSONValue {
    let chain = JSONValue.objects(chain) {
      [("event", $0.line.document), ("words", .string($0.words))]
    }
    return .answer([("verdict", .strings(verdict)), ("chain", chain)])
  }
}
