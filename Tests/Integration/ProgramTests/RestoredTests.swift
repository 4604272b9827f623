// Nodes whose data directory is restored from an older snapshot.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("A node that is restored from an older snapshot")
  struct RestoredTests {
    /// Copies a node's data directory while its agent is paused.
    private func snapshot(_ node: Node) throws -> URL {
      let copy = node.directory.appendingPathComponent("\(node.name).snapshot")
      let agent = try #require(node.agent)
      _ = Foundation.kill(agent.id, SIGSTOP)
      defer { _ = Foundation.kill(agent.id, SIGCONT) }
      let data = URL(fileURLWithPath: node.data)
      try FileManager.default.createDirectory(
        at: copy, withIntermediateDirectories: false, attributes: [.posixPermissions: 0o700])
      // A restored socket would have no listener.
      for name in try FileManager.default.contentsOfDirectory(atPath: node.data)
      where !name.hasSuffix(".sock") {
        try FileManager.default.copyItem(
          at: data.appendingPathComponent(name), to: copy.appendingPathComponent(name))
      }
      return copy
    }

    /// Kills the agent, and starts it again with the data in `copy`.
    private func restore(_ node: Node, from copy: URL) throws {
      node.kill()
      try FileManager.default.removeItem(atPath: node.data)
      try FileManager.default.moveItem(at: copy, to: URL(fileURLWithPath: node.data))
      try node.launch()
    }

    @Test("The only voter fetches missing events from its standby, and leads again")
    func onlyVoter() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        let copy = try snapshot(nodes[0])
        for _ in 0..<2 { try await nodes[0].succeed("add-node") }
        let events = try await nodes[0].events()
        try await eventually("the standby has all events") {
          try await nodes[1].status().index >= events[events.count - 1].index
        }
        try restore(nodes[0], from: copy)
        try await nodes[0].succeed("status", "--wait-ready", "--timeout", "30s")
        try await nodes[0].succeed("add-node")
        let now = try await nodes[0].events()
        #expect(now.prefix(events.count).map(\.hash) == events.map(\.hash))
      }
    }

    @Test("If only the datastore lacks a majority, the printed advice ends in a write")
    func onlyDatastore() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        try await nodes[0].putObject("/before", "1")
        try await nodes[0].succeed("status", "--wait-available", "--timeout", "2m")
        for node in nodes { #expect(try await node.objects().objects.count == 1) }
        #expect(try await nodes[1].stop() == 0)
        nodes[0].kill()
        try FileManager.default.removeItem(atPath: nodes[1].data + "/log/datastore")
        // If n3 still led, n2 would fetch the objects from it.
        try await eventually("the datastore of n3 has no leader") {
          try await nodes[2].run("datastore", "status").out.contains("without a leader")
        }
        try await nodes[1].start()
        try await nodes[1].waitForPlan(3, "Next, on n3:\n  muster recover\n")
        let plan = try await nodes[2].waitForPlan(3, "cannot elect one without n1")
        #expect(plan.out.contains("only n1 had") && plan.out.contains("recover --accept-loss"))
        let removal = try await nodes[2].run("remove-node", "n1", "--dry-run")
        #expect(removal.out.contains("n1 may have the only copy"), "\(removal)")
        #expect(!removal.out.contains("nothing can be decided"), "\(removal)")
        // It is hardest on the leader, which hands over whenever else it stops.
        let entered = try await nodes[2].run("maintenance", "enter", "n2", "--timeout", "2m")
        #expect(entered.code == 3 && entered.out.contains("do not switch off n2"), "\(entered)")
        try await eventually("n3 leads") { try await nodes[2].status().leader == "n3" }
        // A new leader appends events, and a recovery whose plan they outdate asks to be repeated.
        try await eventually("n3 recovers") {
          let outcome = try await nodes[2].run("recover", "--accept-loss", "--yes")
          try #require(outcome.code == 0 || outcome.err.contains("changed meanwhile"), "\(outcome)")
          return outcome.code == 0
        }
        try await nodes[1].putObject("/after", "2")
        #expect(try await nodes[1].objects().objects.count == 2)
      }
    }

    @Test(
      "If the node with newer events is gone, the others say so and can do without it",
      arguments: ["recover", "repair"])
    func goneForGood(command: String) async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let leader = try #require(try await nodes[0].status().leader)
        let gone = try #require(nodes.first { $0.name == leader })
        let rest = nodes.filter { $0 !== gone }
        let copy = try snapshot(rest[0])
        // The other nodes remember this start, but the copy does not.
        #expect(try await rest[0].stop() == 0)
        try await rest[0].start()
        gone.kill()
        try restore(rest[0], from: copy)
        try await eventually("\(rest[1].name) says why nobody leads") {
          let repair = try await rest[1].run("repair")
          return repair.code == 65 && repair.out.contains("\(rest[0].name) does not vote")
            && repair.out.contains("\(gone.name) may have newer events")
            && repair.err.contains("muster recover")
        }
        try await eventually("\(rest[0].name) says so, too") {
          try await rest[0].succeed("status").contains("no leader: \(rest[0].name) does not vote")
        }
        let doctor = try await rest[0].run("doctor")
        #expect(doctor.out.contains("muster recover"), "\(doctor.out)")
        guard command == "repair" else {
          try await rest[1].waitForPlan(0, "any later events that only \(gone.name) had")
          try await rest[1].succeed("recover", "--yes")
          try await rest[0].succeed("add-node")
          try await rest[0].succeed("verify", "--cluster")
          return
        }
        let done = try await rest[0].succeed("repair", "--accept-loss", "--yes")
        #expect(done.contains("leads"), "\(done)")
        try await rest[0].succeed("add-node")
        let again = try await rest[0].run("repair", "--accept-loss", "--yes")
        #expect(again.code != 0 && again.err.contains("nothing was given up"), "\(again)")
      }
    }
  }
}
