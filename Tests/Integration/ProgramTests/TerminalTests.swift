// What a person at a terminal gets, and a script does not.

import Foundation
import Testing

extension Program {
  @Suite("On a terminal")
  struct TerminalTests {
    @Test("Reports have marks and colours, and fit 80 columns; a pipe gets plain text")
    func reports() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let worker = try await sandbox.startNode("w1")
        try await node.admit(worker, worker: true)
        let cases: [(Node, [String], String)] = [
          (worker, ["status"], "◆ n1"), (worker, ["nodes"], "◆ n1"),
          (node, ["status", "--at", "HEAD"], "◆ n1"), (node, ["health"], "✓ a leader"),
          (node, ["doctor", "--check", "MU-DIR-09"], "✓ pass"),
          (node, ["events"], "node.joined"), (node, ["why", "w1"], "node.joined"),
        ]
        for (node, command, marked) in cases {
          let terminal = try PseudoTerminal()
          _ = try await terminal.startCommand(node, "1>%", command).result()
          #expect(terminal.text.contains("m" + marked))
          let lines = terminal.text.replacing(/\e\[[0-9;]+m/, with: "").split(separator: "\r\n")
          for line in lines where !line.contains(node.data) { #expect(line.count <= 80) }
          let piped = try await node.run(command).out
          #expect(!piped.isEmpty && !piped.contains("\u{1b}"))
          #expect(marked.first?.isASCII == true || !piped.contains(marked))
        }
        for options in [[], ["--all"]] {
          let terminal = try PseudoTerminal()
          let show = ["show", "last:node.joined"]
          _ = try await terminal.startCommand(node, "1>%", show + options).result()
          #expect(terminal.text.contains("status after") == !options.isEmpty, "\(terminal.text)")
          #expect(try await node.run(show + options).out.contains("status after"))
        }
        let terminal = try PseudoTerminal()
        let page = try await terminal.startCommand(node, "1>%", ["timeline"]).result()
        #expect(page.code == 2 && page.err.contains("muster timeline ") && terminal.text.isEmpty)
        #expect(try await node.succeed("timeline").hasPrefix("<!doctype html>"))
      }
    }

    @Test("A command that has nothing to print yet says so, but not into a pipe")
    func silence() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let agent = try #require(node.agent).id
        kill(agent, SIGSTOP)
        defer { kill(agent, SIGCONT) }
        let piped = try node.startCommand("token", "list")
        let terminal = try PseudoTerminal()
        let shown = try terminal.startCommand(node, "2>%", ["token", "list"])
        try await eventually("it says so") { terminal.text.contains("still working") }
        kill(agent, SIGCONT)
        _ = try await shown.result()
        #expect(try await !piped.result().err.contains("still working"))
      }
    }

    @Test("TAB in bash completes nodes, settings, open invitations, files and kubectl's words")
    func completion() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let script = sandbox.directory.path + "/completion.bash"
        try await MusterProcess(["completion", "bash"], in: sandbox.directory)
          .result().out.write(toFile: script, atomically: true, encoding: .utf8)
        try FileManager.default.createSymbolicLink(
          atPath: sandbox.directory.path + "/kubectl",
          withDestinationPath: try #require(Kubectl.programs.first, "kubectl is not installed"))
        func completed(_ command: String, _ start: String = "") async throws -> String {
          let tab = """
            PATH=\(sandbox.directory.path):$PATH
            . \(script); COMP_WORDS=("$0" \(command) "$1"); COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
            COMP_LINE="${COMP_WORDS[*]}"; COMP_POINT=${#COMP_LINE}
            _muster muster "$1" "${COMP_WORDS[-2]}"; echo -n "${COMPREPLY[*]}"
            """
          let result = try await MusterProcess(
            [start], in: sandbox.directory, launcher: ["/bin/bash", "-c", tab]
          ).result()
          return result.out + result.err
        }
        #expect(try await completed("set", "harde") == "hardening=on hardening=off")
        #expect(try await completed("unset dns", "harde") == "hardening")
        let option = "--data-dir \(node.data)"
        #expect(try await completed("remove-node \(option)") == "n1")
        #expect(try await completed("what-if \(option) fail") == "n1")
        #expect(try await completed("remove-node \(option)/missing") == "")
        #expect(try await completed("diff", String(script.dropLast(3))) == script)
        #expect(try await completed("kubectl \(option)", "descr") == "describe")
        #expect(
          try await completed("kubectl \(option) apply -f", String(script.dropLast(3))) == script)
        try await node.succeed("add-node")
        try await node.succeed("token", "revoke", try await completed("token revoke \(option)"))
        #expect(try await completed("token revoke \(option)") == "")
      }
    }
  }
}
