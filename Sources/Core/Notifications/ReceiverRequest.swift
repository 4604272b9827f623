package import Basics
package import PlainText

/// A call to a receiver. Its headers are constants: all that people can choose is in JSON strings.
package struct ReceiverRequest: Equatable, Sendable {
  /// Alertmanager resolves an alert after these times unless muster repeats it. The first outlasts
  /// a change of leader. The second outlasts its usual wait for further alerts of a group.
  private static let openLifetime = Duration.seconds(3600)
  private static let briefLifetime = Duration.seconds(300)

  package let url: ReceiverURL
  package private(set) var headers: [String] = []
  /// Nil for a GET.
  package private(set) var body: JSONValue?

  /// Creates a ping.
  package init(ping url: ReceiverURL) { self.url = url }

  /// Creates the request that delivers a message.
  package init(_ message: OwnerMessage, to url: ReceiverURL, at now: Timestamp) {
    self.url = url
    headers = ["Content-Type: application/json"]
    guard !url.isAlertmanager else {
      body = .array([Self.alert(message, at: now)])
      return
    }
    // With these templates, ntfy takes two fields of the JSON. Other receivers ignore them, so
    // muster need not know which of the two a URL leads to.
    let (priority, tag) = message.isAlarm ? ("high", "warning") : ("default", "white_check_mark")
    headers += [
      "X-Template: yes", "X-Title: {{.title}}", "X-Message: {{.message}}",
      "X-Priority: \(priority)", "X-Tags: \(tag)",
    ]
    body = message.document
  }

  /// The request as a configuration file of curl. Other users could read it in curl's arguments.
  package var curlConfiguration: String {
    let options =
      [("url", url.secret)] + headers.map { ("header", $0) }
      + (body.map { [("data-raw", String($0.line.dropLast()))] } ?? [])
    return options.map { name, value in
      "\(name) = \"\(escaping(value, ["\\": "\\\\", "\"": "\\\""]))\"\n"
    }.joined()
  }

  private static func alert(_ message: OwnerMessage, at now: Timestamp) -> JSONValue {
    // The labels identify an alert, so they have nothing that changes during an incident.
    var labels = ["cluster": message.cluster, "severity": "critical"]
    var start = now
    var end = now + briefLifetime
    switch message.news {
    case .test:
      labels["alertname"] = "MusterTest"
      labels["severity"] = "info"
    case .noQuorum: labels["alertname"] = "MusterNoQuorum"
    case .began(let incident), .ended(let incident), .passed(let incident):
      labels["alertname"] = "MusterIncident"
      labels["incident"] = String(incident.id)
      // A lower bound of the beginning would read as a fact.
      start = min(incident.isBeginningExact ? incident.began : incident.end?.time ?? now, now)
    }
    // An incident that has passed fires briefly: Alertmanager tells nobody of a resolved one.
    if case .began = message.news { end = now + openLifetime }
    if case .ended(let incident) = message.news { end = max(start, incident.end?.time ?? now) }
    return .object([
      ("labels", JSONValue(fields: labels.mapValues { .string($0) })),
      (
        "annotations",
        .object([("summary", .string(message.title)), ("description", .string(message.text))])
      ),
      ("startsAt", .string(start.rfc3339)), ("endsAt", .string(end.rfc3339)),
    ])
  }
}
