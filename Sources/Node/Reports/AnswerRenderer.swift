// The output formats of a cluster's state.

import Basics
import Membership
import Platform
package import Projections

struct NodeListJSON: Encodable {
  var schemaVersion = 1
  var nodes: [StatusAnswer.Node]
}

struct TokenListJSON: Encodable {
  struct Row: Encodable {
    var id: String
    var roles: [String]
    var usesLeft: Int?
    var expires: String?
    var state: String
    var admitted: [String]
    var issuer: String
  }
  var schemaVersion = 1
  var tokens: [Row]

  init(_ list: TokenList) {
    tokens = list.rows.map {
      Row(
        id: $0.id.description, roles: $0.roles.map(\.name), usesLeft: $0.usesLeft,
        expires: $0.expires?.rfc3339, state: $0.state.name, admitted: $0.admitted,
        issuer: $0.issuer)
    }
  }
}

/// Renders answers in the requested format.
package enum AnswerRenderer {
  package static func status(_ report: StatusReport, format: String, on screen: Screen = .pipe)
    throws -> String
  {
    switch format {
    case "pretty": report.outageLine(on: screen) + report.text(on: screen)
    case "wide": report.outageLine(on: screen) + report.text(on: screen, isWide: true)
    case "short": report.outageLine(on: screen) + report.short
    case "yaml": try StatusAnswer(report).yaml()
    case "json": try StatusAnswer(report).rendered(yaml: false)
    default: throw unknown(format, "pretty, wide, short, yaml or json")
    }
  }

  package static func nodes(_ nodes: NodeTable, format: String, on screen: Screen = .pipe)
    throws -> String
  {
    let list = NodeListJSON(nodes: nodes.rows.map(StatusAnswer.Node.init))
    return switch format {
    case "table", "pretty": nodes.text(wide: false, on: screen)
    case "wide": nodes.text(wide: true, on: screen)
    case "json", "yaml": try list.rendered(yaml: format == "yaml")
    default: throw unknown(format, "pretty, wide, json or yaml")
    }
  }

  package static func tokens(_ list: TokenList, format: String) throws -> String {
    switch format {
    case "table", "pretty", "wide": list.table().render()
    case "json", "yaml": try TokenListJSON(list).rendered(yaml: format == "yaml")
    default: throw unknown(format, "pretty, json or yaml")
    }
  }

  /// Returns an answer as JSON or YAML, or its text for people.
  package static func text(_ answer: some Encodable, pretty: String, format: String) throws
    -> String
  {
    switch format {
    case "pretty": pretty
    case "json", "yaml": try answer.rendered(yaml: format == "yaml")
    default: throw unknown(format, "pretty, json or yaml")
    }
  }

  package static func policy(_ settings: PolicySettings, format: String) throws -> String {
    let suspectAfter = Age(.milliseconds(settings.suspectAfterMilliseconds ?? 0)).precise
    let recoverAfter = Age(.milliseconds(settings.recoverAfterMilliseconds ?? 0)).precise
    let spread = settings.spread == false ? "off" : "on"
    let limit = SizeText.of(mebibytes: settings.datastoreLimitMebibytes ?? 0)
    let table = TextTable(
      header: ["SETTING", "VALUE", "WHAT"],
      rows: [
        ["voters", "\(settings.voters ?? 0)", "how many nodes vote, if there are enough"],
        ["standbys", "\(settings.standbys ?? 0)", "how many more nodes hold a copy"],
        ["suspect-after", suspectAfter, "a voter without contact for this long is replaced"],
        ["recover-after", recoverAfter, "after this much contact it is trusted again"],
        ["spread", spread, "whether failure domains without a voter get one"],
        ["datastore-limit", limit, "above this size the Kubernetes datastore takes no writes"],
      ])
    return try text(settings, pretty: table.render(), format: format)
  }

  private static func unknown(_ format: String, _ known: String) -> Failure {
    Failure("unknown format \"\(format)\": it is one of \(known)", .usage)
  }
}
