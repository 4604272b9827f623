// Turns rows of `OptionDefinition` into flags. The parser finds a type's flags by reflection and
// sets them by decoding, so `AgentFlags` does both from the table.

import ArgumentParser
import Membership
import NodeKit

/// A command that takes options of the agent.
protocol TakesAgentOptions {
  static var definitions: [OptionDefinition] { get }
}

struct AgentFlags<Command: TakesAgentOptions>: ParsableArguments, CustomReflectable {
  private struct Key: CodingKey {
    let stringValue: String
    var intValue: Int? { nil }
    init(stringValue: String) { self.stringValue = stringValue }
    init?(intValue: Int) { nil }
  }

  /// The options on the command line.
  private(set) var given = AgentOptions()

  init() {}

  init(from decoder: any Decoder) throws {
    let values = try decoder.container(keyedBy: Key.self)
    for option in Command.definitions {
      let key = Key(stringValue: option.name)
      switch option.property {
      case .text(let path, _), .directory(let path):
        given[keyPath: path] = try values.decode(Option<String?>.self, forKey: key).wrappedValue
      case .number(let path, _):
        given[keyPath: path] = try values.decode(Option<Int?>.self, forKey: key).wrappedValue
      case .list(let path, _):
        given[keyPath: path] = try values.decode(Option<[String]>.self, forKey: key).wrappedValue
      case .boolean(let path):
        let isSet = try values.decode(Flag<Bool>.self, forKey: key).wrappedValue
        given[keyPath: path] = isSet ? true : nil
      }
    }
  }

  var customMirror: Mirror {
    Mirror(self, children: Command.definitions.map { (label: $0.name, value: Self.flag($0)) })
  }

  private static func flag(_ option: OptionDefinition) -> Any {
    let name = NameSpecification.customLong(option.name)
    func help(_ value: String?) -> ArgumentHelp { ArgumentHelp(option.help, valueName: value) }
    switch option.property {
    case .text(_, let value): return Option<String?>(name: name, help: help(value))
    case .directory:
      return Option<String?>(name: name, help: help("directory"), completion: .directory)
    case .number(_, let value): return Option<Int?>(name: name, help: help(value))
    case .list(_, let value):
      return Option<[String]>(wrappedValue: [], name: name, help: help(value))
    case .boolean: return Flag<Bool>(wrappedValue: false, name: name, help: help(nil))
    }
  }
}

/// The option `--config`.
struct ConfigFileOption: ParsableArguments {
  @Option(file: "Read options from here instead of agent.yaml.")
  var config: String?

  /// Returns the flags together with the environment, the data directory and the file's path.
  func options(_ agent: LocalAgent, flags: AgentOptions) throws -> AgentOptions {
    var options = flags
    options.dataDirectory = agent.path
    options.config = config ?? environment("MUSTER_CONFIG")
    try options.fill(environment: environment)
    return options
  }
}
