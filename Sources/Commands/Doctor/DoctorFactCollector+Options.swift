// Finds out whether the agent would start with `agent.yaml` as it is now.

import FoundationEssentials
import NodeKit

extension DoctorFactCollector {
  /// Reads the options as an agent would that is started from this shell.
  func readOptions(_ facts: inout DoctorFacts) {
    let environment = ProcessInfo.processInfo.environment.filter { !$0.value.isEmpty }
    var given = AgentOptions()
    given.dataDirectory = directory.path
    given.config = environment["MUSTER_CONFIG"]
    facts.optionsFile = given.config
    do {
      try given.fill(environment: { environment[$0] })
      let options = try given.merged()
      facts.listen = options.listen
      facts.hasProxy = !(options.hasNoProxy ?? false)
      facts.options = options
      facts.unknownOptions = options.warnings
    } catch {
      facts.optionsProblem = "\(error)"
    }
  }

  /// Checks the options. A running agent decides, because only it knows its flags.
  func checkOptions(_ facts: inout DoctorFacts, running: OptionsReport?) {
    if let running {
      facts.optionsProblem = running.refusal
      facts.unknownOptions = running.warnings
      facts.listen = running.listen
      facts.optionsFile = running.file == directory.configFile ? nil : running.file
      return
    }
    let state = facts.state
    do {
      try facts.options?.check(recorded: facts.node.value) { state }
    } catch {
      facts.optionsProblem = "\(error)"
    }
  }
}
