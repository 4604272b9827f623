// A command at a terminal pauses if its effects are unknown, or cost a worker's volumes.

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

    @Test("A late preview starts the countdown")
    func late() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        kill(try #require(node.agent).id, SIGSTOP)
        try await expectCountdown(["remove-node", "n2"], on: node, after: "did not answer in time")
      }
    }

    @Test("A worker counts down as the control plane would, for a failed preview, and for volumes")
    func worker() async throws {
      try await withSandbox { sandbox in
        let servers = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await servers[0].admit(worker, worker: true)
        try await expectCountdown(["role", "n2", "worker"], on: worker, after: "This costs")
        for server in servers { server.kill() }
        try await expectCountdown(["leave"], on: worker, after: "the effects are unknown")
        let script = try await worker.run("remove-node", "n2", "--timeout", "1")
        #expect(script.err.contains("are unknown") && !script.err.contains("Ctrl-C"), "\(script)")
        try FileManager.default.createDirectory(
          atPath: worker.data + "-volumes/pvc-1", withIntermediateDirectories: true)
        try await expectCountdown(["leave", "--local"], on: worker, after: "the data of pvc-1")
      }
    }
  }
}
