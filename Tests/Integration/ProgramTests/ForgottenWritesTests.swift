// Real nodes whose disk is put back to a snapshot after only objects were written.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("Forgotten writes")
  struct ForgottenWritesTests {
    /// Copies the datastore of a node that runs, as a snapshot of its disk does.
    private func snapshot(_ node: Node) throws {
      let agent = try #require(node.agent)
      kill(agent.id, SIGSTOP)
      defer { kill(agent.id, SIGCONT) }
      try FileManager.default.copyItem(
        atPath: node.data + "/log/datastore", toPath: node.data + ".snapshot")
    }

    private func putBack(_ node: Node) throws {
      node.kill()
      try FileManager.default.removeItem(atPath: node.data + "/log/datastore")
      try FileManager.default.moveItem(
        atPath: node.data + ".snapshot", toPath: node.data + "/log/datastore")
    }

    private func put(_ key: String, on node: Node) async throws {
      try await eventually("\(node.name) takes \(key)") {
        (try? await node.putObject(key, "1")) != nil
      }
    }

    private func keys(of node: Node) async throws -> [String]? {
      (try? await node.objects())?.objects.map { String(decoding: $0.key, as: UTF8.self) }
    }

    @Test("A node with an old copy says so, and counts only when it has the writes again")
    func oldCopy() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        for node in nodes { try await put("/first", on: node) }
        nodes[2].kill()
        for node in nodes[...1] { try snapshot(node) }
        try await put("/later", on: nodes[0])
        // The leader knows at once what its follower acknowledged. The reverse takes a second.
        var isFirstLeader = false
        try await eventually("n1 or n2 leads the datastore") {
          let status = try await nodes[0].run("datastore", "status").out
          isFirstLeader = status.contains("n1 (leader)")
          return isFirstLeader || status.contains("n2 (leader)")
        }
        let (leader, restored) = isFirstLeader ? (nodes[0], nodes[1]) : (nodes[1], nodes[0])
        try await put("/later", on: leader)
        try putBack(restored)
        try await restored.start()
        try await eventually("\(restored.name) knows what it lacks") {
          restored.log.contains("lacks objects that it had acknowledged")
        }
        try await eventually("status does not count \(restored.name)") {
          try await leader.status().observed?.healthy.contains(restored.name) == false
        }
        try await nodes[2].start()
        try await leader.succeed("status", "--wait-available", "--timeout", "60s")
        leader.kill()
        try await eventually("the other two serve all writes") {
          try await keys(of: restored) == ["/first", "/later"]
        }
      }
    }

    @Test("A standby leaves only once the voter has the writes again that it forgot")
    func standbyLeaves() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        let voter = nodes[0]
        let standby = nodes[1]
        try await put("/first", on: standby)
        try snapshot(voter)
        try await put("/later", on: standby)
        try putBack(voter)
        try await voter.start()
        try await eventually("the standby has left") {
          try await standby.run("leave", "--yes", "--force").code == 0
        }
        try await eventually("the voter serves all writes") {
          try await keys(of: voter) == ["/first", "/later"]
        }
      }
    }

    @Test("An old copy that is written over open records ends the datastore, and loses nothing")
    func overwritten() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let url = URL(filePath: node.data + "/log/datastore/records-1/data.mdb")
        var copies: [Data] = []
        for key in ["/a", "/b"] {
          try await put(key, on: node)
          #expect(try await node.stop() == 0)
          copies.append(try Data(contentsOf: url))
          try await node.start()
        }
        try await put("/c", on: node)
        try FileHandle(forWritingTo: url).write(contentsOf: copies[0])
        try await eventually("health fails") {
          try await node.run("health").out.contains("an older copy was written over")
        }
        #expect(try await node.stop() == 0)
        try await node.start()
        try await eventually("the log has what the copy lacks") {
          try await keys(of: node) == ["/a", "/b", "/c"]
        }
      }
    }

    @Test("A node that returns with another history sets it aside, and is named")
    func twoHistories() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        for node in nodes { try await put("/first", on: node) }
        try snapshot(nodes[1])
        nodes[2].kill()
        // A node's disk learns with the next write that the one before is committed.
        for _ in 0..<3 { try await put("/only-on-n1", on: nodes[0]) }
        nodes[0].kill()
        try putBack(nodes[1])
        for node in nodes[1...] { try node.launch() }
        try await put("/later", on: nodes[1])
        try await nodes[0].start()
        try await eventually("n1 has the objects of the others") {
          try await keys(of: nodes[0]) == ["/first", "/later"]
        }
        try await eventually("n2 names n1, and where its objects are") {
          let status = try await nodes[1].run("datastore", "status").out
          return status.contains("n1 had other objects") && status.contains("datastore-diverged-")
        }
        try await eventually("verify finds the same objects") {
          try await nodes[1].run("verify", "--cluster").out.contains("the same on n1 n2 n3")
        }
        #expect(try await nodes[1].run("recover").out.contains("Next, on n1:"))
        let kept = try #require(nodes[0].archived("datastore-diverged-"))
        try await eventually("recover says how to save them") {
          try await nodes[0].run("recover").out.contains("cp -aT \(kept)")
        }
      }
    }
  }
}
