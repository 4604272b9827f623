// A departure is refused if its effects are unknown, or cost a worker's volumes.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("Previews")
  struct PreviewTests {
    /// Expects a countdown after some words, and ends the command there.
    private func expectCountdown(_ arguments: [String], on node: Node, after words: String)
      async throws
    {
      let terminal = try PseudoTerminal()
      let command = try terminal.startCommand(node, "2>%", arguments)
      defer { command.end() }
      try await eventually("\(arguments) counts down", pause: .milliseconds(50)) {
        terminal.text.contains("going on in ") || !command.process.isRunning
      }
      #expect(terminal.text.contains("going on in ") && terminal.text.contains(words))
    }

    /// Expects the same refusal with and without a terminal.
    private func expectRefusal(_ arguments: [String], on node: Node, code: Int32, for words: String)
      async throws
    {
      let terminal = try PseudoTerminal()
      let typed = try terminal.startCommand(node, "2>%", arguments)
      let script = try await node.run(arguments)
      #expect(script.code == code && script.err.contains(words), "\(script)")
      #expect(script.err.contains("add --yes"), "\(script)")
      #expect(try await typed.result().code == code, "\(terminal.text)")
    }

    @Test("A late preview refuses a removal")
    func late() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        kill(try #require(node.agent).id, SIGSTOP)
        try await expectRefusal(
          ["remove-node", "n2"], on: node, code: 7, for: "did not answer in time")
      }
    }

    @Test("A worker counts down as a server would, and needs --yes for unknown effects or volumes")
    func worker() async throws {
      try await withSandbox { sandbox in
        let servers = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await servers[0].admit(worker, worker: true)
        try await expectCountdown(["role", "n2", "worker"], on: worker, after: "This costs")
        for server in servers { server.kill() }
        try await expectCountdown(["role", "n2", "worker"], on: worker, after: "are unknown")
        try await expectRefusal(["leave"], on: worker, code: 7, for: "muster leave --local")
        try FileManager.default.createDirectory(
          atPath: worker.data + "-volumes/pvc-1", withIntermediateDirectories: true)
        try await expectRefusal(["leave", "--local"], on: worker, code: 3, for: "data of pvc-1")
        try await worker.succeed("leave", "--local", "--yes")
      }
    }
  }
}
