// `muster maintenance` and `muster policy`.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("Maintenance and settings")
  struct MaintenanceTests {
    private func role(_ name: String, _ status: StatusAnswer) -> String? {
      status.nodes.first { $0.name == name }?.datastoreRole
    }

    @Test("A leader in maintenance hands over and lends its vote, and gets it back afterwards")
    func maintenance() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(4)
        let before = try await nodes[0].status()
        let leader = try #require(nodes.first { $0.name == before.leader })
        let spare = try #require(before.nodes.first { $0.datastoreRole == "standby" }?.name)
        let caller = try #require(nodes.first { $0.name != leader.name })
        let entered = try await caller.run(
          "maintenance", "enter", leader.name, "--reason", "new disk", "--timeout", "30s")
        #expect(entered.code == 0, "\(entered)")
        #expect(entered.out.contains("\(leader.name) is in maintenance"))
        #expect(
          entered.out.contains(
            "\(leader.name) may be switched off: \(spare) votes in its place"), "\(entered)")
        let away = try await caller.status()
        #expect(away.leader != leader.name && away.highAvailability)
        #expect(role(leader.name, away) == "standby" && role(spare, away) == "voter")
        #expect(away.nodes.first { $0.name == leader.name }?.state == "maintenance")

        #expect(try await leader.stop() == 0)
        try await caller.succeed("add-node", "--timeout", "30s")
        #expect(try await caller.status().highAvailability, "available while it is off")
        try await leader.start()
        let exited = try await caller.run("maintenance", "exit", leader.name, "--timeout", "30s")
        #expect(exited.code == 0, "\(exited)")
        try await eventually("\(leader.name) votes again") {
          let status = try await caller.status()
          return role(leader.name, status) == "voter" && role(spare, status) == "standby"
            && status.pending == nil
        }
        let again = try await caller.run("maintenance", "exit", leader.name)
        #expect(again.isUnchanged && again.err.contains("not in maintenance"), "\(again)")
        let types = try await caller.events().map(\.type)
        #expect(types.contains("maintenance.entered") && types.contains("maintenance.exited"))
      }
    }

    @Test("The only voter keeps its vote at a shutdown if the standby has just lost its power")
    func standbyDiesBeforeShutdown() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        try await nodes[1].putObject("/before", "1")
        try await eventually("n2 is fit") {
          try await nodes[0].run("what-if", "reboot", "n1").code == 0
        }
        // Its connections stay open, as after a power cut.
        #expect(kill(try #require(nodes[1].agent).id, SIGSTOP) == 0)
        #expect(try await nodes[0].stop() == 0)
        nodes[1].kill()
        try await nodes[0].start()
        try await nodes[0].putObject("/after", "2")
      }
    }

    @Test("Of two servers, the standby takes writes while the voter is in maintenance or off")
    func twoServers() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        try await nodes[1].putObject("/before", "1")
        try await eventually("the dry run knows that n2 can take the vote") {
          try await nodes[0].run("maintenance", "enter", "n1", "--dry-run").code == 0
        }
        let entered = try await nodes[0].succeed("maintenance", "enter", "n1", "--timeout", "2m")
        #expect(entered.contains("n1 may be switched off: n2 votes in its place"), "\(entered)")
        nodes[0].kill()
        try await nodes[1].putObject("/meanwhile", "2")
        try await nodes[0].start()
        try await nodes[1].succeed("maintenance", "exit", "n1", "--timeout", "2m")
        try await eventually("n1 votes again") {
          let status = try await nodes[0].status()
          return role("n1", status) == "voter" && status.pending == nil
        }
        #expect(try await nodes[0].objects().objects.count == 2)

        try await eventually("n2 is fit") {
          try await nodes[0].run("what-if", "reboot", "n1").code == 0
        }
        #expect(try await nodes[0].stop() == 0)
        try await nodes[1].putObject("/afterwards", "3")
        // Now n2 has the only vote, and no standby to lend it to.
        let needed = try await nodes[1].run("maintenance", "enter", "n2")
        #expect(needed.code == 3 && needed.out.contains("do not switch off n2: "), "\(needed)")
      }
    }

    @Test("Without a standby, a voter keeps its vote in maintenance, and the operator is warned")
    func keepsItsVote() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let status = try await nodes[0].status()
        let voter = try #require(nodes.first { $0.name != status.leader })
        let entered = try await voter.run("maintenance", "enter", voter.name, "--for", "1h")
        #expect(entered.code == 0, "\(entered)")
        #expect(
          entered.out.contains("\(voter.name) keeps its vote")
            && entered.out.contains("not one more node can be lost"), "\(entered)")
        let unknown = try await voter.run("maintenance", "enter", "nobody")
        #expect(unknown.code == 6, "\(unknown)")
        let nonsense = try await voter.run("maintenance", "enter", "n1", "--for", "0")
        #expect(nonsense.code == 2, "\(nonsense)")
      }
    }

    @Test("Maintenance with a time limit ends by itself")
    func endsByItself() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        try await nodes[0].succeed("maintenance", "enter", "n2", "--for", "1s")
        try await eventually("maintenance has ended") {
          try await nodes[0].events().last?.type == "maintenance.exited"
        }
      }
    }

    @Test("Settings apply to the whole cluster, and roles follow them")
    func policy() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        #expect(try await nodes[0].run("policy").lines.contains { $0.hasPrefix("voters ") })
        try await nodes[1].succeed("set", "voters", "1")
        try await eventually("one node votes") {
          let status = try await nodes[2].status()
          return status.masters.count == 1 && status.standbys.count == 2
        }
        try await nodes[1].succeed("set", "voters", "3", "--reason", "back")
        try await nodes[1].succeed("set", "suspect-after", "5s")
        try await eventually("three nodes vote again") {
          try await nodes[2].status().highAvailability
        }
        let json = try await nodes[2].run("policy", "-o", "json")
        #expect(json.out.contains("\"suspectAfterMilliseconds\" : 5000"), "\(json)")
        for invalid in [
          ["voters", "2"], ["voters", "x"], ["standbys", "99"], ["suspect-after", "1s"],
          ["spread", "maybe"], ["colour", "red"],
        ] {
          let outcome = try await nodes[0].run("set", invalid[0], invalid[1])
          #expect(outcome.code == 2, "\(invalid): \(outcome)")
        }
      }
    }
  }
}
