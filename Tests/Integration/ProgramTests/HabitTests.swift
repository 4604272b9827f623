// The habits that all commands share. Each law takes its commands from the program's own help.

import Foundation
import Testing

extension Program {
  @Suite("The habits of the command line")
  struct HabitTests {
    /// The commands that stop or delete something.
    private static let destructive = [
      "disable", "fence", "import", "leave", "reboot", "recover", "rejoin", "remove-node", "repair",
      "reset", "restart", "restore", "stop", "undo", "unset", "upgrade", "images remove",
      "kubernetes stop", "token revoke", "user revoke", "datastore import",
    ]

    /// Runs a command on a machine without an agent.
    private func run(_ line: String, in sandbox: Sandbox) async throws -> CommandResult {
      try await MusterProcess(
        line.split(separator: " ").map(String.init), in: sandbox.directory,
        environment: ["MUSTER_DATA_DIR": sandbox.directory.path + "/none"]
      ).result()
    }

    private func interface(in sandbox: Sandbox) async throws -> PublicInterface {
      var interface = PublicInterface()
      try interface.add(help: try await run("--experimental-dump-help", in: sandbox).out)
      return interface
    }

    @Test("Every short option takes an attached value, and no flag has such a letter")
    func attachedValues() async throws {
      try await withSandbox { sandbox in
        let names = try await interface(in: sandbox).sorted
          .compactMap { $0.wholeMatch(of: /(option|flag) muster (.+) -(\w)/) }
        let options = names.filter { $0.1 == "option" }
        #expect(options.count > 30)
        #expect(Set(options.map(\.3)).isDisjoint(with: names.filter { $0.1 == "flag" }.map(\.3)))
        for option in options {
          // The value has the letter of -h.
          let separate = try await run("\(option.2) -\(option.3) shop", in: sandbox)
          let attached = try await run("\(option.2) -\(option.3)shop", in: sandbox)
          #expect(attached.description == separate.description, "\(option.0)")
        }
      }
    }

    @Test("Every report takes -o json")
    func reportsInJSON() async throws {
      try await withSandbox { sandbox in
        let interface = try await interface(in: sandbox)
        let verbs = ["Show", "List", "Check", "Compare", "Explain", "Find"]
        let reports = interface.abstracts.filter { path, abstract in
          let isGroup = interface.abstracts.keys.contains { $0.hasPrefix(path + " ") }
          return !isGroup && path != "muster help" && verbs.contains(where: abstract.hasPrefix)
        }
        #expect(reports.count > 20)
        for path in reports.keys {
          #expect(interface.lines.contains("option \(path) -o"), "\(path)")
          #expect(interface.lines.contains("value \(path) --output json"), "\(path)")
        }
        let checks = try await run("doctor --list -o json", in: sandbox).out
        let object = try JSONSerialization.jsonObject(with: Data(checks.utf8)) as? [String: Any]
        #expect((object?["checks"] as? [[String: String]])?.isEmpty == false, "\(checks)")
      }
    }

    @Test("Every list also answers to ls, and to the name of its group alone")
    func lists() async throws {
      try await withSandbox { sandbox in
        let groups = try await interface(in: sandbox).sorted
          .compactMap { $0.wholeMatch(of: /command muster (.+) list/)?.1 }
        #expect(groups.count >= 5)
        for group in groups {
          for line in ["\(group) ls", "\(group)"] {
            let outcome = try await run(line + " -o none", in: sandbox)
            #expect(outcome.err.contains("Usage: muster \(group) list"), "\(line): \(outcome)")
          }
        }
      }
    }

    @Test("A typing error leads to a destructive command only by its help")
    func noDangerousGuess() async throws {
      try await withSandbox { sandbox in
        for command in Self.destructive {
          let outcome = try await run(command + "x", in: sandbox)
          #expect(outcome.code == 2 && !outcome.err.contains("did you mean"), "\(outcome)")
          #expect(outcome.err.contains("muster help \(command)\n"), "\(outcome)")
        }
      }
    }

    @Test(
      "The words of kubectl and k3s get muster's, and only a near word gets a guess",
      arguments: [
        ("top nodes", "muster kubectl top"), ("describe", "muster kubectl describe"),
        ("server", "muster init"), ("etcd-snapshot save", "muster help backup"),
        ("token create", "muster add-node"), ("stauts", "did you mean status?"),
        ("maintainance", "did you mean maintenance?"), ("user lsit", "did you mean user list?"),
        ("banana", "muster help all"), ("datastore banana", "muster help datastore"),
        ("set tls-san=a.example", "api-names="), ("set cluster-cidr=10.42.0.0/16", "pod-range"),
        ("set hardenning=on", "did you mean hardening?"), ("set banana=on", "muster help settings"),
        ("set kublet.v=2", "did you mean kubelet.v?"),
        ("policy set voters 5", "muster set KEY=VALUE"), ("config show", "muster agent-options"),
      ])
    func advice(line: String, advice: String) async throws {
      try await withSandbox { sandbox in
        let outcome = try await run(line, in: sandbox)
        #expect(outcome.code == 2 && outcome.err.contains(advice), "\(outcome)")
      }
    }

    @Test("The help describes its own command")
    func help() async throws {
      try await withSandbox { sandbox in
        for command in ["reboot", "restart", "upgrade", "images import", "images remove"] {
          let text = try await run("help \(command)", in: sandbox).out
          #expect(text.contains("--force") && !text.contains("NetworkPolicies"), "\(text)")
        }
        #expect(try await run("set --help", in: sandbox).lines.count < 50)
        let settings = try await run("help settings", in: sandbox).out
        #expect(settings.contains("voters: ") && !settings.contains("set by"), "\(settings)")
      }
    }

    @Test("Each spelling of a command does the same")
    func spellings() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        for (words, value) in [(["set", "standbys=1"], 1), (["set", "standbys", "2"], 2)] {
          let outcome = try await node.run(words)
          #expect(try await node.succeed("get", "standbys") == "\(value)\n", "\(outcome)")
        }
        let restart = try await node.run("restart", "kubelet").description
        #expect(try await node.run("kubernetes", "restart", "kubelet").description == restart)
      }
    }
  }
}
