// A command that asks for a state succeeds if the state holds. Scripts depend on that.

import Foundation
import Testing

extension Program.CommandResult {
  /// Whether the command succeeded, and said that it has changed nothing.
  var isUnchanged: Bool {
    code == 0 && err.split(separator: "\n").contains { $0.hasPrefix("unchanged: ") }
  }
}

extension Program {
  @Suite("Commands that are typed twice")
  struct ConvergenceTests {
    /// The commands that `twice` types.
    private static let states: Set = [
      "add-node", "disable", "enable", "images remove", "join", "kubernetes start",
      "kubernetes stop", "leave", "maintenance enter", "maintenance exit", "remove-node", "role",
      "rollout", "set", "start", "token revoke", "unset", "upgrade", "user revoke",
    ]
    /// Commands for a state that need containers, or a machine to switch off.
    private static let statesOfPods: Set = [
      "fence", "images import", "init", "stop", "volume move",
    ]
    /// The exceptions, which do their work each time.
    private static let acts: Set = [
      "backup", "bundle", "config", "datastore copy", "datastore credentials", "datastore export",
      "datastore import", "export", "history forget", "import", "kubernetes restart",
      "kubernetes rotate-ca", "kubernetes rotate-secrets-key", "kubernetes upgrade", "reboot",
      "recover", "rejoin", "repair", "reset", "restart", "restore", "undo", "user add",
      "volume restore",
    ]
    /// The commands that only read, or that run another program.
    private static let others: Set = [
      "agent", "agent-options", "apiserver-proxy", "bisect", "blame", "completion", "ctr",
      "datastore status", "diff", "doctor", "events", "get", "health", "helm", "help",
      "history list", "images list", "incidents", "kubectl", "kubernetes certificates",
      "kubernetes flags", "kubernetes status", "nodes", "policy show", "provider", "replay", "show",
      "status", "timeline", "token list", "ui", "user list", "verify", "version", "volume list",
      "what-if", "why",
    ]

    @Test("Each command asks for a state, only reads, or is an exception that the manual names")
    func everyCommand() async throws {
      try await withSandbox { sandbox in
        var interface = PublicInterface()
        let help = try MusterProcess(["--experimental-dump-help"], in: sandbox.directory)
        try interface.add(help: try await help.result().out)
        let paths = interface.abstracts.keys
        let leaves = paths.filter { path in !paths.contains { $0.hasPrefix(path + " ") } }
        let known = Self.states.union(Self.statesOfPods).union(Self.acts).union(Self.others)
        let commands = leaves.map { String($0.dropFirst("muster ".count)) }
        #expect(known.symmetricDifference(commands) == [])

        let page = Sandbox.componentFixtures + "/../../Sources/Manual/Reference/CommandLine.md"
        let text = try String(contentsOfFile: page, encoding: .utf8)
        let section = try #require(text.firstMatch(of: /(?s)### Typing a command twice.+?\n##/)).0
        #expect(Self.acts.union(Self.statesOfPods).filter { !section.contains("`\($0)`") } == [])
      }
    }

    @Test("Typed again, it appends no event, sends no message, says so, and exits with 0")
    func twice() async throws {
      try await withSandbox { sandbox in
        let n1 = sandbox.addNode("n1")
        let w1 = sandbox.addNode("w1")
        for node in [n1, w1] {
          try node.setFlags("--container-runtime-endpoint=unix:///dev/null", of: "kubelet")
        }
        try "address: \(n1.address)".write(
          toFile: n1.data + "/agent.yaml", atomically: true, encoding: .utf8)
        let release = try sandbox.release("1.34.0")
        try await n1.succeed("init", "--from", release)
        for node in [n1, w1] { try await node.start() }
        try await n1.succeed("status", "--wait-ready", "--timeout", "2m")
        #expect(try await n1.components().components.contains { $0.isReadyAPIServer })

        let script = RepeatingScript(server: n1, receiver: try await Receiver(in: sandbox))
        try await script.install(from: release)
        try await script.configure(with: sandbox.directory.path + "/settings")
        try await script.admitUser()
        try await script.joinAndLeave(w1)
        for command in Self.states {
          #expect(script.lines.contains { ($0 + " ").hasPrefix(command + " ") }, "\(command)")
        }
      }
    }

    @Test("A user without root runs kubectl with a kubeconfig of their own, and only with that")
    func kubectlWithoutRoot() async throws {
      try await withSandbox { sandbox in
        let data = sandbox.directory.path + "/data"
        let program = sandbox.directory.path + "/program"
        let kubectl = sandbox.directory.path + "/kubectl"
        mkdir(data, 0)
        defer { rmdir(data) }
        try FileManager.default.copyItem(atPath: Program.executable.path, toPath: program)
        try "#!/bin/sh\necho \"$KUBECONFIG $*\"\n".write(
          toFile: kubectl, atomically: true, encoding: .utf8)
        chmod(kubectl, 0o755)
        let nobody = ["/usr/bin/setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
        func run(_ variables: String...) async throws -> CommandResult {
          let words =
            ["-i", "PATH=\(sandbox.directory.path)"] + variables + (geteuid() == 0 ? nobody : [])
            + [program, "kubectl", "get", "pods", "--data-dir", data]
          return try await Tool("env", words, sandbox.directory).result()
        }
        let own = try await run("KUBECONFIG=own.conf")
        #expect(own.out == "own.conf get pods\n", "\(own)")
        let none = try await run()
        #expect(none.code == 1 && none.err.contains("muster user add"), "\(none)")
      }
    }
  }
}

extension ComponentStatus.Row {
  fileprivate var isReadyAPIServer: Bool { name == "kube-apiserver" && state == "ready" }
}

/// Types commands on a cluster, and checks the law for each.
private final class RepeatingScript {
  private let n1: Node
  private let receiver: Receiver
  /// The command lines that were checked.
  private(set) var lines: [String] = []

  init(server: Node, receiver: Receiver) {
    n1 = server
    self.receiver = receiver
  }

  /// Counts the events that commands have appended, and the messages that they have sent.
  private func effects() async throws -> [Int] {
    let own = try await n1.events().count { $0.actor.hasPrefix("\(userName)@") }
    return [own, receiver.messages.count { $0.state == "test" }]
  }

  /// Types a command whose state holds.
  @discardableResult
  private func again(_ line: String, on node: Node? = nil) async throws -> Program.CommandResult {
    lines.append(line)
    let before = try await effects()
    let result = try await (node ?? n1).run(line.split(separator: " ").map(String.init))
    #expect(result.isUnchanged, "\(line): \(result)")
    #expect(try await effects() == before, "\(line)")
    return result
  }

  /// Types a command that changes something, and then again.
  private func twice(_ line: String, on node: Node? = nil) async throws {
    let first = try await (node ?? n1).run(line.split(separator: " ").map(String.init))
    try #require(first.code == 0 && !first.isUnchanged, "\(line): \(first)")
    let second = try await again(line, on: node)
    if line.hasPrefix("add-node") { #expect(second.out == first.out) }
  }

  func install(from release: String) async throws {
    try await again("upgrade \(release)")
    try await again("enable rbac")
    try await again("images remove web:1")
    try await twice("add-node --token 0f1e2d3c4b5a69788796a5b4c3d2e1f0")
    let tokens = try await n1.succeed("token", "list").split(separator: "\n")
    try await twice("token revoke \(try #require(tokens.last).prefix(10))")
  }

  func configure(with file: String) async throws {
    try "standbys=1\nnotify.to=\(receiver.url)\ncluster-name=home\n".write(
      toFile: file, atomically: true, encoding: .utf8)
    let difference = try await n1.run("set", "--file", file, "--dry-run", "--exit-code")
    #expect(difference.code == 9 && difference.out.contains("standbys: 3 → 1"), "\(difference)")
    #expect(difference.out.contains("cluster-name: not set → home"), "\(difference)")
    try await twice("set --file \(file)")
    try await again("set --file \(file) --dry-run --exit-code")
    try await twice("set notify.to=\(receiver.url)/other")
    let printed = try await n1.succeed("get", "-o", "settings")
    #expect(printed.contains("cluster-name=home\n") && printed.contains("\nstandbys=1\n"))
    #expect(printed.contains("# notify.to is set") && !printed.contains(Receiver.secret))
    try printed.write(toFile: file, atomically: true, encoding: .utf8)
    try await again("set --file \(file)")
    #expect(try await n1.succeed("get", "-o", "yaml") == n1.succeed("get", "-o", "yaml"))
    try await twice("unset cluster-name standbys")
    try await again("rollout resume")
    #expect(try await n1.run("rollout", "abort").code == 6, "the settings do not go back")

    try await twice("disable storage")
    #expect(try await n1.succeed("status", "--addon", "storage") == "disabled\n")
    #expect(try await n1.succeed("status", "-a", "rbac") == "enabled\n")
    #expect(try await n1.succeed("status", "--yaml").contains("muster:\n  running: True\n"))
  }

  func admitUser() async throws {
    try await n1.succeed("user", "add", "ann", "--role", "view", "--ttl", "1d")
    let added = try await effects()
    #expect(try await n1.succeed("user", "add", "ann", "--role", "view", "--ttl", "1d") != "")
    #expect(try await effects() == added)
    let users = try await n1.succeed("user", "list")
    try await n1.succeed("user", "add", "ann", "--role", "view")
    #expect(try await n1.succeed("user", "list") != users, "the user has a later end")
    #expect(try await n1.run("user", "add", "ann", "--role", "admin").code == 6)
    try await twice("user revoke ann")
    #expect(try await n1.run("user", "revoke", "anne").code == 6, "a misspelt name is refused")
  }

  func joinAndLeave(_ w1: Node) async throws {
    try await twice("join \(try await n1.invitation()) --worker", on: w1)
    try await again("join \(try await n1.invitation()) --worker", on: w1)
    #expect(try await w1.run("join", try await n1.invitation(), "--controlplane").code == 3)
    try await w1.succeed("status", "--wait-ready", "--timeout", "2m")
    try await w1.readyComponents()
    try await twice("kubernetes stop", on: w1)
    try await twice("kubernetes start", on: w1)
    try await again("start", on: w1)
    try await again("role w1 worker")
    try await twice("maintenance enter w1")
    try await twice("maintenance exit w1")
    try await twice("leave --yes", on: w1)
    try await twice("remove-node w1 --yes")
  }
}
