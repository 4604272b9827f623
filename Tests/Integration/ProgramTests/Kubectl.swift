// Runs the real kubectl, and curl for requests that kubectl does not send.

import Foundation
import Testing

struct Kubectl {
  /// The paths of this machine's kubectl programs: the one in KUBECTL, the one in PATH or the other
  /// versions beside it (as in Google's package), and the one that tools/test unpacked.
  static let programs: [String] = {
    let root = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
      .deletingLastPathComponent()
      .deletingLastPathComponent().deletingLastPathComponent()
    let environment = ProcessInfo.processInfo.environment
    let directories = (environment["PATH"] ?? "/usr/bin").split(separator: ":")
    var paths = [environment["KUBECTL"]].compactMap { $0 }
    if let program = directories.map({ "\($0)/kubectl" }).first(where: isProgram) {
      let real = URL(fileURLWithPath: program).resolvingSymlinksInPath().path
      let siblings = (27...40).map { "\(real).1.\($0)" }.filter(isProgram)
      // The oldest and the newest version are enough: those between them send no other requests.
      paths +=
        siblings.isEmpty ? [program] : Set([siblings[0], siblings[siblings.count - 1]]).sorted()
    }
    paths.append(root.appendingPathComponent(".build/tools/kubectl").path)
    return paths.filter(isProgram)
  }()

  private static func isProgram(_ path: String) -> Bool {
    FileManager.default.isExecutableFile(atPath: path)
  }

  let program: String
  let kubeconfig: String
  let directory: URL

  init(_ program: String, _ node: Node) {
    self.program = program
    kubeconfig = node.data + "/kubeconfig"
    directory = node.directory
  }

  private func commandLine(_ arguments: [String]) -> [String] {
    // kubectl caches discovery for hours, so each test has an empty cache.
    ["--kubeconfig", kubeconfig, "--cache-dir", directory.path + "/kube-cache"] + arguments
  }

  /// Starts a command.
  func startCommand(_ arguments: String...) throws -> Tool {
    try Tool(program, commandLine(arguments), directory)
  }

  /// Runs a command, and returns its outcome.
  func run(_ arguments: String...) async throws -> Program.CommandResult {
    try await Tool(program, commandLine(arguments), directory).result()
  }

  /// Runs a command that must succeed, and returns its output.
  @discardableResult
  func succeed(
    _ arguments: String..., sourceLocation: SourceLocation = #_sourceLocation
  ) async throws -> String {
    let outcome = try await Tool(program, commandLine(arguments), directory).result()
    try #require(
      outcome.code == 0, "\(program) \(arguments): \(outcome)", sourceLocation: sourceLocation)
    return outcome.out
  }
}

/// A process of a program other than muster, whose output goes to files.
final class Tool {
  let process = Process()
  private let out: URL
  private let err: URL
  private let input: Pipe?

  /// - Parameter holdsInput: Whether standard input stays open for the lifetime of this object.
  init(
    _ program: String, _ arguments: [String], _ directory: URL, holdsInput: Bool = false
  ) throws {
    let name = UUID().uuidString
    out = directory.appendingPathComponent(name + ".out")
    err = directory.appendingPathComponent(name + ".err")
    for file in [out, err] { try Data().write(to: file) }
    process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
    process.arguments = [program] + arguments
    process.environment = ["PATH": "/usr/sbin:/sbin:/usr/bin:/bin", "HOME": directory.path]
    input = holdsInput ? Pipe() : nil
    process.standardInput = input ?? FileHandle.nullDevice
    let files = [try FileHandle(forWritingTo: out), try FileHandle(forWritingTo: err)]
    // Closed for the same reason as in `Program.MusterProcess`.
    defer { for file in files { try? file.close() } }
    process.standardOutput = files[0]
    process.standardError = files[1]
    try process.run()
  }

  deinit { end() }

  func end() {
    guard process.isRunning else { return }
    kill(process.processIdentifier, SIGKILL)
    process.waitUntilExit()
  }

  /// The lines that it has printed so far.
  var lines: [String] { text(out).split(separator: "\n").map(String.init) }

  private func text(_ file: URL) -> String {
    (try? String(contentsOf: file, encoding: .utf8)) ?? ""
  }

  func result(within limit: Duration = .seconds(60)) async throws -> Program.CommandResult {
    guard try await process.ends(within: limit) else {
      end()
      throw Program.TimeoutError(
        description: "\(process.arguments ?? []) did not end in \(limit): " + text(out) + text(err))
    }
    return Program.CommandResult(code: process.terminationStatus, out: text(out), err: text(err))
  }
}

/// Sends requests to a node's Kubernetes API with curl.
struct KubernetesClient {
  struct Answer {
    var code: Int
    var body: String
    var lines: [Substring] { body.split(separator: "\n") }
    /// The reason, if the body is a Status.
    var reason: String? { Self.field("reason", body) }

    static func field(_ name: String, _ text: some StringProtocol) -> String? {
      let value = text.components(separatedBy: "\"\(name)\":\"").dropFirst().first
      return value.map { String($0.prefix { $0 != "\"" }) }
    }
  }

  let node: Node
  /// The arguments that give curl its credentials.
  let credentials: [String]

  /// Creates a client with the administrator's credentials from the node's kubeconfig.
  init(_ node: Node) throws {
    self.node = node
    let text = try String(contentsOfFile: node.data + "/kubeconfig", encoding: .utf8)
    let names = [
      "certificate-authority-data", "client-certificate-data", "client-key-data",
    ]
    let files = try names.map { name -> String in
      let line = try #require(text.split(separator: "\n").first { $0.contains(name + ": ") })
      let data = try #require(Data(base64Encoded: String(line.split(separator: " ")[1])))
      let file = node.directory.appendingPathComponent("\(node.name).\(name)")
      try data.write(to: file)
      return file.path
    }
    credentials = ["--cacert", files[0], "--cert", files[1], "--key", files[2]]
  }

  init(_ node: Node, credentials: [String]) {
    self.node = node
    self.credentials = credentials
  }

  func startRequest(_ path: String, _ more: String...) throws -> Tool {
    try startRequest(path, more)
  }

  private func startRequest(_ path: String, _ more: [String]) throws -> Tool {
    try Tool(
      "curl",
      ["-sN", "-m", "50", "-w", "\n%{http_code}"] + credentials + more
        + ["https://\(node.address):16443\(path)"], node.directory)
  }

  func get(_ path: String, _ more: String...) async throws -> Answer {
    let outcome = try await startRequest(path, more).result()
    let code = outcome.lines.last.flatMap { Int($0) }
    return Answer(
      code: try #require(code, "\(path): \(outcome)"),
      body: outcome.lines.dropLast().joined(separator: "\n"))
  }
}
