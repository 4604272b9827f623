// The answer of `agent-options`.

import Basics
package import Membership
import Projections

/// An agent's options, each with its origin.
package struct OptionsReport: Codable, Sendable {
  enum Origin: String, Codable {
    case flag, environment, file, recorded, `default`
  }

  struct Row: Codable {
    var name: String
    /// Nil if the default applies.
    var value: String?
    var `default`: String?
    var origin = Origin.default
    /// The variable, or the file and line.
    var location: String?
  }

  var schemaVersion = 1
  /// Whether these are the options of a running agent.
  package private(set) var running = false
  /// The path of `agent.yaml`.
  package private(set) var file: String
  var options: [Row]
  var unknownKeys: [String]
  var ignoredFile: String?
  /// Why the agent would not start again with the file as it is now; nil if it would.
  package private(set) var refusal: String?
  /// How the next start will differ, because the file has changed.
  var afterRestart: [String] = []

  /// What an operator wrote in vain.
  package var warnings: [String] { unknownKeys + [ignoredFile].compactMap { $0 } }

  /// The option `listen`; nil if it was not given.
  package var listen: String? { options.first { $0.name == "listen" }?.value }

  /// Describes options that were merged with their file.
  package init(_ merged: AgentOptions, recorded: NodeFile?) {
    file = merged.file
    unknownKeys = merged.unknownKeys
    ignoredFile = merged.ignoredFile
    options = OptionDefinition.all.map { option in
      var row = Row(name: option.name, value: option.text(in: merged), default: option.defaultText)
      let remembered = recorded.flatMap { option.recorded?($0) }
      // The name from `join --name` takes precedence over the one that it replaced.
      if option.name == "name", row.value?.lowercased() == recorded?.earlierName { row.value = nil }
      if row.value == nil {
        if let remembered, remembered != row.default {
          row.value = remembered
          row.origin = .recorded
        }
      } else if let location = merged.locations[option.name] {
        row.origin = .file
        row.location = location
      } else if merged.fromEnvironment.contains(option.name) {
        row.origin = .environment
        row.location = option.variable
      } else {
        row.origin = .flag
      }
      return row
    }
  }

  /// Describes a running agent, and compares its options with the file as it is now.
  /// - Parameter state: the state after the node's log; nil on a worker.
  package init(running settings: AgentSettings, recorded: NodeFile, state: Cluster?) {
    self.init(settings.options, recorded: recorded)
    running = true
    do {
      let merged = try settings.givenOptions.merged()
      let next = OptionsReport(merged, recorded: recorded)
      unknownKeys = next.unknownKeys
      ignoredFile = next.ignoredFile
      try merged.check(recorded: recorded) { state }
      for (old, new) in zip(options, next.options)
      where old.value ?? old.default != new.value ?? new.default {
        afterRestart.append("\(new.name) is \(new.value ?? "at its default")")
      }
    } catch {
      refusal = "\(error)"
      afterRestart = ["the agent fails: \(error)"]
    }
  }

  /// A table of the options, and a line for each remark.
  package var text: String {
    let fileName = file.split(separator: "/").last ?? ""
    let rows = options.map { row -> [String] in
      [
        row.name, row.location?.replacing(file + ":", with: fileName + ":") ?? row.origin.rawValue,
        escapedForDisplay(row.value ?? row.default ?? "-"),
      ]
    }
    let remarks: [String] =
      ["file: \(file)", ignoredFile].compactMap { $0 } + unknownKeys.map { "unknown key: \($0)" }
      + afterRestart.map { "after a restart: \($0)" }
    return TextTable(header: ["OPTION", "ORIGIN", "VALUE"], rows: rows).render() + "\n"
      + remarks.map { escapedForDisplay($0) + "\n" }.joined()
  }
}
