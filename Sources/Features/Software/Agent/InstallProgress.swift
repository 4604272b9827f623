import Membership

/// How far a node is with its turn in the upgrade of muster, while no script runs.
enum InstallProgress: Equatable {
  /// The script has to start, also after a power cut.
  case due
  case installed
  case failed(String)

  /// - Parameters:
  ///   - running: the release of this agent.
  ///   - result: what the last script has left, which may be of an earlier turn.
  init(turn: UInt64, to version: String, running: String, result: String, hasPackage: Bool) {
    let words = result.split(whereSeparator: \.isWhitespace)
    let outcome = words.dropFirst().joined(separator: " ")
    if words.first == "\(turn)", outcome != InstallScript.success {
      self = .failed(outcome)
    } else if words.first == "\(turn)" {
      self = running == version ? .installed : .failed("it still runs muster \(running)")
    } else if NodeVersion(version).precedes(running) || running == version && !hasPackage {
      // An operator has upgraded it, or it has rebooted after its turn.
      self = .installed
    } else {
      self = hasPackage ? .due : .failed(Self.noPackage)
    }
  }

  private static let noPackage =
    "its package is gone. Run muster rollout abort, and upgrade again"
}
