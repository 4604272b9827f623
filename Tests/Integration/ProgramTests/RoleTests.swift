// `muster role` changes workers into control-plane nodes, and back.

import Foundation
import Testing

extension Program {
  @Suite("Node roles")
  struct RoleTests {
    static let killDelays = [0, 30, 80, 150, 250, 400]

    private func statusRow(_ name: String, _ node: Node) async throws -> StatusAnswer.StatusRow {
      try #require(try await node.status().nodes.first { $0.name == name })
    }

    private func exists(_ node: Node, _ path: String) -> Bool {
      FileManager.default.fileExists(atPath: node.data + "/" + path)
    }

    /// Returns the names of the cluster's logs that the node has archived.
    private func archivedLogs(_ node: Node) async throws -> [String] {
      guard exists(node, "archive") else { return [] }
      let cluster = try await node.status().cluster
      return try FileManager.default.contentsOfDirectory(atPath: node.data + "/archive")
        .filter { $0.hasPrefix("log-\(cluster)") }
    }

    /// Starts the control-plane nodes n1 and n2, and the worker w1.
    private func startClusterWithWorker(_ sandbox: Sandbox) async throws -> (
      nodes: [Node], worker: Node
    ) {
      let nodes = try await sandbox.startCluster(2)
      let worker = try await sandbox.startNode("w1")
      try await nodes[0].admit(worker, worker: true)
      return (nodes, worker)
    }

    @Test("A promoted worker votes, and the cluster survives the loss of another node")
    func promotion() async throws {
      try await withSandbox { sandbox in
        let (nodes, worker) = try await startClusterWithWorker(sandbox)
        let id = try await statusRow("w1", nodes[0]).id
        let result = try await nodes[1].run("role", "w1", "control-plane", "--reason", "growth")
        #expect(
          result.code == 0 && result.out.contains("w1 is a server now."), "\(result)")
        try await eventually("it votes, and the cluster is highly available") {
          let status = try await worker.status()
          let own = status.nodes.first { $0.name == "w1" }
          return status.highAvailability && own?.datastoreRole == "voter" && own?.id == id
            && own?.role == "control-plane"
        }
        #expect(exists(worker, "log") && exists(worker, "kubernetes/ca.key"))
        #expect(!exists(worker, "worker.json"))
        let event = try await nodes[0].events().first { $0.type == "node.promoted" }
        #expect(event?.actor == "\(userName)@n2" && event?.reason == "growth")
        let own = try await worker.succeed("config")
        #expect(own.contains("\(worker.address):16443") && !own.contains("tls-server-name"))

        let again = try await nodes[0].run("role", "w1", "control-plane")
        #expect(again.code == 0 && again.out.contains("already"), "\(again)")
        #expect(try await nodes[0].events().count { $0.type == "node.promoted" } == 1)

        nodes[0].kill()
        try await worker.succeed("add-node", "--timeout", "30s")
        #expect(try await worker.run("verify").code == 0)
      }
    }

    @Test("A demoted leader hands over, archives its log and deletes the CA's key")
    func demotion() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(4)
        let name = try #require(try await nodes[0].status().leader)
        let leader = try #require(nodes.first { $0.name == name })
        let caller = try #require(nodes.first { $0.name != name })
        let result = try await caller.run("role", name, "worker")
        #expect(
          result.code == 0 && result.out.contains("\(name) is a worker now."), "\(result)")
        #expect(result.err.contains("what if \(name) becomes a worker?"), "\(result)")
        let after = try await caller.status()
        #expect(after.leader != name && after.highAvailability)
        #expect(after.nodes.first { $0.name == name }?.role == "worker")
        #expect(!exists(leader, "kubernetes/ca.key") && exists(leader, "kubernetes/ca.crt"))
        #expect(!exists(leader, "log") && exists(leader, "worker.json"))
        #expect(try await archivedLogs(leader).count == 1)
        let provider = try String(
          contentsOfFile: leader.data + "/args/traefik/provider.yaml", encoding: .utf8)
        #expect(!provider.contains("\(leader.address):"))
        #expect(provider.contains("\(caller.address):16443"))
        // Its kubeconfig uses its own proxy, and the node's key.
        let config = try await leader.succeed("config")
        #expect(config.contains("tls-server-name") && config.contains("node.key"))
        let events = try await caller.events()
        let demoted = try #require(events.first { $0.type == "node.demoted" })
        let steps = events.filter { $0.commandId == demoted.commandId }.map(\.type)
        #expect(steps == ["role.assigned", "roles.settled", "node.demoted"])

        // A worker cannot change its own role.
        for role in ["control-plane", "worker"] {
          let own = try await leader.run("role", name, role)
          #expect(own.code == 6 && own.err.contains("server"), "\(own)")
        }
        #expect(try await leader.stop() == 0)
        try await leader.start()
        #expect(try await statusRow(name, leader).role == "worker")

        // It is promoted again, and receives the whole log.
        let back = try await caller.run("role", name, "control-plane")
        #expect(back.code == 0, "\(back)")
        try await eventually("all four are control-plane nodes again") {
          let status = try await leader.status()
          return status.nodes.allSatisfy { $0.role == "control-plane" && $0.datastoreRole != nil }
            && status.pending == nil && status.highAvailability
        }
        try await eventually("all replicas have the same history") {
          try await caller.run("verify", "--cluster").code == 0
        }
      }
    }

    @Test("A node that was demoted while it was down learns this from any member that it knows")
    func demotedWhileAway() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let name = try #require(try await nodes[0].status().leader)
        let leader = try #require(nodes.first { $0.name == name })
        let others = nodes.filter { $0.name != name }
        let away = others[0]
        let other = others[1]
        let agent = try #require(away.agent)
        try await eventually("it is demoted while it is paused") {
          kill(agent.id, SIGCONT)
          guard try await leader.status().highAvailability else { return false }
          // It can be demoted, since it was in contact a moment ago. If this takes too long, retry.
          kill(agent.id, SIGSTOP)
          let result = try await leader.run("role", away.name, "worker", "--timeout", "1s")
          return result.code == 7 && result.err.contains("recorded: ")
            && result.err.contains("it goes on by itself")
        }
        away.kill()
        let dead = try await leader.run("role", away.name, "control-plane", "--timeout", "1s")
        #expect(dead.code == 5, "\(dead)")
        // Of the two nodes that it knows, one becomes a worker and the other leaves. It does not
        // know the new leader.
        let newcomer = try await sandbox.startNode("n4")
        try await leader.admit(newcomer)
        try await newcomer.succeed("role", other.name, "worker")
        try await leader.succeed("leave")
        #expect(try await newcomer.status().leader == "n4")
        try away.launch()
        try await eventually("it serves as a worker") {
          let result = try await away.run("status", "--format", "json")
          guard result.code == 0 else { return false }
          let status = try JSONDecoder().decode(StatusAnswer.self, from: Data(result.out.utf8))
          return status.nodes.first { $0.name == away.name }?.role == "worker"
            && !exists(away, "kubernetes/ca.key") && !exists(away, "log")
        }
        try await eventually("the cluster reports it as ready") {
          try await statusRow(away.name, newcomer).status == "Ready"
        }
      }
    }

    @Test("A node can demote itself")
    func selfDemotion() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let result = try await nodes[1].run("role", "n2", "worker")
        #expect(result.code == 0 && result.out.contains("n2 is a worker now."), "\(result)")
        #expect(try await statusRow("n2", nodes[1]).role == "worker")
        #expect(!exists(nodes[1], "kubernetes/ca.key"))
      }
    }

    @Test("Changes that would stop the cluster are refused, and so are unknown nodes and roles")
    func refusals() async throws {
      try await withSandbox { sandbox in
        let (nodes, worker) = try await startClusterWithWorker(sandbox)
        let unknown = try await nodes[0].run("role", "nobody", "worker")
        #expect(unknown.code == 6, "\(unknown)")
        let nonsense = try await nodes[0].run("role", "w1", "king")
        #expect(nonsense.code == 2, "\(nonsense)")
        #expect(try await worker.stop() == 0)
        let offline = try await nodes[0].run("role", "w1", "control-plane")
        #expect(offline.code == 5 && offline.err.contains("Nothing was changed"), "\(offline)")
        nodes[1].kill()
        let withoutSuccessor = try await nodes[0].run("role", "n1", "worker", "--timeout", "5s")
        #expect(withoutSuccessor.code == 3, "\(withoutSuccessor)")
        #expect(
          !(try await nodes[0].events()).contains {
            ["node.promoted", "node.demoted", "role.assigned"].contains($0.type) && $0.index > 8
          })
        let alone = try await sandbox.startNode("n9")
        let last = try await alone.run("role", "n9", "worker")
        #expect(last.code == 3 && last.err.contains("only server"), "\(last)")
      }
    }

    @Test(
      "A worker that is killed during its promotion restarts as a control-plane node",
      arguments: killDelays)
    func promotionKilled(_ milliseconds: Int) async throws {
      try await withSandbox { sandbox in
        let (nodes, worker) = try await startClusterWithWorker(sandbox)
        let change = try nodes[0].startCommand("role", "w1", "control-plane", "--timeout", "40s")
        try await eventually("the promotion is recorded, or the command ended") {
          try await nodes[0].events().contains { $0.type == "node.promoted" }
            || !change.process.isRunning
        }
        try await Task.sleep(for: .milliseconds(milliseconds))
        worker.kill()
        try worker.launch()
        let outcome = try await change.result()
        #expect(outcome.code == 0, "\(outcome)")
        try await eventually("three nodes vote") {
          guard try await worker.run("status").code == 0 else { return false }
          let status = try await worker.status()
          return status.highAvailability && status.pending == nil
            && status.nodes.allSatisfy { $0.datastoreRole == "voter" }
        }
        #expect(exists(worker, "kubernetes/ca.key") && !exists(worker, "worker.json"))
        #expect(try await nodes[0].events().count { $0.type == "node.promoted" } == 1)
      }
    }

    @Test(
      "A control-plane node that is killed during its demotion restarts as a worker",
      arguments: killDelays)
    func demotionKilled(_ milliseconds: Int) async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let change = try nodes[0].startCommand("role", "n3", "worker", "--timeout", "40s")
        try await eventually("the demotion is recorded, or the command ended") {
          try await nodes[0].events().contains { $0.type == "node.demoted" }
            || !change.process.isRunning
        }
        try await Task.sleep(for: .milliseconds(milliseconds))
        nodes[2].kill()
        try nodes[2].launch()
        let outcome = try await change.result()
        #expect(outcome.code == 0, "\(outcome)")
        try await eventually("it serves as a worker") {
          try await nodes[2].run("status", "--format", "json").code == 0
            && exists(nodes[2], "worker.json")
        }
        #expect(try await statusRow("n3", nodes[2]).role == "worker")
        #expect(!exists(nodes[2], "kubernetes/ca.key") && !exists(nodes[2], "log"))
        #expect(try await archivedLogs(nodes[2]).count == 1)
        #expect(try await nodes[0].events().count { $0.type == "node.demoted" } == 1)
      }
    }
  }
}
