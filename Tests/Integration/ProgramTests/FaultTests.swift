// A running cluster with clocks that jump, processes that pause, and links that fail in one or both
// directions.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("Faults of clocks and networks")
  struct FaultTests {
    private func leader(of nodes: [Node]) async throws -> Node? {
      guard let name = try await nodes[0].status().leader else { return nil }
      return nodes.first { $0.name == name }
    }

    private func term(_ node: Node) async throws -> UInt64? {
      try await node.events().last { $0.type == "leader.elected" }?.term
    }

    private static let day = 86_400

    /// Returns three nodes with clocks of their own. `set` moves a clock ahead by some seconds.
    private func clusterWithClocks(
      _ sandbox: Sandbox
    ) async throws -> (nodes: [Node], set: (Node, Int) throws -> Void) {
      func file(_ node: Node) -> URL {
        sandbox.directory.appendingPathComponent(node.name + ".clock")
      }
      func set(_ node: Node, _ seconds: Int) throws {
        // Atomic, because the agent may read the file at any moment.
        try Data("\(seconds)\n".utf8).write(to: file(node), options: .atomic)
      }
      for number in 1...3 {
        let node = sandbox.addNode("n\(number)")
        node.environment = ["LD_PRELOAD": Shim.clock ?? "", "CLOCK_OFFSET": file(node).path]
        try await node.start()
        if number > 1 { try await sandbox.nodes[0].admit(node) }
      }
      let nodes = sandbox.nodes
      try await eventually("there are three voters, and no change is pending") {
        let status = try await nodes[0].status()
        return status.highAvailability && status.pending == nil
      }
      return (nodes, set)
    }

    @Test(
      "If a follower's clock jumps by a day, the leader stays, and recorded times stay correct",
      .enabled(if: Shim.clock != nil, "no C compiler (cc) here"))
    func clockOfFollower() async throws {
      try await withSandbox { sandbox in
        let (nodes, set) = try await clusterWithClocks(sandbox)
        let leader = try #require(try await leader(of: nodes))
        let follower = try #require(nodes.last { $0.name != leader.name })
        let term = try await term(leader)
        for offset in [Self.day, -Self.day, 0] {
          try set(follower, offset)
          for node in [follower, leader] { try await node.succeed("add-node") }
          #expect(try await self.term(leader) == term, "\(offset)")
        }
        try await expectRightTimes(leader)
      }
    }

    @Test(
      "If the leader's clock jumps by a day, another node leads, and recorded times stay correct",
      .enabled(if: Shim.clock != nil, "no C compiler (cc) here"),
      arguments: [day, -day])
    func clockOfLeader(_ offset: Int) async throws {
      try await withSandbox { sandbox in
        let (nodes, set) = try await clusterWithClocks(sandbox)
        let old = try #require(try await leader(of: nodes))
        let expiring = try await old.invitation("--token-ttl", "1h")
        try set(old, offset)
        try await eventually("a node with the correct time leads") {
          let now = try await leader(of: nodes)
          return now != nil && now?.name != old.name
        }
        for node in nodes { try await node.succeed("add-node", "--timeout", "30s") }
        // The new leader's time counts, so an invitation for one hour is still valid.
        let joiner = try await sandbox.startNode("n4")
        var parts = expiring.split(separator: "/").map(String.init)
        let right = try #require(nodes.first { $0.name != old.name })
        let own = try await right.invitation().split(separator: "/").map(String.init)
        parts[0] = own[0]
        parts[2] = own[2]
        try await joiner.succeed("join", parts.joined(separator: "/"))
        try set(old, 0)
        try await expectRightTimes(right)
      }
    }

    /// Expects that recorded times never decrease, and are within an hour of the current time.
    private func expectRightTimes(_ node: Node) async throws {
      let times = try await node.events().map(\.time)
      #expect(times == times.sorted())
      for time in [times.first, times.last] {
        let moment = try #require(
          time.flatMap { try? Date($0.prefix(19) + "Z", strategy: .iso8601) })
        #expect(abs(moment.timeIntervalSinceNow) < 3600, "\(moment)")
      }
      try await node.succeed("verify", "--cluster")
    }

    @Test("A leader that was paused answers no consistent read with old data")
    func stoppedLeader() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let old = try #require(try await leader(of: nodes))
        let other = try #require(nodes.first { $0.name != old.name })
        let agent = try #require(old.agent)
        _ = kill(agent.id, SIGSTOP)
        defer { _ = kill(agent.id, SIGCONT) }
        try await other.succeed("add-node", "--timeout", "40s")
        let index = try await other.status().index
        // The paused node still considers itself the leader.
        let reads = try (0..<4).map { _ in
          try old.startCommand("status", "--consistent", "--format", "json", "--timeout", "20s")
        }
        _ = kill(agent.id, SIGCONT)
        for read in reads {
          let outcome = try await read.result()
          guard outcome.code == 0 else {
            #expect(outcome.code == 7, "\(outcome)")
            continue
          }
          let answer = try JSONDecoder().decode(StatusAnswer.self, from: Data(outcome.out.utf8))
          #expect(answer.index >= index)
        }
        try await eventually("all nodes agree on one leader") {
          var leaders: Set<String?> = []
          for node in nodes { leaders.insert(try await node.status().leader) }
          return leaders.count == 1 && leaders.first != .some(nil)
        }
        try await other.succeed("verify", "--cluster")
      }
    }

    /// Returns a cluster of three control-plane nodes and some workers, in network namespaces.
    private func cluster(
      _ sandbox: Sandbox, _ network: TestNetwork, workers: Int = 0
    ) async throws -> [Node] {
      var nodes: [Node] = []
      for number in 1...(3 + workers) {
        let node = sandbox.addNode(
          number > 3 ? "w\(number - 3)" : "n\(number)", try network.add(number))
        try await node.start()
        if let first = nodes.first { try await first.admit(node, worker: number > 3) }
        nodes.append(node)
      }
      try await eventually("there are three voters, and no change is pending") {
        let status = try await nodes[0].status()
        return status.highAvailability && status.pending == nil
      }
      return nodes
    }

    @Test(
      "With one-way and flapping links, there is one leader per term, and no event is lost",
      .needsNetworkNamespaces)
    func oneWayLinks() async throws {
      let network = try #require(TestNetwork())
      defer { network.remove() }
      try await withSandbox { sandbox in
        let nodes = try await cluster(sandbox, network)
        var acknowledged: [String] = []
        func append() async throws {
          // On a disconnected node the command times out, and the next node is tried.
          for node in nodes + nodes + nodes {
            let answer = try await node.run("add-node", "--timeout", "5s")
            guard answer.code == 0, let id = answer.out.split(separator: " ").last else { continue }
            acknowledged.append(String(id.prefix(10)))
            return
          }
          Issue.record("no node could append")
        }
        // The leader's packets are dropped, while those to it arrive.
        let muted = try #require(try await leader(of: nodes))
        let number = try #require(nodes.firstIndex { $0 === muted }) + 1
        for other in 1...3 where other != number { network.blockTraffic(from: number, to: other) }
        try await append()
        for other in 1...3 where other != number { network.unblockTraffic(from: number, to: other) }
        // n1 and n2 cannot talk to each other, but both can talk to n3.
        network.blockTraffic(from: 1, to: 2)
        try await append()
        network.unblockTraffic(from: 1, to: 2)
        for _ in 0..<4 {
          network.disconnect(3)
          try await append()
          network.reconnect(3)
          try await append()
        }
        // A suspected node counts again only after it has been in contact for a while.
        do {
          try await eventually("the cluster is highly available again", within: .seconds(120)) {
            for node in nodes where try await !node.status().highAvailability { return false }
            return true
          }
        } catch {
          for node in nodes {
            let status = try await node.run("status")
            let events = try await node.run("events", "-n", "40")
            Issue.record("\(node.name):\n\(status.out)\(status.err)\(events.out)")
          }
          throw error
        }
        for node in nodes {
          // A node that has just reconnected counts before it has fetched the newest events.
          try await eventually("\(node.name) has all acknowledged events") {
            let list = try await node.succeed("token", "list")
            return acknowledged.allSatisfy { list.contains($0) }
          }
          let elections = try await node.events().filter { $0.type == "leader.elected" }
          #expect(Set(elections.map(\.term)).count == elections.count)
        }
        try await nodes[0].succeed("verify", "--cluster")
      }
    }

    @Test(
      "After a power failure, which closes no connection, another node takes over",
      .needsNetworkNamespaces)
    func powerFailure() async throws {
      let network = try #require(TestNetwork())
      defer { network.remove() }
      try await withSandbox { sandbox in
        let machines = try await cluster(sandbox, network, workers: 1)
        let nodes = Array(machines.prefix(3))
        let worker = machines[3]
        let off = try #require(try await leader(of: nodes))
        let others = nodes.filter { $0 !== off }
        let number = try #require(nodes.firstIndex { $0 === off }) + 1
        network.disconnect(number)
        off.kill()
        for node in others {
          try await eventually("\(node.name) has another leader") {
            let status = try await node.status()
            return status.leader != nil && status.leader != off.name && status.canLose == 0
          }
        }
        try await others[0].succeed("add-node", "--timeout", "30s")
        // The worker's proxy chooses among the servers, and avoids the dead one each time.
        for _ in 0..<8 {
          let nodes = try await MusterProcess(
            ["kubectl", "get", "nodes", "--data-dir", worker.data], in: sandbox.directory,
            environment: ["HOME": sandbox.directory.path], launcher: worker.launcher
          ).result()
          #expect(nodes.code == 0 && nodes.out.contains("w1"), "\(nodes)")
        }
        network.reconnect(number)
        try await off.start()
        try await eventually("the cluster is highly available again") {
          for node in nodes where try await !node.status().highAvailability { return false }
          return true
        }
      }
    }
  }
}
