// Joins of nodes that are interrupted, unreachable, of another version or removed meanwhile, and
// what happens to the joiner's own log.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("Joining with trouble")
  struct JoinTroubleTests {
    /// Returns a cluster without a quorum, a connection string for it, and a function that restarts
    /// its nodes.
    private func withoutQuorum(
      _ sandbox: Sandbox
    ) async throws -> (nodes: [Node], string: String, mend: () async throws -> Void) {
      let nodes = try await sandbox.startCluster(3)
      let string = try await nodes[0].invitation()
      for node in nodes.dropFirst() { node.kill() }
      return (nodes, string, { for node in nodes.dropFirst() { try await node.start() } })
    }

    private func isRequestingMembership(_ join: MusterProcess) -> Bool {
      join.err.contains("ask to join as ")
    }

    @Test(
      "An interrupted join says how to continue, and the same command attaches to it",
      arguments: [SIGINT, SIGTERM, SIGHUP])
    func interrupted(_ signal: Int32) async throws {
      try await withSandbox { sandbox in
        let (nodes, string, mend) = try await withoutQuorum(sandbox)
        let joiner = try await sandbox.startNode("n4")
        let join = try joiner.startCommand("join", string)
        try await eventually("the join is requested") { isRequestingMembership(join) }
        kill(join.id, signal)
        let outcome = try await join.result()
        #expect(outcome.code == 7, "\(outcome)")
        #expect(outcome.err.contains("interrupted: the agent goes on"), "\(outcome)")
        #expect(outcome.err.contains("The same join attaches"), "\(outcome)")
        let again = try joiner.startCommand("join", string)
        try await eventually("the second command attaches") {
          again.err.contains("under way already")
        }
        // Another join does not attach.
        let other = try await joiner.run("join", "-", "--worker", "--timeout", "1s")
        #expect(other.code != 0)
        try await mend()
        let end = try await again.result()
        #expect(end.code == 0 && end.out.contains("Successfully joined"), "\(end)")
        #expect(end.out.components(separatedBy: "Contacting cluster").count == 2, "\(end)")
        try await joiner.succeed("join", string)
        #expect(
          try await nodes[1].events().filter { $0.type == "node.joined" }.count == 3)
      }
    }

    @Test("A join can be cancelled before the cluster answers")
    func takenBack() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let joiner = try await sandbox.startNode("n2")
        let string = try await cluster.invitation()
        let agent = try #require(cluster.agent)
        _ = kill(agent.id, SIGSTOP)
        let join = try joiner.startCommand("join", string)
        try await eventually("the join contacts the cluster") { join.err.contains("verify the ") }
        let cancelled = try await joiner.run("join", "--cancel")
        _ = kill(agent.id, SIGCONT)
        #expect(
          cancelled.code == 0 && cancelled.out.contains("does not ask to join any more"),
          "\(cancelled)")
        #expect(try await join.result().code != 0)
        #expect(try await cluster.status().nodes.map(\.name) == ["n1"])
      }
    }

    @Test("A command that waits for a leader says which nodes are missing, and succeeds with one")
    func waiting() async throws {
      try await withSandbox { sandbox in
        let (nodes, _, mend) = try await withoutQuorum(sandbox)
        let left = nodes[0]
        try await eventually("no leader is known") { try await left.status().leader == nil }
        let command = try left.startCommand("add-node", "--timeout", "80s")
        try await eventually("the command says what it waits for") {
          command.err.contains(
            "waiting for a leader: cannot reach n2 or n3; 2 of 3 voters are needed\n")
        }
        try await mend()
        let end = try await command.result()
        #expect(end.code == 0 && end.out.contains("muster join"), "\(end)")
        let quick = try await left.run("add-node")
        #expect(quick.code == 0 && !quick.err.contains("waiting"), "\(quick)")
      }
    }

    @Test("If the agent is stopped during a join, the command says how to continue, and it does")
    func agentStopped() async throws {
      try await withSandbox { sandbox in
        let (nodes, string, mend) = try await withoutQuorum(sandbox)
        let joiner = try await sandbox.startNode("n4")
        let join = try joiner.startCommand("join", string)
        try await eventually("the join is requested") { isRequestingMembership(join) }
        #expect(try await joiner.stop() == 0)
        let outcome = try await join.result()
        #expect(outcome.code == 7 && outcome.err.contains("the same join attaches"), "\(outcome)")
        try await mend()
        try joiner.launch()
        try await eventually("n4 has become a member by itself") {
          try await nodes[0].status().nodes.contains { $0.name == "n4" && $0.status == "Ready" }
        }
        try await eventually("the same join succeeds") {
          try await joiner.run("join", string).code == 0
        }
      }
    }

    @Test(
      "A name that does not resolve is reported; of several addresses the one that answers is used")
    func names() async throws {
      try await withSandbox { sandbox in
        let cluster = Node("n1", "127.0.0.1", in: sandbox.directory)
        defer { cluster.kill() }
        let ports = (0..<3).map { String(25700 + Int(getpid()) % 1000 * 3 + $0) }
        cluster.flags = [
          "--cluster-port", ports[0], "--datastore-port", ports[1], "--apiserver-port", ports[2],
        ]
        try await cluster.start()
        let joiner = try await sandbox.startNode("n2")
        let string = try await cluster.invitation()
        let nowhere = string.replacingOccurrences(of: "127.0.0.1:", with: "no-such-host.invalid:")
        let unknown = try await joiner.run("join", nowhere)
        #expect(unknown.code == 5 && unknown.err.contains("no-such-host.invalid"), "\(unknown)")
        // localhost is also ::1, where nothing listens.
        let byName = string.replacingOccurrences(of: "127.0.0.1:", with: "localhost:")
        let joined = try await joiner.succeed("join", byName)
        #expect(joined.hasPrefix("Contacting cluster at localhost\n"), "\(joined)")
      }
    }

    @Test("A joiner's own log is archived, which the command says, and its tokens become invalid")
    func ownHistory() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = try await sandbox.startNode("n2")
        let old = try await node.invitation()
        let events = try await node.events().map(\.hash)
        let id = try await node.status().cluster
        let joined = try await node.run("join", try await cluster.invitation())
        #expect(joined.code == 0, "\(joined)")
        let archive = try #require(node.archived("log-\(id)-before-join-"))
        #expect(FileManager.default.fileExists(atPath: archive + "/ca.key"))
        #expect(joined.err.contains("the data of this node's previous cluster"), "\(joined)")
        #expect(joined.err.contains(archive), "\(joined)")
        #expect(joined.err.contains("local (hostpath) volumes stay on their node"), "\(joined)")
        let kept = try await node.succeed("events", "-o", "json", "--file", archive)
        for hash in events { #expect(kept.contains(hash)) }
        let third = try await sandbox.startNode("n3")
        let outcome = try await third.run("join", old)
        #expect(outcome.code == 6 && outcome.err.contains("no such token"), "\(outcome)")
        // The node that refused the join logs it.
        let refusal = " refused to admit n3, \(third.address):25000: "
        #expect(node.log.contains(refusal) && node.log.contains("no such token"), "\(node.log)")
        #expect(!node.log.contains(old.split(separator: "/")[1]))
      }
    }

    @Test("A node that tries to join itself does not spend the token")
    func itself() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let string = try await cluster.invitation()
        let itself = try await cluster.run("join", string)
        #expect(itself.code == 3 && itself.err.contains("this node itself"), "\(itself)")
        let node = try await sandbox.startNode("n2")
        try await node.succeed("join", string)
        // It cannot join another cluster either while it has members.
        let other = try await sandbox.startNode("m1")
        let away = try await cluster.run("join", try await other.invitation())
        #expect(away.code == 3 && away.err.contains("(n2)"), "\(away)")
        #expect(try await other.succeed("token", "list").contains(" active "))
      }
    }

    @Test(
      "An unreachable control-plane node cannot join; an unreachable worker is warned")
    func unreachable() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = sandbox.addNode("n2")
        node.flags = ["--listen", Sandbox.makeAddress()]
        try await node.start()
        let string = try await cluster.invitation()
        let before = try await cluster.status().index
        for flags in [[], ["--dry-run"]] {
          let outcome = try await node.run(["join", string] + flags)
          #expect(outcome.code == 5, "\(outcome)")
          #expect(outcome.err.contains("n2 is not reachable from n1"), "\(outcome)")
          #expect(outcome.err.contains("\(node.address):"), "\(outcome)")
          #expect(outcome.err.contains("--address"), "\(outcome)")
        }
        #expect(try await cluster.status().index == before)
        let refusals = cluster.log.components(separatedBy: "refused to admit n2, \(node.address):")
        #expect(refusals.count == 2, "the join is logged, and the dry run is not: \(cluster.log)")
        #expect(try await node.status().nodes.map(\.name) == ["n2"])
        let worker = try await node.run("join", string, "--worker")
        #expect(worker.code == 0, "\(worker)")
        #expect(worker.err.contains("warning: n2 is not reachable from n1"), "\(worker)")
        // It cannot be promoted either.
        let promotion = try await cluster.run("role", "n2", "control-plane", "--timeout", "5s")
        #expect(promotion.code == 5, "\(promotion)")
      }
    }

    @Test("A joiner that cannot reach the admitting node at its recorded address is refused")
    func oneWay() async throws {
      try await withSandbox { sandbox in
        let cluster = sandbox.addNode("n1")
        let listening = Sandbox.makeAddress()
        cluster.flags = ["--listen", listening]
        try await cluster.start()
        let joiner = try await sandbox.startNode("n2")
        let string = try await cluster.invitation().replacingOccurrences(
          of: cluster.address, with: listening)
        for flags in [[], ["--worker"]] {
          let outcome = try await joiner.run(["join", string] + flags)
          #expect(outcome.code == 5, "\(outcome)")
          #expect(outcome.err.contains("n1 is not reachable from n2"), "\(outcome)")
          #expect(outcome.err.contains("\(cluster.address):"), "\(outcome)")
        }
        #expect(try await cluster.succeed("token", "list").contains(" active "))
      }
    }

    @Test(
      "A join repeats a dry run without an answer for as long as --wait says, and skips no check",
      .needs("/usr/bin/curl", from: "curl"))
    func lostDryRun() async throws {
      try await withSandbox { sandbox in
        let cluster = sandbox.addNode("n1")
        let listening = Sandbox.makeAddress()
        cluster.flags = ["--listen", listening]
        try await cluster.start()
        let joiner = try await sandbox.startNode("n2")
        // The command sees that the server is up, and the agent gets its certificate.
        let relay = try await LossyRelay(to: listening, passing: 2, in: sandbox)
        defer { relay.end() }
        let string = try await cluster.invitation().replacing(cluster.address, with: relay.address)
        let join = try joiner.startCommand("join", string, "--timeout", "1s", "--wait", "3m")
        try await eventually("the attempts outlast --timeout") { try relay.losses > 5 }
        try relay.mend()
        let outcome = try await join.result()
        #expect(outcome.code == 5, "\(outcome)")
        #expect(outcome.err.contains("n1 is not reachable from n2"), "\(outcome)")
        #expect(try await cluster.status().nodes.map(\.name) == ["n1"])
      }
    }

    @Test("If another control-plane node cannot reach the joiner, the join fails and names it")
    func unreachableFromOthers() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let other = sandbox.addNode("n2")
        other.flags = ["--peer", "n3=\(Sandbox.makeAddress())"]
        try await other.start()
        try await cluster.admit(other)
        let joiner = try await sandbox.startNode("n3")
        let string = try await cluster.invitation()
        try await eventually("n1 and n2 are in contact") {
          let outcome = try await joiner.run("join", string, "--dry-run")
          return outcome.code == 5 && outcome.err.contains("n3 is not reachable from n2")
        }
        let outcome = try await joiner.run("join", string)
        #expect(outcome.code == 5 && outcome.err.contains("from n2"), "\(outcome)")
        #expect(try await cluster.status().nodes.map(\.name) == ["n1", "n2"])
      }
    }

    @Test("A machine with a copied name and copied data can join as a node of its own")
    func namesakes() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("ubuntu")
        let twin = Node(
          "ubuntu", Sandbox.makeAddress(), in: sandbox.directory.appendingPathComponent("b"))
        try FileManager.default.createDirectory(
          at: twin.directory, withIntermediateDirectories: true)
        #expect(try await cluster.stop() == 0)
        try FileManager.default.copyItem(atPath: cluster.data, toPath: twin.data)
        defer { twin.kill() }
        try await cluster.start()
        try await twin.start()
        let string = try await cluster.invitation()
        let taken = try await twin.run("join", string)
        #expect(taken.code == 6 && taken.err.contains("with --name"), "\(taken)")
        try await twin.succeed("join", string, "--name", "Pi2")
        #expect(try await cluster.status().nodes.map(\.name) == ["ubuntu", "pi2"])
        // The new name stays, although the agent's flags still have the old one.
        #expect(try await twin.stop() == 0)
        try await twin.start()
        #expect(try await twin.status().nodes.map(\.name) == ["ubuntu", "pi2"])
      }
    }

    @Test(
      "A node of another version is refused with both versions, and its token stays valid",
      .needs("/usr/bin/curl", from: "curl"))
    func versions() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = try await sandbox.startNode("n2")
        let string = try await cluster.invitation()
        let token = string.split(separator: "/")[1]
        let id = try #require(try await node.status().nodes.first?.id)
        let milliseconds = Int64(Date().timeIntervalSince1970 * 1000)
        let command =
          String(format: "%012x", milliseconds)
          + UUID().uuidString.replacingOccurrences(of: "-", with: "").lowercased().prefix(20)
        for format in [0, 2, 99] {
          let body = """
            {"command": "\(command)", "token": "\(token)", "node": "\(id)", "name": "n2", \
            "role": "control-plane", "clusterAddress": "\(node.address):25000", \
            "datastoreAddress": "\(node.address):19001", "extraAddresses": [], \
            "failureDomain": "1", "version": "9.9.9", "eventFormat": \(format), \
            "clock": \(milliseconds), "dryRun": false}
            """
          let answer = try await node.post(body, to: cluster, "/v1/join")
          #expect(answer.contains("\"code\":\"version\"") && answer.contains("\"exitCode\":6"))
          #expect(
            answer.contains("format \(format)") && answer.contains("writes 1"), "\(answer)")
        }
        #expect(try await cluster.succeed("token", "list").contains(" active "))
        try await node.succeed("join", string)
      }
    }

    @Test("If a node is removed while it joins, the join says so, and the node can join again")
    func removedMeanwhile() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let other = try await sandbox.startNode("n2")
        try await cluster.admit(other, worker: true)
        let node = sandbox.addNode("n3")
        try await node.start()
        let string = try await cluster.invitation()
        let join = try node.startCommand("join", string, "--timeout", "40s")
        try await eventually("n3 is a member, or its join has ended") {
          try await cluster.status().nodes.contains { $0.name == "n3" } || !join.process.isRunning
        }
        let agent = try #require(node.agent)
        _ = kill(agent.id, SIGSTOP)
        try await cluster.succeed("remove-node", "n3", "--force", "--reason", "second thoughts")
        _ = kill(agent.id, SIGCONT)
        let outcome = try await join.result()
        // The join may have succeeded before the removal.
        #expect(
          outcome.code == 0 || outcome.code == 1 && outcome.err.contains("no member"), "\(outcome)")
        try await eventually("n3 knows that it was removed") {
          let status = try await node.run("status")
          return status.code == 1 && status.err.contains("removed by force")
        }
        let again = try await node.run("join", string)
        #expect(again.code == 1 && again.err.contains("muster leave"), "\(again)")
        try await node.succeed("leave")
        try await cluster.admit(node)
      }
    }
  }
}
