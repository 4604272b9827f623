// A new cluster continues the history of a lost one, with real processes and disks.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("A new cluster from an old one's history")
  struct ImportTests {
    /// Imports an exported history on a stopped node, as the start of a new cluster.
    private func seed(_ node: Node, from file: String) async throws -> CommandResult {
      try await node.run(
        "import", file, "--seed", "--name", node.name, "--address", node.address, "--reason",
        "all lost")
    }

    /// Returns a cluster of three nodes, an unused token and an export of the history.
    private func oldCluster(_ sandbox: Sandbox) async throws -> (
      nodes: [Node], token: String, file: String
    ) {
      let nodes = try await sandbox.startCluster(3)
      let token = String(try await nodes[0].succeed("add-node", "--format", "token").prefix(32))
      let file = sandbox.directory.appendingPathComponent("old.muster").path
      try await nodes[0].succeed("export", file)
      return (nodes, token, file)
    }

    @Test("The new cluster has the old history, and admits new nodes but no members of the old one")
    func goesOn() async throws {
      try await withSandbox { sandbox in
        let (old, token, file) = try await oldCluster(sandbox)
        let before = try await old[0].events()
        let last = try #require(before.last)
        for node in old { node.kill() }
        // m1 has n1's address, which the other old nodes dial.
        let m1 = sandbox.addNode("m1", (old[0].address, []))
        let made = try await seed(m1, from: file)
        try #require(made.code == 0, "\(made)")
        #expect(made.out.contains("up to index \(last.index)"), "\(made)")
        try await m1.start()
        let m2 = try await sandbox.startNode("m2")
        try await m1.admit(m2)

        for node in [m1, m2] {
          let events = try await node.events()
          // The export has left out the digest of the open invitation.
          let same = try #require(before.lastIndex { $0.type == "token.issued" })
          #expect(events.prefix(same).map(\.hash) == before.prefix(same).map(\.hash))
          #expect(events.prefix(before.count).map(\.commandId) == before.map(\.commandId))
          try #require(events.count > before.count + 1)
          let seam = events[before.count]
          #expect(seam.type == "cluster.imported" && seam.reason == "all lost")
          #expect(events[before.count + 1].type == "leader.elected")
          let past = try await node.succeed("status", "--at", "\(last.index)", "-o", "json")
          let exported = try await node.succeed(
            "status", "--at", "\(last.index)", "-o", "json", "--file", file)
          #expect(past == exported)
        }
        let verified = try await m2.succeed("verify", "--cluster")
        #expect(verified.contains("2 of 2 replicas have one history"))
        #expect(try await m2.succeed("replay").contains("identical with the agent's state"))
        let why = try await m2.succeed("why", "n2")
        #expect(why.contains("left behind at index \(last.index + 1)"), "\(why)")
        #expect(why.contains("imported from cluster"), "\(why)")

        // Two of the old nodes start again, and are a majority of the old cluster.
        for node in old[1...] { try node.launch() }
        try await eventually("the old nodes have a leader of their own") {
          try await old[1].run("status", "--wait-ready", "--timeout", "1s").code == 0
        }
        let newStatus = try await m1.status()
        let oldStatus = try await old[1].status()
        #expect(
          newStatus.nodes.map(\.name) == ["m1", "m2"]
            && oldStatus.nodes.map(\.name) == ["n1", "n2", "n3"])
        #expect(newStatus.cluster != oldStatus.cluster)
        try await eventually("the old leader reports that n1 is unreachable") {
          try await old[1].status().nodes.first?.status == "NotReady"
        }
        let check = try await m1.invitation().split(separator: "/")
        let spent = try await sandbox.startNode("x").run(
          "join", "\(check[0])/\(token)/\(check[2])")
        #expect(spent.code == 6 && spent.err.contains("knows no such token"), "\(spent)")
        let member = try await old[1].run("join", try await m1.invitation())
        #expect(member.code == 3, "\(member)")
        try await old[1].succeed("leave", "--local")
        try await m1.admit(old[1])
        #expect(try await m1.status().nodes.map(\.name) == ["m1", "m2", "n2"])
        #expect(try await m1.succeed("diff", "HEAD", file).contains("equal by hash through"))
      }
    }

    @Test(
      "Unsuitable files are refused, and so are nodes that run or that had other members")
    func refused() async throws {
      try await withSandbox { sandbox in
        let (old, _, file) = try await oldCluster(sandbox)
        func path(_ name: String) -> String { sandbox.directory.appendingPathComponent(name).path }
        try await old[0].succeed("export", "--redact", path("redacted"))
        try await old[0].succeed("export", "--range", "3..", path("part"))
        let bytes = try Data(contentsOf: URL(fileURLWithPath: file))
        try bytes.prefix(200).write(to: URL(fileURLWithPath: path("cut")))
        try (Data("muster-history 2\n".utf8) + bytes.dropFirst(17).dropLast(36)).write(
          to: URL(fileURLWithPath: path("future")))
        let fresh = sandbox.addNode("m1")
        for (name, code, message) in [
          ("redacted", 1, "without --redact"), ("part", 1, "without --range"),
          ("cut", 65, "damaged"), ("future", 65, "newer version"), ("none", 1, "no such file"),
        ] as [(String, Int32, String)] {
          let outcome = try await seed(fresh, from: path(name))
          #expect(outcome.code == code && outcome.err.contains(message), "\(name): \(outcome)")
        }
        let data = try FileManager.default.contentsOfDirectory(atPath: fresh.data)
        #expect(data == ["agent.lock"])

        let inUse = try await seed(old[0], from: file)
        #expect(inUse.code == 1 && inUse.err.contains("another agent runs there"), "\(inUse)")
        #expect(inUse.err.contains("name a new directory: --data-dir NEW"), "\(inUse)")
        old[0].kill()
        let over = try await seed(old[0], from: file)
        #expect(over.code == 3 && over.err.contains("other members (n2, n3)"), "\(over)")
        #expect(over.err.contains("name a new directory (--data-dir NEW)"), "\(over)")
        try await old[0].start()
        let early = try await seed(fresh, from: file)
        #expect(early.code == 3 && early.err.contains("add --force"), "\(early)")
        for node in old { node.kill() }
        #expect(try await seed(fresh, from: file).code == 0)
        let twice = try await seed(fresh, from: file)
        #expect(twice.code == 3 && twice.err.contains("had other members"), "\(twice)")
        try await fresh.start()
      }
    }

    @Test("From a damaged backup all commands read the intact events, and say what is lost")
    func damaged() async throws {
      try await withSandbox { sandbox in
        let old = try await sandbox.startNode("n1")
        for _ in 0..<4 { try await old.succeed("add-node") }
        let file = sandbox.directory.appendingPathComponent("backup").path
        try await old.succeed("export", file)
        let last = try #require(try await old.events().last).index
        let bytes = try Data(contentsOf: URL(fileURLWithPath: file))
        let tools = [
          ["events"], ["verify"], ["status"], ["nodes"], ["why", "ha"], ["diff", "1", "HEAD"],
          ["export", "-"],
        ]
        try bytes.dropLast().write(to: URL(fileURLWithPath: file))
        for arguments in tools {
          let outcome = try await old.run(arguments + ["--file", file])
          #expect(outcome.code == (arguments == ["verify"] ? 65 : 0), "\(arguments): \(outcome)")
          #expect(
            outcome.err.contains("its last 1 byte is missing. No event is lost"), "\(outcome)")
        }
        try bytes.dropLast(40).write(to: URL(fileURLWithPath: file))
        for arguments in tools {
          let outcome = try await old.run(arguments + ["--file", file])
          #expect(outcome.code == 65 && outcome.err.contains("Event \(last) is lost"), "\(outcome)")
        }
        old.kill()
        let fresh = sandbox.addNode("m1")
        let made = try await seed(fresh, from: file)
        #expect(made.code == 65 && made.err.contains("Event \(last) is lost"), "\(made)")
        #expect(made.out.contains("up to index \(last - 1)"), "\(made)")
        try await fresh.start()
        #expect(try await fresh.run("verify").code == 0)
      }
    }

    @Test("An import that is killed at any step leaves the old cluster or the new one intact")
    func killed() async throws {
      try await withSandbox { sandbox in
        let other = try await sandbox.startNode("n1")
        for _ in 0..<5 { try await other.succeed("add-node") }
        let file = sandbox.directory.appendingPathComponent("old.muster").path
        try await other.succeed("export", file)
        other.kill()
        // The node has run before, and is a cluster of its own.
        let node = try await sandbox.startNode("m1")
        let own = try await node.status().cluster
        _ = try await node.stop()
        var isNew = false
        for step in ["check", "it holds", "write the log", "put it", "put it", "Cluster"] {
          let seeding = try node.startCommand("import", file, "--seed")
          while seeding.process.isRunning, !(seeding.err + seeding.out).contains(step) {}
          seeding.end()
          seeding.process.waitUntilExit()
          let said = seeding.err + seeding.out
          #expect(said.contains("own cluster ends") || !said.contains("write the log"))
          try await node.start()
          let status = try await node.status()
          #expect(status.nodes.map(\.name) == ["m1"])
          isNew = status.cluster != own
          #expect(try await node.events().contains { $0.type == "cluster.imported" } == isNew)
          #expect(try await node.run("verify").code == 0)
          _ = try await node.stop()
          if isNew { break }
        }
        #expect(isNew, "no import was completed")
        let archive = try FileManager.default.contentsOfDirectory(atPath: node.data + "/archive")
        #expect(archive.count == 1)
        let kept = try #require(node.archived("log-\(own)-before-new-cluster-"))
        let old = try await node.succeed("events", "--file", kept)
        #expect(old.contains("cluster \(own) with m1"))
      }
    }
  }
}
