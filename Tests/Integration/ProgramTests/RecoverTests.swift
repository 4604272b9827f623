// `muster recover` and `muster rejoin` with real agents.

import EtcdTestClient
import Foundation
import Testing

extension Node {
  fileprivate func file(_ name: String) throws -> String {
    try String(contentsOfFile: "\(data)/\(name)", encoding: .utf8)
  }

  /// Returns the value of a key, once this node's datastore answers.
  fileprivate func object(_ key: String) async throws -> String? {
    var value: String?
    try await eventually("the datastore of \(name) answers") {
      do { value = try await datastore().get(key) } catch { return false }
      return true
    }
    return value
  }

  /// Waits until this worker's provider.yaml lists exactly these nodes.
  fileprivate func waitForServers(_ nodes: [Node]) async throws {
    try await eventually("\(name) uses \(nodes.map(\.name))") {
      let text = try file("args/traefik/provider.yaml")
      return text.components(separatedBy: "- address: ").count == nodes.count + 1
        && nodes.allSatisfy { text.contains($0.address + ":") }
    }
  }

  /// Waits until `recover --dry-run` exits with that code and says that text.
  @discardableResult
  func waitForPlan(_ code: Int32, _ text: String) async throws -> Program.CommandResult {
    var plan = try await run("recover", "--dry-run")
    try await eventually("the plan of \(name) says: \(text); at first: \(plan)") {
      if plan.code == code, (plan.out + plan.err).contains(text) { return true }
      plan = try await run("recover", "--dry-run")
      return false
    }
    return plan
  }
}

extension Sandbox {
  /// Adds a node whose agent has the directory `DATA.disk` mounted in its data directory.
  fileprivate func addNode(_ name: String, withDiskAt place: String) throws -> Node {
    let node = addNode(name)
    for directory in [node.data, node.data + ".disk", "\(node.data)/\(place)"] {
      try FileManager.default.createDirectory(
        atPath: directory, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700]
      )
    }
    let mount = "mount --bind \(node.data).disk \(node.data)/\(place) && exec \"$@\""
    node.launcher = ["/usr/bin/env", "unshare", "--mount", "sh", "-c", mount, "sh"]
    return node
  }
}

extension ProgramInTrouble {
  @Suite("Recovery in place", .serialized)
  struct RecoverTests {
    @Test("The last node goes on as the same cluster; ghosts are turned away, and rejoin")
    func lastNode() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let n1 = nodes[0]
        let n2 = nodes[1]
        let n3 = nodes[2]
        let worker = try await sandbox.startNode("w1")
        try await n1.admit(worker, worker: true)
        try await n2.datastore().put("kept", "before")
        #expect(try await n3.object("kept") == "before")
        let refused = try await n3.run("recover", "--yes")
        #expect(refused.code == 3 && refused.err.contains("nothing was changed"), "\(refused)")
        #expect(refused.out.hasPrefix("Found: the cluster has a quorum and works"), "\(refused)")
        let stale = try await n3.invitation()
        let before = try await n3.status()
        let secrets = try ["kubernetes/ca.key", "identity/node.key", "kubeconfig"].map(n3.file)
        for node in [n1, n2] { node.kill() }

        try await n3.waitForPlan(0, "any later events and objects that only n1 and n2 had")
        try await worker.waitForPlan(6, "reaches no leader")
        let declined = try await n3.run("recover", input: "no\n")
        #expect(declined.code == 1 && declined.err.contains("nothing was changed"), "\(declined)")
        try await n3.succeed("recover", "--reason", "fire", input: "yes\n")
        let after = try await n3.status()
        #expect(after.cluster == before.cluster && after.leader == "n3")
        #expect(
          try ["kubernetes/ca.key", "identity/node.key", "kubeconfig"].map(n3.file) == secrets)
        #expect(try await n3.events().first { $0.type == "cluster.recovered" }?.reason == "fire")
        #expect(try await n3.object("kept") == "before")
        try await n3.datastore().put("kept", "after")
        try await worker.waitForServers([n3])
        #expect(try await sandbox.startNode("n4").run("join", stale).code != 0)

        // Together they are a majority of the old voters.
        for node in [n1, n2] { try node.launch() }
        for node in [n1, n2] {
          try await eventually("\(node.name) says why it is turned away") {
            try await node.run("status").err.contains("recovered without this node")
          }
        }
        #expect(try await n1.run("doctor").out.contains("muster rejoin"))
        try await n1.succeed("rejoin")
        #expect(try await n1.object("kept") == "after")
        let archive = try #require(n1.archived("log-\(before.cluster)-before-rejoin-"))
        #expect(try await n1.succeed("events", "--file", archive).contains("datastore.founded"))
        #expect(try await n1.succeed("why", "n1").contains("lost in a recovery"))
        let rotation = try await n3.run("kubernetes", "rotate-ca")
        #expect(rotation.code == 3 && rotation.err.contains("remove-node n2"), "\(rotation)")
        try await n3.succeed("remove-node", "n2")
        let removed = try await n2.run("rejoin")
        #expect(removed.code == 3 && removed.err.contains("removed or replaced"), "\(removed)")
        try await worker.waitForServers([n1, n3])
        try await n3.succeed("verify", "--cluster")
      }
    }

    @Test(
      "Logs on disks of their own stay there, and what only a lost node has is named and kept",
      .needsUnshare("--mount", "true"))
    func ownDisks() async throws {
      try await withSandbox { sandbox in
        let nodes = try [("n1", "log"), ("n2", "log/datastore")].map { name, directory in
          try sandbox.addNode(name, withDiskAt: directory)
        }
        let n1 = nodes[0]
        let n2 = nodes[1]
        for node in nodes { try await node.start() }
        try await n1.admit(n2)
        try await n1.datastore().put("key", "shared")
        #expect(try await n2.object("key") == "shared")
        #expect(try await n2.stop() == 0)
        try await n1.datastore().put("key", "only on n1")
        n1.kill()
        try n2.launch()
        try await n2.waitForPlan(0, "Afterwards")
        let alone = try await n2.run("leave", "--local", "--dry-run")
        #expect(alone.err.contains("To keep the cluster instead: muster recover"), "\(alone)")
        try await n2.succeed("recover", "--yes")

        try n1.launch()
        try await n1.waitForPlan(1, "the cluster was recovered without n1")
        let rejoin = try await n1.run("rejoin")
        let kept = try #require(n1.archived("log-\(try await n2.status().cluster)-before-rejoin-"))
        #expect(rejoin.err.contains("revision") && rejoin.out.contains(kept), "\(rejoin)")
        #expect(try await n1.object("key") == "shared")
        #expect(FileManager.default.fileExists(atPath: n1.data + ".disk/datastore/log-1"))
        #expect(FileManager.default.fileExists(atPath: n2.data + ".disk/log-1"))

        let key = try n2.file("kubernetes/ca.key")
        let cluster = try await n2.status().cluster
        try await n2.succeed("leave", "--local", "--force")
        let left = try #require(n2.archived("log-\(cluster)-before-leave-"))
        #expect(try String(contentsOfFile: left + "/ca.key", encoding: .utf8) == key)
      }
    }

    @Test(
      "Without an agent, recover changes nothing, and its advice brings a node without log back")
    func withoutAgent() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        let node = nodes[1]
        #expect(try await node.stop() == 0)
        try await node.waitForPlan(1, "its log is intact")
        #expect(try await node.run("leave", "--local").code == 1)
        try FileManager.default.removeItem(atPath: node.data + "/log")
        let guide = try await node.run("recover", "--yes")
        #expect(guide.code == 1 && guide.out.contains("\n  muster leave --local"), "\(guide)")
        try await node.succeed("leave", "--local")
        try await node.start()
        #expect(try await node.status().nodes.map(\.name) == ["n2"])
      }
    }

    @Test("A survivor with newer events is named, and follows with its key once they are given up")
    func newerSurvivor() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(4)
        let standby = try #require(try await nodes[0].status().standbys.first)
        let old = try #require(nodes.first { standby.hasPrefix($0.address + ":") })
        let voters = nodes.filter { $0 !== old }
        let newer = voters[0]
        try await newer.datastore().put("key", "old")
        #expect(try await old.object("key") == "old")
        #expect(try await old.stop() == 0)
        try await newer.datastore().put("key", "new")
        try await newer.succeed("set", "standbys", "1")
        #expect(try await newer.object("key") == "new")
        let key = try newer.file("identity/node.key")
        for node in voters.dropFirst() { node.kill() }
        try await newer.waitUntil("status", says: "no contact to a leader")
        try old.launch()

        let plan = try await old.waitForPlan(3, "\(newer.name) has newer objects")
        #expect(plan.out.contains("of \(newer.name): policy.changed"), "\(plan)")
        #expect(try await old.run("recover", "--yes").code == 3)
        try await old.succeed("recover", "--yes", "--accept-loss")
        #expect(try await newer.object("key") == "old")
        #expect(try await !newer.events().contains { $0.type == "policy.changed" })
        #expect(try newer.file("identity/node.key") == key)

        // A restart, a new member and the loss of the recovering node change nothing of that.
        try await old.admit(try await sandbox.startNode("n5"))
        newer.kill()
        try await newer.start()
        try await newer.waitUntil("status", says: "high-availability: yes")
        try await newer.succeed("status", "--wait-available")
        try await old.succeed("verify", "--cluster")
        old.kill()
        try await newer.succeed("add-node", "--timeout", "40s")
        #expect(try await newer.object("key") == "old")
      }
    }

    @Test("A node that is killed while it recovers keeps its objects, and recovers once")
    func killed() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let node = nodes[0]
        try await node.datastore().put("key", "value")
        for other in nodes.dropFirst() { other.kill() }
        // Each time at a later step: with a new log, with a new datastore, and at the switch.
        for path in ["log.new", "log.new/datastore", "archive"] {
          try await node.waitForPlan(0, "Afterwards")
          let command = try node.startCommand("recover", "--yes")
          // Not `eventually`: a step is over before that looks again.
          while path == "archive"
            ? node.archived("log-") == nil
            : !FileManager.default.fileExists(atPath: "\(node.data)/\(path)"),
            command.process.isRunning
          {
            try await Task.sleep(for: .microseconds(200))
          }
          node.kill()
          _ = try await command.result()
          try node.launch()
          // On a busy machine, the recovery may have been complete.
          if node.archived("log-") != nil { break }
        }
        #expect(try await node.object("key") == "value")
        #expect(try await node.events().count { $0.type == "cluster.recovered" } == 1)
        try await node.succeed("verify")
      }
    }

    @Test("Two survivors that recover at once end as one cluster")
    func simultaneous() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(4)
        let masters = try await nodes[0].status().masters
        let gone = nodes.filter { masters.contains("\($0.address):19001") }.dropFirst()
        let rest = nodes.filter { node in !gone.contains { $0 === node } }
        for node in gone { node.kill() }
        for node in rest { try await node.waitForPlan(0, "Afterwards") }
        let commands = try rest.map { try $0.startCommand("recover", "--yes", "--accept-loss") }
        var codes: [Int32] = []
        var told: String = ""
        for command in commands {
          let result = try await command.result()
          codes.append(result.code)
          told += "\(result)\n"
        }
        #expect(codes.contains(0), "\(told)")
        try await eventually("an event through one node reaches the other") {
          guard try await rest[0].run("add-node").code == 0,
            try await rest[1].run("status", "--consistent").code == 0
          else { return false }
          let hash = try await rest[0].events().last { $0.type == "token.issued" }?.hash
          return try await rest[1].events().contains { $0.hash == hash }
        }
      }
    }

    @Test("Two nodes that recovered apart are told, and the worker serves only one of them")
    func apart() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let n1 = nodes[0]
        let n2 = nodes[1]
        let worker = try await sandbox.startNode("w1")
        try await n1.admit(worker, worker: true)
        try await worker.waitForServers(nodes)
        try await n2.succeed("status", "--consistent")
        for node in nodes.dropFirst() { node.kill() }
        try await n1.waitForPlan(0, "Afterwards")
        try await n1.succeed("recover", "--yes")
        try await worker.waitForServers([n1])
        n1.kill()
        try n2.launch()
        try await n2.waitForPlan(0, "w1 knows that there was an event")
        try await n2.succeed("recover", "--yes")
        let asked = try await worker.run("status")
        #expect(asked.code != 0 && !asked.err.contains("n2:"), "\(asked)")
        try await n1.start()
        try await n1.waitUntil("status", says: "n2 goes on with this cluster as well")
        try await n2.waitUntil("status", says: "n1 goes on with this cluster as well")
        try await worker.waitForServers([n1])
        #expect(try await n2.run("rejoin").code == 3)
        try await n2.succeed("rejoin", "--force")
        try await worker.waitForServers([n1, n2])
      }
    }
  }
}
