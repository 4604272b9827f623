package import Basics
import Membership
import Projections

/// The failure of a message that has reached some of its receivers.
package struct PartialDelivery: Error, CustomStringConvertible {
  package let description: String

  package init(_ description: String) { self.description = description }
}

/// A message to the cluster's owner, who reads it on a phone.
package struct OwnerMessage: Equatable, Sendable {
  /// The frozen names of the kinds of message.
  package enum State: String, Sendable {
    case test, open, ended
    case noQuorum = "no-quorum"
  }

  /// What a message says.
  package struct News: Equatable, Sendable {
    package var state: State
    /// The concerns that the owner has not heard of, and all that are open; the worst first.
    package var new: [Concern]
    package var open: [Concern]
    /// The incidents that are open, or have ended since the last message.
    package var incidents: [IncidentNews] = []
    /// The ids of those that have ended before a message could tell of them.
    package var missed: [UInt64] = []
    /// For the state `ended`: whether nothing is left.
    package var isAllClear = true
    /// The nodes that lack the processor time for their components.
    package var starved: [String] = []

    package init(_ state: State, new: [Concern] = [], open: [Concern] = []) {
      self.state = state
      self.new = new
      self.open = open
    }

    /// Whether a server must not send it while its copy of the log may be behind. An alarm may come
    /// twice, but an old all-clear would take back a newer alarm.
    package var needsCurrentLog: Bool { state == .ended }

    /// The incidents that have ended.
    var over: [IncidentNews] { incidents.filter { $0.endIndex != nil } }

    func incident(of concern: Concern) -> IncidentNews? {
      incidents.first { $0.troubles[concern.index] != nil }
    }
  }

  /// In bytes. With these, a text stays below the 4 KiB of ntfy and Telegram.
  private static let causeLimit = 100
  private static let lineLimit = 620
  private static let chatLimit = 4096
  /// How many new concerns get their whole causes and fixes, and the bytes that they have for it. A
  /// dead machine has up to four: itself, its volumes, a fence, and the pods that stay.
  private static let detailLimit = (count: 4, bytes: 4 * lineLimit)

  package let news: News
  /// The cluster's id and name, and the name of the node that sends.
  package let cluster: String
  package let name: String
  package let sender: String
  package let time: Timestamp

  package init(_ news: News, cluster: String, name: String?, sender: String, at time: Timestamp) {
    self.news = news
    self.cluster = cluster
    self.name = name ?? "muster"
    self.sender = sender
    self.time = time
  }

  /// The incident that it is about.
  private var incident: IncidentNews? {
    guard news.state == .ended else { return news.new.first.flatMap(news.incident) }
    return news.over.first { news.missed.contains($0.id) != news.isAllClear } ?? news.over.first
  }

  /// The id of that incident.
  package var id: UInt64? { incident?.id ?? (news.state == .open ? news.new.first?.index : nil) }

  /// One printable line with the cluster's name, the impact and the cause.
  package var title: String {
    if let concern = news.new.first {
      // An outage of the whole cluster says nothing of the servers that are behind it.
      let servers = news.open.filter {
        $0.trouble.key.condition == Trouble.server && $0.trouble.key != concern.trouble.key
      }
      let concerns =
        [concern] + ([.api, .writes].contains(concern.impact) ? servers.prefix(2) : [])
      let causes = concerns.map { Self.brief($0.trouble.cause) } + starvation
      return "\(name): \(concern.impact.words): \(causes.joined(separator: "; "))"
    }
    let past = incident.map { " (it was: \($0.impact), \(Self.brief($0.cause)))" } ?? ""
    return switch news.state {
    case .test: "\(name): a test message"
    case .ended: "\(name): \(news.isAllClear ? "all trouble" : "one incident") is over\(past)"
    case .open, .noQuorum: "\(name): the trouble goes on"
    }
  }

  /// A few printable lines.
  package var text: String {
    var room = Self.detailLimit.bytes
    let detailed = news.new.prefix(Self.detailLimit.count).prefix { concern in
      room -= lines(about: concern).joined().utf8.count
      return room >= 0
    }
    let details = detailed.flatMap(lines(about:))
    let others = news.open.filter { !detailed.contains($0) }.map { Self.brief($0.trouble.cause) }
    let over = news.over.map { incident in
      let doubt = incident.isBeginningExact ? "" : "up to "
      return "\(Self.brief(incident.cause)) (\(doubt)\(Age(incident.duration)))"
    }
    let rest = [
      news.state == .test ? "Messages about trouble will arrive here." : nil,
      others.isEmpty ? nil : "Still open: \(others.joined(separator: "; ")).",
      over.isEmpty ? nil : "Over: \(over.joined(separator: "; ")).",
      id.map { "For details: muster incidents \($0)" }, "Sent by \(sender).",
    ]
    return (details + rest.compactMap(\.self).map { Self.line($0, upTo: Self.lineLimit) })
      .joined(separator: "\n")
  }

  private func lines(about concern: Concern) -> [String] {
    let trouble = concern.trouble
    let cause = "For \(Age(max(.zero, time - trouble.since))): \(trouble.cause)."
    let lines = trouble.fix.isEmpty ? [cause] : [cause, "To fix it: \(trouble.fix)"]
    return lines.map { Self.line($0, upTo: Self.lineLimit) }
  }

  /// The message for programs. Slack and Telegram show `text`, and Discord shows `content`.
  package var document: JSONValue {
    // Slack would take `<!channel>` in a quoted log line for a mention.
    let chat = "\(title)\n\(text)".replacing("<!", with: "< !")
    return .object([
      ("schemaVersion", .number(1)), ("state", .string(news.state.rawValue)),
      ("id", id.map { .number($0) } ?? .null), ("cluster", .string(cluster)),
      ("name", .string(name)), ("sender", .string(sender)), ("title", .string(title)),
      ("message", .string(text)), ("incident", incident?.row ?? .null),
      ("ended", .array(news.over.map { .number($0.id) })),
      ("text", .string(String(chat.unicodeScalars.prefix(Self.chatLimit)))),
      ("content", .string(String(chat.unicodeScalars.prefix(2000)))),
      ("allowed_mentions", .object([("parse", .array([]))])),
    ])
  }

  private var starvation: [String] {
    news.starved.isEmpty ? [] : ["the processors of \(shortList(news.starved)) are starved"]
  }

  /// Returns the first clause of a cause. Log lines and errors of programs come after it.
  static func brief(_ cause: String) -> String {
    let end = [": ", ". "].compactMap { cause.firstRange(of: $0)?.lowerBound }.min()
    return line(String(cause[..<(end ?? cause.endIndex)]), upTo: causeLimit)
  }

  private static func line(_ text: String, upTo limit: Int) -> String {
    let whole = escapedForDisplay(escaping(text, ["\n": " "]))
    guard whole.utf8.count > limit else { return whole }
    var size = 0
    let start = whole.unicodeScalars.prefix {
      size += UTF8.width($0)
      return size <= limit - 3
    }
    return String(start) + "..."
  }
}
