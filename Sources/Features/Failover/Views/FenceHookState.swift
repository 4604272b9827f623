/// Whether a server could run its fence hook. Any server may lead when a machine dies.
package struct FenceHookState: Codable, Equatable, Sendable {
  package enum State: String, Codable, Sendable {
    case ready, missing, unusable
    /// The server does not answer, or has release 0.7.0.
    case unknown
  }

  package var node: String
  package var state: State
  /// Why it is unusable, and the command that mends that if there is one.
  package var problem: String?
  package var fix: String?

  package init(on node: String, _ state: State, problem: String? = nil, fix: String? = nil) {
    self.node = node
    self.state = state
    self.problem = problem
    self.fix = fix
  }

  var words: String {
    switch state {
    case .ready: "can run"
    case .missing: "none, so a restore waits for: muster fence NODE"
    case .unusable: "cannot run: \(problem ?? "")" + (fix.map { "; there: \($0)" } ?? "")
    case .unknown: "unknown"
    }
  }
}
