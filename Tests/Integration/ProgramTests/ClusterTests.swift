// Clusters of several agents: crashes, lost quorums, departures and removals.

import Foundation
import Testing

extension Program {
  @Suite("A cluster")
  struct ClusterTests {
    @Test("Three nodes survive a crash of their leader, lose no event, and accept it again")
    func leaderKilled() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let masters = nodes.map { $0.address + ":19001" }.joined(separator: " ")
        for node in nodes {
          try await eventually("\(node.name) says that the cluster is highly available") {
            Array(try await node.run("status").lines.prefix(4)) == [
              "muster is running", "high-availability: yes",
              "  datastore master nodes: \(masters)", "  datastore standby nodes: none",
            ]
          }
        }
        let before = try await nodes[0].events()
        let name = try #require(try await nodes[0].status().leader)
        let leader = try #require(nodes.first { $0.name == name })
        let others = nodes.filter { $0.name != name }
        leader.kill()
        try await others[0].succeed("add-node", "--timeout", "30s")
        try await eventually("there is another leader, and no further node may fail") {
          let status = try await others[1].status()
          return !status.highAvailability && status.canLose == 0 && status.leader != name
        }
        let after = try await others[0].events()
        #expect(after.map(\.hash).starts(with: before.map(\.hash)))
        // On a busy machine, another election may follow.
        #expect(after.dropFirst(before.count).contains { $0.type == "token.issued" })

        try await leader.start()
        try await eventually("it is highly available again, and all nodes have the same events") {
          guard try await others[0].status().highAvailability else { return false }
          let histories = [
            try await nodes[0].events(), try await nodes[1].events(), try await nodes[2].events(),
          ]
          return Set(histories.map { $0.last?.hash }).count == 1
        }
        // All nodes crash at once, as in a power failure.
        for node in nodes { node.kill() }
        for node in nodes { try node.launch() }
        for node in nodes { try await node.succeed("status", "--wait-ready", "--timeout", "40s") }
        let last = try await nodes[1].events()
        #expect(last.map(\.hash).starts(with: after.map(\.hash)))
      }
    }

    @Test("Without a quorum changes fail, and reads still work")
    func noQuorum() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        nodes[1].kill()
        nodes[2].kill()
        let outcome = try await nodes[0].run("add-node", "--timeout", "2s")
        #expect(outcome.code == 7, "\(outcome)")
        try await eventually("n1 reports that there is no leader") {
          let status = try await nodes[0].status()
          return !status.highAvailability && status.leader == nil
        }
        // On a terminal the lost quorum is the first line. Piped output does not change.
        for (environment, banner) in [
          ([:], "\u{1b}[1;31mQUORUM LOST: "), (["NO_COLOR": "1"], "QUORUM LOST: "),
        ] {
          let terminal = try PseudoTerminal()
          let status = try terminal.startCommand(
            nodes[0], "1>%", ["status"], environment: environment)
          #expect(try await status.result().code == 0)
          #expect(
            terminal.text.hasPrefix("\(banner)1 of 3 voters in contact, since "), "\(terminal.text)"
          )
          #expect(terminal.text.contains("\nmuster is running\r\nhigh-availability: no\r\n"))
        }
        let piped = try await nodes[0].succeed("status")
        #expect(piped.hasPrefix("muster is running\n") && !piped.contains(": \n"), "\(piped)")
        let consistent = try await nodes[0].run("status", "--consistent", "--timeout", "1s")
        #expect(consistent.code == 7, "\(consistent)")
        #expect(try await nodes[0].run("nodes").code == 0)
        try await nodes[1].start()
        try await nodes[0].succeed("add-node", "--timeout", "30s")
      }
    }

    @Test("A repeated request for an invitation, under the same command id, gets the same token")
    func invitedTwice() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let name = try #require(try await nodes[0].status().leader)
        let leader = try #require(nodes.first { $0.name == name })
        let followers = try nodes.filter { $0.name != name }.map { try #require($0.agent) }
        // A UUID of version 7.
        let time = String(Int(Date().timeIntervalSince1970 * 1000), radix: 16)
        let id = "0\(time)7abc8def\(String(UInt64.random(in: 1 << 44..<1 << 48), radix: 16))"
        func invite(_ body: String) async throws -> [String: Any] {
          let answer = try await Tool(
            "curl",
            [
              "-s", "--unix-socket", leader.data + "/agent.sock", "--data", body,
              "http://localhost/v1/tokens?timeout=1",
            ], sandbox.directory
          ).result()
          return try #require(
            try JSONSerialization.jsonObject(with: Data(answer.out.utf8)) as? [String: Any])
        }
        let request = "{\"command\":\"\(id)\",\"uses\":1,\"ttlSeconds\":60}"
        for agent in followers { #expect(Foundation.kill(agent.id, SIGSTOP) == 0) }
        defer { for agent in followers { _ = Foundation.kill(agent.id, SIGCONT) } }
        let unknown = try await invite(request)
        #expect(unknown["code"] as? String == "timed-out", "\(unknown)")
        for agent in followers { #expect(Foundation.kill(agent.id, SIGCONT) == 0) }
        var token: String?
        try await eventually("the same request is answered") {
          let answer = try await invite(request)
          token = answer["token"] as? String
          #expect(token != nil || answer["exitCode"] as? Int == 7, "\(answer)")
          return token != nil
        }
        #expect(try await leader.events().count { $0.commandId == id } == 1)
        // The log has the same token, since it admits a node.
        let newcomer = try await sandbox.startNode("n4")
        let short = try await leader.invitation().split(separator: "/").map(String.init)
        try await newcomer.succeed("join", "\(short[0])/\(token ?? "")/\(short[2])")
        // A different request under that id is refused.
        let other = try await invite(request.replacing(":60}", with: ":61}"))
        #expect(other["code"] as? String == "command-reused", "\(other)")
      }
    }

    @Test("A node that leaves becomes a new cluster, and can join again under its name")
    func leave() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let old = try await nodes[2].status()
        let left = try await nodes[2].run("leave")
        #expect(left.code == 0, "\(left)")
        let fresh = try await nodes[2].status()
        #expect(fresh.cluster != old.cluster && fresh.nodes.map(\.name) == ["n3"])
        #expect(Set(fresh.nodes.map(\.id)).isDisjoint(with: old.nodes.map(\.id)))
        #expect(
          try FileManager.default.contentsOfDirectory(atPath: nodes[2].data + "/archive").count >= 1
        )
        let row = try await nodes[0].status().nodes.first { $0.name == "n3" }
        #expect(row?.status == "NotReady" && row?.state == "left")
        let events = try await nodes[0].events().suffix(4)
        #expect(events.contains { $0.type == "node.left" })
        #expect(
          Set(events.filter { ["role.assigned", "node.left"].contains($0.type) }.map(\.commandId))
            .count == 1)

        try await nodes[0].admit(nodes[2])
        try await eventually("the cluster is highly available again") {
          try await nodes[0].status().highAvailability
        }
      }
    }

    @Test(
      "A live node is removed only with --force; it learns of that, and can leave"
    )
    func removal() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let alive = try await nodes[0].run("remove-node", "n3")
        #expect(alive.code == 3, "\(alive)")
        #expect(alive.err.contains("muster leave"), "\(alive)")
        let withoutReason = try await nodes[0].run("remove-node", "n3", "--force")
        #expect(
          withoutReason.code == 2 && withoutReason.err.contains("--reason"), "\(withoutReason)")

        let index = try await nodes[0].status().index
        let removed = try await nodes[0].run(
          "remove-node", "n3", "--force", "--reason", "broken fan")
        #expect(removed.code == 0, "\(removed)")
        #expect(removed.out.contains("Workloads on n3 run until the machine is stopped."))
        #expect(try await nodes[0].status().nodes.map(\.name) == ["n1", "n2"])
        let event = try await nodes[0].events().first { $0.type == "node.removed" }
        #expect(event?.reason == "broken fan" && (event?.index ?? 0) > index)

        try await eventually("n3 knows that it was removed") {
          let status = try await nodes[2].run("status")
          return status.code == 1 && (status.out + status.err).contains("muster leave")
        }
        try await nodes[2].succeed("leave")
        #expect(try await nodes[2].status().nodes.map(\.name) == ["n3"])
      }
    }

    @Test("A node that was removed while it was down learns of it when it starts again")
    func removedWhileAway() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        nodes[1].kill()
        try await nodes[0].succeed(
          "remove-node", "n2", "--force", "--reason", "gone", "--timeout", "60s")
        try nodes[1].launch()
        try await eventually("n2 reports who removed it") {
          let status = try await nodes[1].run("status")
          let text = status.out + status.err
          return status.code == 1 && text.contains("muster leave")
            && text.contains("\(userName)@n1")
        }
        let left = try await nodes[1].run("leave")
        #expect(left.code == 0, "\(left)")
        #expect(try await nodes[1].status().nodes.map(\.name) == ["n2"])
      }
    }

    @Test("If the only voter of two nodes leaves, the other takes over, and cannot leave then")
    func twoNodes() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        let status = try await nodes[0].status()
        #expect(status.masters == ["\(nodes[0].address):19001"])
        #expect(status.standbys == ["\(nodes[1].address):19001"])
        try await nodes[0].succeed("leave")
        try await eventually("n2 is the only voter") {
          try await nodes[1].status().masters == ["\(nodes[1].address):19001"]
        }
        try await nodes[1].succeed("remove-node", "n1")
        #expect(try await nodes[1].run("leave").isUnchanged)
        let worker = try await sandbox.startNode("w1")
        try await nodes[1].admit(worker, worker: true)
        let last = try await nodes[1].run("leave")
        #expect(last.code == 3, "\(last)")
      }
    }

    @Test("Agents end on SIGTERM, and another node takes over from the leader")
    func terminated() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let name = try #require(try await nodes[0].status().leader)
        let leader = try #require(nodes.first { $0.name == name })
        #expect(try await leader.stop() == 0)
        let other = try #require(nodes.first { $0.name != name })
        try await other.succeed("add-node")
        for node in nodes where node !== leader { #expect(try await node.stop() == 0) }
      }
    }

    @Test("Secrets appear in no event, log, file or process argument")
    func secrets() async throws {
      try await withSandbox { sandbox in
        for name in ["n1", "n2", "w1"] {
          sandbox.addNode(name).flags = ["--log-level", "trace"]
        }
        for node in sandbox.nodes { try await node.start() }
        let first = sandbox.nodes[0]
        let second = sandbox.nodes[1]
        let worker = sandbox.nodes[2]
        var strings = [try await first.invitation("--uses", "2")]
        try await second.succeed("join", strings[0])
        strings.append(try await second.invitation("--worker"))
        try await worker.succeed("join", strings[1], "--worker")
        let secrets = strings.map { String($0.split(separator: "/")[1]) }
        let output =
          try await first.succeed("events") + first.succeed("events", "-o", "json")
          + first.succeed("token", "list", "-o", "json") + sandbox.nodes.map(\.log).joined()
        for secret in secrets { #expect(!output.contains(secret)) }
        for node in sandbox.nodes {
          let arguments = try String(
            contentsOfFile: "/proc/\(try #require(node.agent).id)/cmdline", encoding: .utf8)
          for secret in secrets { #expect(!arguments.contains(secret)) }
        }
        // No file has them either.
        let files = try #require(FileManager.default.enumerator(atPath: sandbox.directory.path))
        for case let path as String in files {
          let url = sandbox.directory.appendingPathComponent(path)
          guard !["out", "err"].contains(url.pathExtension),
            let data = try? Data(contentsOf: url)
          else { continue }
          for secret in secrets { #expect(data.range(of: Data(secret.utf8)) == nil, "\(path)") }
        }
      }
    }

    @Test("events --follow prints events as they happen, and continues after a restart")
    func follow() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let follower = try node.startCommand("events", "--follow", "-o", "json")
        defer { kill(follower.id, SIGKILL) }
        func count() -> Int {
          follower.out.split(separator: "\n").count { $0.contains("\"token.issued\"") }
        }
        try await node.succeed("add-node")
        try await eventually("the first token is printed") { count() == 1 }
        #expect(try await node.stop() == 0)
        try await node.start()
        try await node.succeed("add-node")
        try await eventually("the second token is printed") { count() == 2 }
        let indexes = try follower.out.split(separator: "\n").map {
          try JSONDecoder().decode(EventAnswer.self, from: Data($0.utf8)).index
        }
        #expect(indexes == Array(1...UInt64(indexes.count)))
      }
    }
  }
}
