// The scenarios on the command line: `--scenarios` lists them, `--scenario NAME` runs one.

import Simulator

/// Lists the scenarios or runs one, and prints the result.
/// - Returns: The exit code, 1 if an invariant was violated; nil if the arguments ask for something
///   else.
func runScenarios(_ words: [String]) -> Int32? {
  if words == ["--scenarios"] {
    for scenario in Scenario.all { print("\(scenario.name)\n    \(scenario.summary)") }
    return 0
  }
  guard words.first == "--scenario", words.count == 2 else { return nil }
  let found = Scenario.all.filter { $0.name == words[1] || $0.name.hasPrefix(words[1] + "-") }
  guard let scenario = found.first, found.count == 1 else {
    usage("--scenario needs a name or a number; --scenarios lists them")
  }
  print("\(scenario.name): \(scenario.summary)")
  if let violation = scenario.run(trace: { print("  \($0)") }) {
    print("failed: \(violation)")
    return 1
  }
  print("passed")
  return 0
}
