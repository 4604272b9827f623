// A node of a test: its agent's process, and commands that run on it.

import Foundation
import Testing

final class Node {
  let name: String
  /// The agent's `--address`, left out if empty. A new value takes effect at the next start.
  var address: String
  let directory: URL
  let data: String
  /// The agent's flags in addition to name, address and data directory.
  var flags: [String] = []
  /// The agent's environment variables in addition to PATH.
  var environment: [String: String] = [:]
  /// A command that runs the agent, for example in a network namespace.
  var launcher: [String] = []
  /// The installed program: it runs commands, and the agent from its next start on.
  var program = Program.executable
  private(set) var agent: Program.MusterProcess?
  private var logs: [String] = []

  init(_ name: String, _ address: String, in directory: URL) {
    self.name = name
    self.address = address
    self.directory = directory
    data = directory.appendingPathComponent(name).path
  }

  // MARK: The agent

  var arguments: [String] {
    ["agent", "--name", name, "--data-dir", data]
      + (address.isEmpty ? [] : ["--address", address]) + flags
  }

  /// Starts the agent without waiting for it.
  func launch() throws {
    if let agent { logs.append(agent.err) }
    agent = try Program.MusterProcess(
      arguments, in: directory, environment: environment, launcher: launcher, program: program)
  }

  /// Starts the agent and waits until it answers.
  func start() async throws {
    try launch()
    try await eventually("\(name) answers") {
      guard agent?.process.isRunning == true else {
        throw Program.TimeoutError(description: "the agent of \(name) ended: \(log)")
      }
      // This build's --wait-ready would also wait for an API server, which a test may keep down.
      let flag = program == Program.executable ? "--consistent" : "--wait-ready"
      return try await run("status", flag, "--timeout", "1s").code == 0
    }
  }

  /// Ends the agent with SIGTERM.
  func stop() async throws -> Int32 {
    guard let agent else { return 0 }
    _ = Foundation.kill(agent.id, SIGTERM)
    let code = try await agent.result(within: .seconds(30)).code
    // The debug build of a release may trap at its very end, on a check that the release lacks.
    if program != Program.executable, agent.err.contains("Fatal error: leaking promise") {
      return 0
    }
    // With the mark of a failure, so that tools/test-lanes repeats it.
    if code != 0 {
      let fatal = log.firstRange(of: "Fatal error").map { log[$0.lowerBound...].prefix(500) }
      print("✘ \(name) ended with \(code): \(fatal ?? "")\n\(log.suffix(4000))")
    }
    return code
  }

  /// Ends the agent with SIGKILL.
  func kill() {
    guard let agent, agent.process.isRunning else { return }
    _ = Foundation.kill(agent.id, SIGKILL)
    agent.process.waitUntilExit()
  }

  /// The standard error of this agent and of earlier ones on this node.
  var log: String { logs.joined() + (agent?.err ?? "") }

  /// Returns the path of a directory in `archive/` whose name has that prefix; nil for none.
  func archived(_ prefix: String) -> String? {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: data + "/archive")) ?? []
    return names.first { $0.hasPrefix(prefix) }.map { "\(data)/archive/\($0)" }
  }

  // MARK: Commands

  /// Starts a command on this node.
  func startCommand(_ arguments: String..., input: String? = nil) throws -> Program.MusterProcess {
    try process(arguments, input: input)
  }

  private func process(_ arguments: [String], input: String? = nil) throws -> Program.MusterProcess
  {
    try .init(arguments + ["--data-dir", data], in: directory, input: input, program: program)
  }

  /// Runs a command on this node.
  func run(_ arguments: String..., input: String? = nil) async throws -> Program.CommandResult {
    try await process(arguments, input: input).result()
  }

  func run(_ arguments: [String]) async throws -> Program.CommandResult {
    try await process(arguments).result()
  }

  /// Runs a command that must succeed, and returns its standard output.
  @discardableResult
  func succeed(
    _ arguments: String..., input: String? = nil, sourceLocation: SourceLocation = #_sourceLocation
  ) async throws -> String {
    let outcome = try await process(arguments, input: input).result()
    try #require(
      outcome.code == 0, "muster \(arguments) on \(name): \(outcome)",
      sourceLocation: sourceLocation)
    return outcome.out
  }

  func status() async throws -> StatusAnswer {
    try JSONDecoder().decode(
      StatusAnswer.self, from: Data(try await succeed("status", "--format", "json").utf8))
  }

  func events() async throws -> [EventAnswer] {
    try await succeed("events", "-o", "json").split(separator: "\n").map {
      try JSONDecoder().decode(EventAnswer.self, from: Data($0.utf8))
    }
  }

  /// Posts to the cluster port of `host` with this node's certificate, and returns the answer.
  func post(_ body: String, to host: Node, _ path: String) async throws -> String {
    try await Tool(
      "curl",
      [
        "--silent", "--insecure", "--cert", data + "/identity/node.crt", "--key",
        data + "/identity/node.key", "--data", body, "https://\(host.address):25000\(path)",
      ], directory
    ).result().out
  }

  /// Creates an invitation, and returns its connection string.
  func invitation(_ flags: String...) async throws -> String {
    let outcome = try await run(["add-node", "--format", "short"] + flags)
    let words = outcome.out.split(whereSeparator: \.isWhitespace)
    return String(try #require(words.dropFirst(2).first, "\(outcome)"))
  }

  /// Joins `node` to this node's cluster.
  func admit(_ node: Node, worker: Bool = false) async throws {
    let string = try await invitation()
    if worker {
      try await node.succeed("join", string, "--worker")
    } else {
      try await node.succeed("join", string)
    }
  }
}
