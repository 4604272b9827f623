// `muster status -o yaml`. Scripts search it for lines such as `enabled: True`, so the keys of
// MicroK8s and of release 0.6.0 keep their spelling. All other keys of the JSON follow them.

import AgentAPI
import Membership
import PlainText
import Projections
import YAML

extension StatusAnswer {
  /// Returns the answer as YAML, with every key of its JSON.
  func yaml() throws -> String {
    var mapping = SpelledMapping()
    mapping.add("schemaVersion", "\(schemaVersion)")
    mapping.add("muster", lines: ["running: \(running.value.map(pythonBool) ?? "null")"])
    mapping.add("high-availability", lines: microK8sAvailability)
    mapping.add("highAvailability", pythonBool(highAvailability))
    mapping.add("canLose", "\(canLose)")
    mapping.add("summary", text: summary)
    mapping.add("leader", text: leader)
    mapping.add("term", "\(term)")
    mapping.add("index", "\(index)")
    mapping.add("time", text: time)
    mapping.add("cluster", text: cluster)
    mapping.add("incarnation", "\(incarnation)")
    if let datastore {
      let problems = datastore.problems.map { quoted($0.text) }.joined(separator: ", ")
      mapping.add("datastoreAvailable", pythonBool(datastore.available))
      mapping.add("datastoreProblems", "[\(problems)]")
    }
    if let addons { mapping.add("addons", lines: Self.microK8sAddOns(enabled: addons)) }
    mapping.add("next", text: next)
    mapping.add("masters", lines: masters.map { "- \(yamlAddress($0))" })
    mapping.add("standbys", lines: standbys.map { "- \(yamlAddress($0))" })
    mapping.add("nodes", lines: try nodes.flatMap { try $0.listItem() })
    return try mapping.lines(completedFrom: self).joined(separator: "\n") + "\n"
  }

  private var microK8sAvailability: [String] {
    let replicas = nodes.flatMap { node -> [String] in
      guard let address = node.datastoreAddress, let role = node.datastoreRole else { return [] }
      return ["- address: \(yamlAddress(address))", "  role: \(role)"]
    }
    var mapping = SpelledMapping()
    mapping.add("enabled", pythonBool(highAvailability))
    mapping.add("nodes", lines: replicas)
    return mapping.lines
  }

  private static func microK8sAddOns(enabled: [String]) -> [String] {
    AddOn.allCases.map(\.rawValue).flatMap { name in
      ["- name: \(name)", "  status: \(enabled.contains(name) ? "enabled" : "disabled")"]
    }
  }
}

extension StatusAnswer.Node {
  fileprivate func listItem() throws -> [String] {
    var mapping = SpelledMapping()
    mapping.add("name", text: name)
    mapping.add("id", text: id)
    mapping.add("role", role)
    mapping.add("status", status)
    mapping.add("state", state)
    mapping.add("datastoreRole", datastoreRole)
    mapping.add("address", yamlAddress(address))
    mapping.add("failureDomain", text: failureDomain)
    mapping.add("version", text: version)
    mapping.add("index", index.map(String.init))
    mapping.add("lag", lag.map(String.init))
    if let reason { mapping.add("reason", text: reason) }
    if let starting { mapping.add("starting", pythonBool(starting)) }
    return try mapping.lines(completedFrom: self).enumerated().map { number, line in
      (number == 0 ? "- " : "  ") + line
    }
  }
}

/// A YAML mapping whose first keys have a fixed spelling.
private struct SpelledMapping {
  private var keys: Set<String> = []
  private(set) var lines: [String] = []

  /// Adds a value that is YAML already.
  mutating func add(_ key: String, _ value: String?) {
    keys.insert(key)
    lines.append("\(key): \(value ?? "null")")
  }

  /// Adds free text. It is quoted as in JSON, which is valid YAML.
  mutating func add(_ key: String, text: String?) { add(key, text.map { quoted($0) }) }

  /// Adds a mapping or a list. Without lines, it is an empty list.
  mutating func add(_ key: String, lines nested: [String]) {
    guard !nested.isEmpty else { return add(key, "[]") }
    keys.insert(key)
    lines += ["\(key):"] + nested.map { "  " + $0 }
  }

  /// Returns the lines, followed by those of the value's other keys.
  func lines(completedFrom value: some Encodable) throws -> [String] {
    let rest = try YAMLEncoder().encode(value, omitting: keys).dropLast()
    return lines + rest.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
  }
}

private func pythonBool(_ value: Bool) -> String { value ? "True" : "False" }

/// Adds single quotes to an address that must not be a plain YAML scalar.
private func yamlAddress(_ address: String) -> String {
  address.hasPrefix("[") ? "'\(address)'" : address
}
