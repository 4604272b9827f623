package import Basics
import Membership

/// A call to a receiver. Its headers are constants: all that people can choose is in JSON strings.
package struct ReceiverRequest: Equatable, Sendable {
  /// Alertmanager resolves an alert after these times unless muster repeats it. The first outlasts
  /// a night without any server. The second outlasts its wait for further alerts of a group.
  private static let openLifetime = Duration.seconds(86_400)
  private static let briefLifetime = Duration.seconds(300)

  package let url: ReceiverURL
  package private(set) var headers: [String] = []
  /// Nil for a GET.
  package private(set) var body: JSONValue?

  /// Creates a ping.
  package init(ping url: ReceiverURL) { self.url = url }

  /// Creates the request that delivers a message.
  package init(_ message: OwnerMessage, to url: ReceiverURL) {
    self.url = url
    headers = ["Content-Type: application/json"]
    guard !url.isAlertmanager else {
      body = .array(Self.alerts(message))
      return
    }
    // With these templates, ntfy takes two fields of the JSON. Other receivers ignore them, so
    // muster need not know which of the two a URL leads to.
    let (priority, tag) =
      switch message.news.new.first?.impact.isOutage {
      case true?: ("urgent", "rotating_light")
      case false?: ("high", "warning")
      case nil: ("default", "white_check_mark")
      }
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

  /// Returns the whole state: the alerts that fire, and all others that may have fired.
  private static func alerts(_ message: OwnerMessage) -> [JSONValue] {
    let news = message.news
    func alert(
      _ name: String, _ id: UInt64?, _ severity: String, _ part: OwnerMessage.News,
      for lifetime: Duration
    ) -> JSONValue {
      var labels = ["alertname": name, "cluster": message.cluster, "severity": severity]
      labels["incident"] = id.map(String.init)
      let words = OwnerMessage(
        part, cluster: message.cluster, name: message.name, sender: message.sender,
        at: message.time)
      let texts = ["summary": words.title, "description": words.text]
      return .object([
        ("labels", JSONValue(fields: labels.mapValues { .string($0) })),
        ("annotations", JSONValue(fields: texts.mapValues { .string($0) })),
        ("startsAt", .string(message.time.rfc3339)),
        ("endsAt", .string((message.time + lifetime).rfc3339)),
      ])
    }
    if news.state == .test { return [alert("MusterTest", nil, "info", news, for: briefLifetime)] }
    if let lack = news.open.first(where: { $0.impact == .quorum }) {
      let part = OwnerMessage.News(.noQuorum, new: [lack])
      return [alert("MusterNoQuorum", nil, "critical", part, for: openLifetime)]
    }
    let open = Dictionary(grouping: news.open) { news.incident(of: $0)?.id ?? $0.index }
    let incidents = Set(open.keys).union(news.over.map(\.id)).sorted().flatMap { id in
      var part = OwnerMessage.News(open[id] == nil ? .ended : .open, new: open[id] ?? [])
      part.incidents = news.incidents.filter { $0.id == id }
      part.isAllClear = false
      let severity = part.new.first?.impact.isOutage == true ? "critical" : "warning"
      // An incident that was missed fires briefly: Alertmanager tells nobody of a resolved one.
      let lifetime =
        open[id] != nil ? openLifetime : news.missed.contains(id) ? briefLifetime : .zero
      return ["critical", "warning"].map {
        alert("MusterIncident", id, $0, part, for: $0 == severity ? lifetime : .zero)
      }
    }
    return incidents + [alert("MusterNoQuorum", nil, "critical", news, for: .zero)]
  }
}
