import Foundation
import Testing

extension ProgramInTrouble {
  /// Rebuilt machines join again under their old names.
  @Suite("Replacing a node", .serialized)
  struct ReplaceTests {
    /// Empties the machine's disk, and starts it with the same name and address.
    private func rebuild(_ node: Node) async throws {
      node.kill()
      try FileManager.default.removeItem(atPath: node.data)
      try await node.start()
    }

    @Test("A rebuilt voter replaces its old entry in one event, and three nodes vote again")
    func voter() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let before = try await nodes[0].status()
        let name = try #require(before.leader)
        let old = before.nodes.first { $0.name == name }?.id
        let rebuilt = try #require(nodes.first { $0.name == name })
        let others = nodes.filter { $0.name != name }
        try await rebuild(rebuilt)
        // The new leader decides which nodes count as alive. Every other node has to ask it.
        var follower: Node?
        try await eventually("another node leads") {
          let leader = try await others[0].status().leader
          follower = others.first { $0.name != leader }
          return leader != nil && leader != name
        }
        let asked = try #require(follower)
        let string = try await asked.invitation()
        let plain = try await rebuilt.run("join", string)
        #expect(plain.code == 6 && plain.err.contains("--replace \(name)"), "\(plain)")
        // The old node counts as alive until it has been out of contact for 30 s.
        let early = try await rebuilt.run("join", string, "--replace", name, "--dry-run")
        #expect(early.code == 3 && early.err.contains("\(name) was heard from"), "\(early)")
        try await eventually("the old node is out of reach", within: .seconds(90)) {
          try await rebuilt.run("join", string, "--replace", name, "--dry-run").code == 0
        }
        let joined = try await rebuilt.succeed("join", string, "--replace", name)
        #expect(joined.hasSuffix("Successfully joined the cluster.\n"))
        try await eventually("three vote again, the new node among them") {
          let status = try await asked.status()
          return status.highAvailability && status.masters.count == 3 && status.nodes.count == 3
            && status.nodes.contains { $0.name == name && $0.id != old && $0.status == "Ready" }
        }
        let events = try await asked.events()
        #expect(events.count { $0.type == "node.replaced" } == 1)
        #expect(events.count { $0.type == "node.removed" } == 0)
        let again = try await rebuilt.succeed("join", string, "--replace", name)
        #expect(again.hasSuffix("Successfully joined the cluster.\n"))
        let why = try await asked.succeed("why", name)
        #expect(why.contains("node.replaced"), "\(why)")
        try await asked.succeed("verify", "--cluster")
        try await asked.succeed("replay")
      }
    }

    @Test("A worker that left can be replaced at once, and one that moved reports its new address")
    func worker() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let w1 = try await sandbox.startNode("w1")
        try await n1.admit(w1, worker: true)
        try await w1.succeed("leave")
        let string = try await n1.invitation()
        try await w1.succeed("join", string, "--worker", "--replace", "w1")
        #expect(try await n1.status().nodes.count { $0.name == "w1" } == 1)

        #expect(try await w1.stop() == 0)
        w1.address = Sandbox.makeAddress()
        try await w1.start()
        try await eventually("the log has the worker's new address") {
          try await n1.succeed("nodes", "-o", "wide").contains(w1.address)
        }
        try await eventually("the worker is ready") {
          try await n1.status().nodes.filter { $0.name == "w1" }.map(\.status) == ["Ready"]
        }
        #expect(try await n1.events().last { $0.type == "endpoint.refreshed" }?.actor == "w1")
        // The worker reports its address only once.
        let count = try await n1.events().count { $0.type == "endpoint.refreshed" }
        #expect(try await w1.stop() == 0)
        try await w1.start()
        #expect(try await n1.events().count { $0.type == "endpoint.refreshed" } == count)
      }
    }
  }
}
