// Writes metrics as Prometheus reads them: its text format, version 0.0.4.

/// A page of metrics. Each has a type and a help text, and all its values stand together.
package struct MetricsPage: Sendable {
  package enum Kind: String, Sendable {
    /// A value that rises and falls.
    case gauge
    /// A number of events since the start of the process.
    case counter
  }
  package typealias Labels = KeyValuePairs<String, String>

  package static let contentType = "text/plain; version=0.0.4; charset=utf-8"
  package private(set) var text = ""

  package init() {}

  /// Adds a metric with one value.
  package mutating func add(
    _ name: String, _ kind: Kind, _ help: String, _ value: some Numeric & CustomStringConvertible,
    labels: Labels = [:]
  ) {
    add(name, kind, help, [(labels, value)])
  }

  /// Adds a metric with a value for each set of labels.
  package mutating func add<Value: Numeric & CustomStringConvertible>(
    _ name: String, _ kind: Kind, _ help: String, _ values: [(Labels, Value)]
  ) {
    begin(name, kind.rawValue, help)
    for (labels, value) in values { addLine(name, Self.encode(labels), value) }
  }

  /// Adds durations in seconds, with a histogram for each set of labels.
  package mutating func add(
    _ name: String, _ help: String, _ histograms: [(Labels, Histogram)]
  ) {
    begin(name, "histogram", help)
    for (labels, histogram) in histograms {
      let labels = Self.encode(labels)
      let bounds = Histogram.bounds.map { "\(Self.seconds($0))" } + ["+Inf"]
      var count: UInt64 = 0
      for (bound, number) in zip(bounds, histogram.counts) {
        count += number
        addLine(name + "_bucket", labels + (labels.isEmpty ? "" : ",") + "le=\"\(bound)\"", count)
      }
      addLine(name + "_sum", labels, Self.seconds(histogram.sum))
      addLine(name + "_count", labels, count)
    }
  }

  private mutating func begin(_ name: String, _ type: String, _ help: String) {
    text += "# HELP \(name) \(help)\n# TYPE \(name) \(type)\n"
  }

  private mutating func addLine(
    _ name: String, _ labels: String, _ value: some CustomStringConvertible
  ) {
    text += labels.isEmpty ? "\(name) \(value)\n" : "\(name){\(labels)} \(value)\n"
  }

  private static func encode(_ labels: Labels) -> String {
    labels.map { name, value in
      let escaped = value.unicodeScalars.map { character in
        switch character {
        case "\\", "\"": "\\\(character)"
        case "\n": "\\n"
        default: "\(character)"
        }
      }
      return "\(name)=\"\(escaped.joined())\""
    }.joined(separator: ",")
  }

  private static func seconds(_ duration: Duration) -> Double { Double(duration.nanoseconds) / 1e9 }
}
