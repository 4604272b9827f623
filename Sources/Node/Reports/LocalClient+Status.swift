// `muster status` and `muster nodes` for the present: the agent answers with a value, and the
// command renders it.

import Platform
package import Projections

extension LocalClient {
  /// Returns what `muster status` prints.
  /// - Parameter route: `API.status`, with what the agent is to wait for.
  /// - Throws: the errors of `call`.
  package func statusText(
    _ route: API.Get<StatusReport> = API.status, format: String, on screen: Screen = .pipe,
    isStopped: Bool = false, timeout: Duration
  ) async throws -> String {
    try await text(of: route, format: format, on: screen, timeout: timeout) { report in
      var report = report
      report.isStopped = isStopped
      return try AnswerRenderer.status(report, format: format, on: screen)
    }
  }

  /// Returns what `muster nodes` prints.
  /// - Throws: the errors of `call`.
  package func nodesText(format: String, on screen: Screen = .pipe) async throws -> String {
    try await text(of: API.nodes, format: format, on: screen, timeout: .seconds(30)) {
      try AnswerRenderer.nodes($0, format: format, on: screen)
    }
  }

  private func text<Value>(
    of route: API.Get<Value>, format: String, on screen: Screen, timeout: Duration,
    render: (Value) throws -> String
  ) async throws -> String {
    let answer = try await call(route, as: [UInt8].self, timeout: timeout)
    if let value = try? JSON.decode(Value.self, answer) { return try render(value) }
    // This node runs 0.7.0, or the server that answers for it does. That release has only texts.
    return try await call(route.asText(format, on: screen), as: String.self, timeout: timeout)
  }
}
