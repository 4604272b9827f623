// Commands that reduce availability wait for ten seconds, but only on a terminal.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("Countdowns")
  struct CautionTests {
    @Test("On a terminal there is a countdown before availability is lost, and Ctrl-C cancels")
    func countDown() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let index = try await nodes[0].status().index
        let dry = try await nodes[2].run("leave", "--dry-run")
        #expect(dry.code == 0 && dry.out.contains("high-availability after: no"), "\(dry)")
        #expect(dry.err.isEmpty, "\(dry)")

        // All at once, because each countdown takes ten seconds.
        var countdowns: [(terminal: PseudoTerminal, command: Program.MusterProcess, kept: String)] =
          []
        for (arguments, kept) in [
          (["leave"], "n3"), (["leave", "--local"], "n3"), (["role", "n2", "worker"], "n2"),
          (["remove-node", "n2", "--force", "--reason", "slip"], "n2"),
          (["set", "voters", "1"], "the policy"),
        ] {
          let terminal = try PseudoTerminal()
          countdowns.append((terminal, try terminal.startCommand(nodes[2], "2>%", arguments), kept))
        }
        for (terminal, command, kept) in countdowns {
          try await eventually("the countdown runs") {
            terminal.text.contains("Ctrl-C keeps \(kept);")
              && terminal.text.contains("going on in ")
          }
          #expect(kill(command.id, SIGINT) == 0)
          _ = try await command.result()
          #expect(command.process.terminationReason == .uncaughtSignal)
        }
        #expect(try await nodes[0].status().index == index)

        // In a script nobody presses Ctrl-C, so the countdown runs to its end.
        let terminal = try PseudoTerminal()
        let start = ContinuousClock.now
        let leave = try terminal.startCommand(nodes[2], "1>% 2>%", ["leave"])
        let left = try await leave.result()
        #expect(left.code == 0, "\(terminal.text)")
        #expect(ContinuousClock.now - start >= .seconds(10))
        #expect(terminal.text.contains("This node has left the cluster"), "\(terminal.text)")
      }
    }

    @Test("There is no countdown without a terminal")
    func withoutTerminal() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let outcome = try await nodes[0].run("set", "voters", "1")
        #expect(outcome.code == 0 && !(outcome.out + outcome.err).contains("Ctrl-C"), "\(outcome)")
      }
    }

    @Test("There is no countdown with --yes, or if no availability is lost")
    func atOnce() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let terminal = try PseudoTerminal()
        let sure = try await terminal.startCommand(
          nodes[0], "2>%", ["set", "voters", "1", "--yes"]
        ).result()
        #expect(sure.code == 0, "\(terminal.text)")
        // With a single voter there is no availability to lose.
        let next = try await terminal.startCommand(nodes[2], "2>%", ["leave"]).result()
        #expect(next.code == 0, "\(terminal.text)")
        #expect(!terminal.text.contains("Ctrl-C"), "\(terminal.text)")
      }
    }
  }
}
