// What `muster health` prints, as text and as JSON.

extension Health {
  /// The lines that `muster health` prints.
  package var text: String { assertions.map { $0.line + "\n" }.joined() + verdict + "\n" }

  /// The last line.
  package var verdict: String {
    let failing = assertions.count { !$0.holds }
    return failing == 0
      ? "healthy: all \(assertions.count) hold"
      : "NOT HEALTHY: \(failing) of \(assertions.count) fail"
  }

  /// Encodes the assertions after two keys for scripts, which decoding ignores.
  package func encode(to encoder: any Encoder) throws {
    enum Key: CodingKey { case schemaVersion, healthy, assertions }
    var container = encoder.container(keyedBy: Key.self)
    try container.encode(1, forKey: .schemaVersion)
    try container.encode(isGood, forKey: .healthy)
    try container.encode(assertions, forKey: .assertions)
  }
}

extension Health.Assertion {
  /// The line for a result: `waiting for a leader: OK (n1, term 2)`.
  package var line: String {
    "waiting for \(what): \(holds ? "OK" : "FAIL")\(detail.isEmpty ? "" : " (\(detail))")"
  }

  /// Returns the result for a screen: `✓ a leader: n1, term 2` on a terminal.
  package func line(on screen: Screen) -> String {
    guard screen.isTerminal else { return line }
    let title = holds ? screen.marked(what, .good) : screen.marked("waiting for \(what)", .failed)
    return screen.wrapped(title + (detail.isEmpty ? "" : ": \(detail)"))
  }

  /// The line while the command still waits.
  package var progressLine: String { "waiting for \(what): \(holds ? "OK" : detail)" }
}
