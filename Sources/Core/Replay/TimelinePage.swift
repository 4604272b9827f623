// A history as one self-contained HTML page: a lane for each node with its roles, a band for fault
// tolerance, the incidents, a slider over the index, and a list of events. Each view names the
// command that prints the same.
//
// The page is the same in a file and from a running agent, which streams later records to it.
// Nothing is loaded from elsewhere: the page's content security policy allows only its own script
// and style, by their hashes.

package import Basics
import Crypto
import FoundationEssentials
import Membership
import Projections

/// The page, ready to be written to a file or sent to a browser.
package struct TimelinePage: Sendable {
  package let html: String
  /// The content security policy, for the HTTP header and the page itself.
  package let policy: String

  private static let markup = String(decoding: PackageResources.timeline_html, as: UTF8.self)
  private static let style = String(decoding: PackageResources.timeline_css, as: UTF8.self)
  private static let script = String(decoding: PackageResources.timeline_js, as: UTF8.self)

  /// The maximum number of events on a page.
  package static let limit: UInt64 = 5000

  /// - Parameters:
  ///   - range: the events to draw; the newest `limit` of all if nil.
  ///   - option: the option with which commands find this history, like `--data-dir x`.
  ///   - live: the path from which the page streams later events; nil for a file.
  ///   - objects: the changes of Kubernetes's objects to draw beside the events.
  package init(
    _ history: EventHistory, _ range: ClosedRange<UInt64>? = nil, option: String = "",
    live: String? = nil, objects: JSONValue = .null
  ) throws {
    let all = range ?? history.first...max(history.first, history.head)
    let low = Self.first(of: all)
    var recorder = TimelineRecorder()
    let later = try history.laterEvidence(for: max(low, 1) - 1...all.upperBound)
    var records: [JSONValue] = []
    try history.walk(from: low, through: all.upperBound) { recorded, before, after in
      records.append(recorder.record(recorded, before: before, after: after, later: later))
      return true
    }
    let about = JSONValue.object([
      ("cluster", .string(history.source.cluster.description)),
      ("source", .string(history.source.name)), ("option", .string(option)),
      ("first", .number(history.first)), ("head", .number(history.head)),
      ("limit", .number(Self.limit)), ("live", .string(live)),
      ("from", .number(all.lowerBound)), ("to", .number(all.upperBound)),
      ("objects", objects),
      ("incidents", try TimelineIncidents.all(of: history, low...all.upperBound)),
    ])
    policy = Self.policy(connects: live != nil)
    let texts = [
      "POLICY": policy, "STYLE": Self.style, "SCRIPT": Self.script,
      "CLUSTER": Self.escaped(history.source.cluster.description),
      "ABOUT": Self.escapedForScript(about), "RECORDS": Self.escapedForScript(.array(records)),
    ]
    // In one pass, so that no text is taken for the name of another.
    html = Self.markup.split(separator: "@").map { texts[String($0)] ?? String($0) }.joined()
  }

  /// Returns the first of the newest `limit` indexes of a range.
  package static func first(of range: ClosedRange<UInt64>) -> UInt64 {
    range.upperBound - range.lowerBound < limit
      ? range.lowerBound : range.upperBound - limit + 1
  }

  private static func policy(connects: Bool) -> String {
    func hash(_ text: String) -> String {
      "'sha256-\(Data(SHA256.hash(data: Array(text.utf8))).base64EncodedString())'"
    }
    return "default-src 'none'; script-src \(hash(Self.script)); "
      + "style-src \(hash(Self.style)); base-uri 'none'; form-action 'none'"
      + (connects ? "; connect-src 'self'" : "")
  }

  /// Escapes data so that it cannot end the script element that holds it.
  static func escapedForScript(_ data: JSONValue) -> String {
    escaping(data.line, ["<": "\\u003c"])
  }

  private static func escaped(_ text: String) -> String {
    escaping(text, ["&": "&amp;", "<": "&lt;", ">": "&gt;"])
  }
}
