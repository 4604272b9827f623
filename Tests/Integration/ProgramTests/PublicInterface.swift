// What scripts, monitoring and other programs rely on, as lines of text: commands and options, JSON
// keys, settings, routes, metrics, environment variables, exit codes and files.

import Foundation
import Testing

struct PublicInterface {
  private(set) var lines: Set<String> = []
  /// The examples that `--help` shows.
  private(set) var examples: [Substring] = []

  /// The first sentence of each command's help.
  private(set) var abstracts: [String: String] = [:]

  var sorted: [String] { lines.sorted() }

  /// Commands that answer in JSON.
  private static let questions = [
    "status", "datastore status", "nodes", "health", "doctor", "events", "show 12", "diff 5 12",
    "blame", "why ha", "why leader", "why n2", "why endpoints", "why policy", "what-if remove n2",
    "verify", "replay",
    "policy", "token list", "version", "bisect --expect ha.canLose>=1", "add-node",
    "get", "user list", "rollout",
  ]

  init() {}

  /// Collects the interface of a running cluster, and of the source that its program is built from.
  init(of nodes: [String: Node], source root: URL) async throws {
    let node = try #require(nodes["n1"])
    try add(
      help: try await Program.MusterProcess(["--experimental-dump-help"], in: node.directory)
        .result()
        .out)
    // The doctor prints a `fix` only with a finding. It warns of an invitation for two days.
    try await node.succeed("add-node", "--token-ttl", "48h")
    for question in Self.questions {
      let words = question.split(separator: " ").map(String.init)
      var answer = try await node.run(words + ["-o", "json"])
      if question == "datastore status" {
        // The members' lag is missing if the leader does not answer in time.
        try await eventually("the datastore's leader reports on its members") {
          answer = try await node.run(words + ["-o", "json"])
          return answer.out.contains("\"lag\"")
        }
      }
      try #require(!answer.out.isEmpty, "muster \(question): \(answer)")
      try add(json: answer.out, of: words[0])
    }
    // Only the leader has some metrics, and any voter may lead.
    for (name, node) in nodes {
      let answer = try await Tool(
        "curl",
        ["--silent", "--unix-socket", node.data + "/agent.sock", "http://localhost/metrics"],
        node.directory
      ).result()
      add(metrics: answer.out)
      guard ["n1", "w1"].contains(name) else { continue }
      add(directory: node.data, of: name == "n1" ? "control-plane" : "worker")
    }
    try add(sources: root)
    // SettingTableTests keep that page's table equal to the program's.
    let page = root.appending(path: "Sources/Manual/Reference/Settings.md")
    for row in try String(contentsOf: page, encoding: .utf8).split(separator: "\n") {
      if let match = row.prefixMatch(of: /\| \[?`([^`]+)`/) { lines.insert("setting \(match.1)") }
    }
  }

  // MARK: What the program says

  /// Adds commands, options and arguments from what `--experimental-dump-help` prints.
  mutating func add(help: String) throws {
    let document = try JSONDecoder().decode(HelpDocument.self, from: Data(help.utf8))
    add(document.command, after: "")
  }

  private mutating func add(_ command: HelpDocument.Command, after parent: String) {
    let path = parent + (parent.isEmpty ? "" : " ") + command.commandName
    examples += (command.discussion ?? "").split(separator: "\n").filter {
      $0.hasPrefix("  muster ")
    }
    for name in [command.commandName] + (command.aliases ?? []) {
      lines.insert("command \(parent + (parent.isEmpty ? "" : " ") + name)")
    }
    for argument in command.arguments ?? [] {
      for name in argument.names ?? [] {
        lines.insert("\(argument.kind) \(path) \(name.kind == "short" ? "-" : "--")\(name.name)")
      }
      let option = argument.names?.last.map { "--\($0.name)" } ?? argument.valueName ?? ""
      for value in argument.allValues ?? [] { lines.insert("value \(path) \(option) \(value)") }
    }
    if path == "muster agent" {
      for name in (command.arguments ?? []).flatMap({ $0.names ?? [] })
      where name.kind == "long" && !["help", "version"].contains(name.name) {
        let variable = name.name.uppercased().replacing("-", with: "_")
        lines.insert("environment MUSTER_\(variable)")
      }
    }
    let positional = command.arguments?.filter { $0.kind == "positional" } ?? []
    if !positional.isEmpty { lines.insert("arguments \(path) \(positional.count)") }
    abstracts[path] = command.abstract
    for child in command.subcommands ?? [] where child.shouldDisplay ?? true {
      add(child, after: path)
    }
  }

  /// Adds the paths of all keys in an answer, which may have one JSON value a line.
  mutating func add(json: String, of command: String) throws {
    let texts =
      (try? JSONSerialization.jsonObject(with: Data(json.utf8))) == nil
      ? json.split(separator: "\n").map(String.init) : [json]
    for text in texts {
      add(try JSONSerialization.jsonObject(with: Data(text.utf8)), "json \(command) ")
    }
  }

  private mutating func add(_ value: Any, _ path: String) {
    if let list = value as? [Any] { return list.forEach { add($0, path + "[]") } }
    guard let fields = value as? [String: Any] else { return }
    for (key, value) in fields {
      lines.insert("\(path).\(key)")
      add(value, "\(path).\(key)")
    }
  }

  /// Adds metrics with the names of their labels.
  mutating func add(metrics: String) {
    for line in metrics.split(separator: "\n") where !line.hasPrefix("#") {
      let name = line.prefix { $0 != "{" && $0 != " " }
      let labels = line.dropFirst(name.count).prefix { $0 != "}" }
        .split(separator: ",").compactMap { $0.split(separator: "=").first }
        .map { $0.trimmingCharacters(in: ["{", " "]) }
      lines.insert("metric \(name)")
      if line.dropFirst(name.count).hasPrefix("{") {
        for label in labels { lines.insert("metric \(name) \(label)") }
      }
    }
  }

  /// Returns the first word of a command line that is neither a command, an option nor an argument.
  func unknownWord(in words: [String]) -> String? {
    var path = "muster"
    for (position, word) in words.enumerated() {
      if path == "muster kubectl" { return nil }
      if word.hasPrefix("-"), word != "-", !word.hasPrefix("-15") {
        let name = word.prefix { $0 != "=" }
        // That is its default subcommand.
        if path == "muster history" { path += " list" }
        if path == "muster policy" { path += " show" }
        let isKnown = ["option", "flag"].contains { lines.contains("\($0) \(path) \(name)") }
        if !isKnown { return word }
      } else if lines.contains("command \(path) \(word)") {
        path += " " + word
      } else if position == 0, word.first?.isLowercase == true {
        return word
      }
    }
    return nil
  }

  // MARK: What it leaves behind, and what its source names

  /// Adds the files of a data directory. `N` replaces the numbers in their names.
  mutating func add(directory: String, of role: String) {
    for file in FileManager.default.enumerator(atPath: directory) ?? .init() {
      // No component runs here, so their files say nothing about this program.
      guard let path = file as? String, !path.hasPrefix("components/") else { continue }
      let name = path.replacing(/[0-9a-f]{8,}|[0-9]+/) { _ in "N" }
      lines.insert("file \(role) \(name)")
    }
  }

  /// Adds routes, environment variables and exit codes from the source below `root`.
  mutating func add(sources root: URL) throws {
    let directory = root.appending(path: "Sources")
    for file in FileManager.default.enumerator(atPath: directory.path) ?? .init() {
      guard let path = file as? String, path.hasSuffix(".swift") else { continue }
      let data = try Data(contentsOf: directory.appending(path: path))
      let text = String(decoding: data, as: UTF8.self)
      // A regular expression is slow, so it gets only a few files.
      func has(_ word: String) -> Bool { text.withCString { strstr($0, word) != nil } }
      if has(".GET, \"") || has(".POST, \"") {
        for match in text.matches(of: />\(\s*\.(GET|POST), "([^"]+)"/) {
          lines.insert("route \(match.1) \(match.2)")
        }
      }
      if has("MUSTER_") {
        for match in text.matches(of: /MUSTER_[A-Z0-9_]+/) {
          lines.insert("environment \(match.0)")
        }
      }
      guard path.hasSuffix("/ExitStatus.swift") else { continue }
      for match in text.matches(of: /case \w+ = ([1-9][0-9]*)/) {
        lines.insert("exit-code \(match.1)")
      }
    }
  }
}

/// What `--experimental-dump-help` prints.
private struct HelpDocument: Decodable {
  struct Command: Decodable {
    var commandName: String
    var abstract: String?
    var discussion: String?
    var shouldDisplay: Bool?
    var aliases: [String]?
    var subcommands: [Command]?
    var arguments: [Argument]?
  }
  struct Argument: Decodable {
    struct Name: Decodable {
      var kind: String
      var name: String
    }
    var kind: String
    var names: [Name]?
    var valueName: String?
    var allValues: [String]?
  }
  var command: Command
}
