// The scenarios on the command line: `--scenarios` lists them, `--scenario NAME` runs one.

import Scenarios
import Simulator

/// A request for scenarios on the command line.
enum ScenarioRequest {
  case list
  case play(Scenario)

  /// Returns nil if the arguments ask for something else.
  init?(_ words: [String]) {
    switch words.first {
    case "--scenarios" where words.count == 1: self = .list
    case "--scenario" where words.count == 2:
      let found = Scenario.all.filter { $0.name == words[1] || $0.name.hasPrefix(words[1] + "-") }
      guard let scenario = found.first, found.count == 1 else {
        usage("--scenario needs a name or a number; --scenarios lists them")
      }
      self = .play(scenario)
    default: return nil
    }
  }

  /// Runs the request and prints the result.
  /// - Returns: The exit code: 1 if an invariant was violated.
  func run() -> Int32 {
    switch self {
    case .list:
      for scenario in Scenario.all { print("\(scenario.name)\n    \(scenario.summary)") }
      return 0
    case .play(let scenario):
      print("\(scenario.name): \(scenario.summary)")
      if let violation = scenario.run(trace: { print("  \($0)") }) {
        print("failed: \(violation)")
        return 1
      }
      print("passed")
      return 0
    }
  }
}
