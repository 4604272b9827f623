package import Basics
package import PlainText
import Projections

/// A message to the cluster's owner.
package struct OwnerMessage: Equatable, Sendable {
  /// What a message says.
  package enum News: Equatable, Sendable {
    case test
    case began(IncidentNews)
    case ended(IncidentNews)
    /// An incident has ended before its beginning could be delivered.
    case passed(IncidentNews)
    /// The sender has no quorum, so the log cannot record an incident.
    case noQuorum(since: Timestamp, silent: [String])
  }

  /// In bytes. With these, a text stays below ntfy's limit of 4 KiB.
  private static let titleLimit = 250
  private static let lineLimit = 700

  package let news: News
  /// The cluster's id, and the name of the node that sends.
  package let cluster: String
  package let sender: String

  package init(_ news: News, cluster: String, sender: String) {
    self.news = news
    self.cluster = cluster
    self.sender = sender
  }

  /// The incident that it is about.
  package var incident: IncidentNews? {
    switch news {
    case .began(let incident), .ended(let incident), .passed(let incident): incident
    case .test, .noQuorum: nil
    }
  }

  /// The frozen name of the news.
  package var state: String {
    switch news {
    case .test: "test"
    case .began: "open"
    case .ended, .passed: "ended"
    case .noQuorum: "no-quorum"
    }
  }

  /// Whether the owner has to act.
  var isAlarm: Bool {
    switch news {
    case .began, .noQuorum: true
    case .test, .ended, .passed: false
    }
  }

  /// One printable line.
  package var title: String {
    let title =
      switch news {
      case .test: "A test from muster"
      case .began(let incident): "Incident \(incident.id): \(incident.cause)"
      case .ended(let incident), .passed(let incident):
        "Incident \(incident.id) is over: \(incident.cause)"
      case .noQuorum: "No quorum on \(sender)"
      }
    return Self.line(title, upTo: Self.titleLimit)
  }

  /// A few printable lines.
  package var text: String {
    (lines + ["Sent by \(sender) of cluster \(cluster)."]).filter { !$0.isEmpty }
      .map { Self.line($0, upTo: Self.lineLimit) }.joined(separator: "\n")
  }

  /// The message for programs.
  package var document: JSONValue {
    .object([
      ("schemaVersion", .number(1)), ("state", .string(state)),
      ("id", incident.map { .number($0.id) } ?? .null), ("cluster", .string(cluster)),
      ("sender", .string(sender)), ("title", .string(title)), ("message", .string(text)),
      ("incident", incident?.row ?? .null),
    ])
  }

  private var lines: [String] {
    switch news {
    case .test: return ["Messages about incidents will arrive here."]
    case .began(let incident):
      return [
        "Since \(incident.beginning): \(incident.cause).", "Impact: \(incident.impact).",
        incident.fix.isEmpty ? "" : "To fix it: \(incident.fix)",
        "For details: muster incidents \(incident.id)",
      ]
    case .ended(let incident), .passed(let incident):
      let end = incident.end?.time ?? incident.began
      let span =
        incident.isBeginningExact
        ? ", for \(Age(end - incident.began))" : " until \(end.rfc3339)"
      return [
        "From \(incident.beginning)\(span): \(incident.cause).",
        "Impact: \(incident.impact).", incident.end.map { "Ended by: \($0.reason)." } ?? "",
        "For details: muster incidents \(incident.id)",
      ]
    case .noQuorum(let since, let silent):
      return [
        "Since \(since.rfc3339), \(sender) has had no quorum. Unless other servers have one, the "
          + "cluster takes no writes.",
        silent.isEmpty ? "" : "It gets no answer from \(joinedList(silent, "and")).",
        "For the cause and the way back, on \(sender): muster status",
      ]
    }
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

extension IncidentNews {
  fileprivate var beginning: String {
    (isBeginningExact ? "" : "an unknown time after ") + began.rfc3339
  }
}
