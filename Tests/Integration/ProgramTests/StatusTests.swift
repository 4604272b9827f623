// What `status` reports on every node while nodes are killed, paused, disconnected or have a full
// disk, and after they recover.

import Foundation
import Testing

extension Program {
  @Suite("Status")
  struct StatusTests {
    private struct StatusDetails: Decodable {
      struct ProblemDetails: Decodable {
        var node: String
        var recorded: String?
        var observed: String?
      }
      struct HealthDetails: Decodable {
        var highAvailability: Bool
        var healthy: [String]
        var by: String?
      }
      var highAvailability: Bool
      var canLose: Int
      var quorumHeld: Bool
      var critical: [String]
      var uncounted: [String]
      var troubles: [ProblemDetails]
      var recorded: HealthDetails
      var observed: HealthDetails?
      var leader: String?
      var next: String?
    }

    private func statusDetails(_ node: Node) async throws -> StatusDetails {
      try JSONDecoder().decode(
        StatusDetails.self, from: Data(try await node.succeed("status", "--format", "json").utf8))
    }

    /// Waits until the other two voters report `lost` as unhealthy and themselves as critical.
    private func expectUnhealthy(_ lost: Node, reportedBy nodes: [Node]) async throws {
      let others = nodes.map(\.name)
      for node in nodes {
        try await eventually("\(node.name) reports \(lost.name) as unhealthy") {
          let answer = try await statusDetails(node)
          guard !answer.highAvailability, answer.canLose == 0, answer.quorumHeld,
            answer.uncounted == [lost.name], Set(answer.critical) == Set(others),
            answer.observed?.highAvailability == false,
            let observed = answer.troubles.first(where: { $0.node == lost.name })?.observed
          else { return false }
          return answer.next?.contains("bring \(lost.name) back") == true
            && !observed.contains("in contact")
        }
      }
    }

    private func expectAllHealthy(_ nodes: [Node]) async throws {
      for node in nodes {
        try await eventually("\(node.name) reports all voters as healthy") {
          let answer = try await statusDetails(node)
          return answer.highAvailability && answer.canLose == 1 && answer.critical.isEmpty
            && answer.uncounted.isEmpty && answer.troubles.isEmpty && answer.next == nil
            && answer.recorded.healthy.count == 3 && answer.observed?.by == node.name
        }
      }
    }

    @Test("Every other node reports a killed or paused node as unhealthy, and who suspects it")
    func killedAndStopped() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        try await expectAllHealthy(nodes)
        let name = try #require(try await nodes[0].status().leader)
        let leader = try #require(nodes.first { $0.name == name })
        let followers = nodes.filter { $0.name != name }
        try await eventually("a command warns of nothing") {
          let quiet = try await leader.run("add-node", "-o", "json")
          return quiet.code == 0 && quiet.err.isEmpty
        }

        followers[1].kill()
        try await expectUnhealthy(followers[1], reportedBy: [leader, followers[0]])
        for node in [leader, followers[0]] {
          let result = try await node.run("token", "list", "-o", "json")
          #expect(result.code == 0 && result.out.hasPrefix("{"))
          #expect(
            result.err.hasPrefix("warning: not one more node can be lost: losing "), "\(result)")
          #expect(try await node.run("status").err.isEmpty)
        }
        try await eventually("the log says who suspects \(followers[1].name)") {
          let trouble = try await statusDetails(followers[0]).troubles.first { $0.recorded != nil }
          return trouble?.recorded?.hasPrefix("suspected by \(name) (index ") == true
        }
        try await followers[1].start()
        try await expectAllHealthy(nodes)

        // The leader is paused, and the others elect a new one.
        let agent = try #require(leader.agent)
        #expect(Foundation.kill(agent.id, SIGSTOP) == 0)
        defer { _ = Foundation.kill(agent.id, SIGCONT) }
        try await expectUnhealthy(leader, reportedBy: followers)
        #expect(try await statusDetails(followers[0]).leader != name)
        #expect(Foundation.kill(agent.id, SIGCONT) == 0)
        try await expectAllHealthy(nodes)
      }
    }

    @Test("After the loss of two of three nodes, the last one reports no leader and what to do")
    func quorumLost() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let recorded = "high-availability: yes\n"
        #expect(try await nodes[0].succeed("why", "ha").hasPrefix(recorded))
        nodes[1].kill()
        nodes[2].kill()
        try await eventually("it has no contact to a leader") {
          let answer = try await statusDetails(nodes[0])
          return !answer.highAvailability && answer.canLose == 0 && !answer.quorumHeld
            && answer.leader == nil
        }
        let text = try await nodes[0].succeed("status")
        #expect(text.contains("can lose: unknown, no contact to a leader\n"))
        #expect(text.contains("next: 2 of 3 voters must reach one another"))
        let why = try await nodes[0].succeed("why", "ha")
        #expect(why.hasPrefix("high-availability now: no, as n1 sees it; no quorum"), "\(why)")
        #expect(why.contains(recorded))
        for option in [[], ["--redact"]] {
          let path = sandbox.directory.appendingPathComponent("b\(option.count).tar")
          let bundle = try await nodes[0].run(["bundle", path.path] + option)
          let text = String(decoding: try Data(contentsOf: path), as: UTF8.self)
          #expect(bundle.code == 0 && bundle.err.contains("live-status.txt"), "\(bundle)")
          #expect(text.contains("high-availability: no\n"), "\(bundle.err)")
          #expect(text.contains("as recorded at index "), "\(bundle.err)")
          #expect(option.isEmpty || !text.contains(nodes[0].address))
        }
        let result = try await nodes[0].run("nodes")
        #expect(result.code == 0)
        #expect(result.err.hasPrefix("warning: no contact to a leader"), "\(result)")
      }
    }

    @Test("A worker adds its problems to the report, and to the text that 0.7.0 asks for")
    func worker() async throws {
      try await withSandbox { sandbox in
        let (n1, w1) = (try await sandbox.startCluster(1)[0], sandbox.addNode("w1"))
        let file = sandbox.directory.appendingPathComponent("w1.yaml").path
        try "no-such-key: 1\n".write(toFile: file, atomically: true, encoding: .utf8)
        w1.flags = ["--config", file]
        try await w1.start()
        try await n1.admit(w1, worker: true)
        func get(_ target: String) async throws -> String {
          let words = ["-s", "--unix-socket", w1.data + "/agent.sock", "http://localhost" + target]
          return try await Tool("curl", words, sandbox.directory).result().out
        }
        let printed = try await w1.succeed("status")
        for text in [printed, try await get("/v1/status?format=pretty")] {
          let last = try #require(text.split(separator: "\n").last)
          #expect(text.hasPrefix("muster is running\n") && text.contains("w1 *"), "\(text)")
          #expect(last.hasPrefix("w1: ") && last.contains("no-such-key"), "\(text)")
        }
        #expect(try await get("/v1/status").contains(#""workerProblems":[{"node":"w1""#))
        #expect(try await get("/v1/nodes").hasPrefix(#"{"rows":["#))
        for route in ["status?format=pretty", "nodes?format=table"] {
          let painted = try await get("/v1/\(route)&columns=60&colour=1")
          #expect(painted.contains("LAST SEEN") && painted.contains("\u{1B}["), "\(painted)")
        }
      }
    }

    @Test(
      "Every node reports a voter with a full disk as unhealthy",
      .enabled(if: ProgramInTrouble.DiskTests.hasShim, "no C compiler (cc) here"))
    func fullDisk() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let name = try #require(try await nodes[0].status().leader)
        let fullNode = try #require(nodes.last { $0.name != name })
        let others = nodes.filter { $0.name != fullNode.name }
        #expect(try await fullNode.stop() == 0)
        fullNode.environment = ProgramInTrouble.DiskTests.shimEnvironment(
          fullNode, "d 10 1000000 28")
        try await fullNode.start()
        try await eventually("all nodes report its full disk") {
          _ = try await others[0].run("add-node", "--timeout", "5s")
          // The restart alone also keeps the node from counting for a moment.
          for node in nodes {
            let status = try await statusDetails(node)
            let reason = status.troubles.first { $0.node == fullNode.name }?.observed
            guard status.uncounted == [fullNode.name],
              reason?.contains("disk takes no writes") == true
            else { return false }
          }
          return true
        }
        fullNode.kill()
        fullNode.environment = [:]
        try await fullNode.start()
        try await expectAllHealthy(nodes)
      }
    }

    @Test(
      "During a partition each side reports what it observes; afterwards all agree",
      .needsNetworkNamespaces)
    func partition() async throws {
      let network = try #require(TestNetwork())
      defer { network.remove() }
      try await withSandbox { sandbox in
        var nodes: [Node] = []
        for number in 1...3 {
          let node = sandbox.addNode("n\(number)", try network.add(number))
          try await node.start()
          if let first = nodes.first { try await first.admit(node) }
          nodes.append(node)
        }
        try await expectAllHealthy(nodes)
        for number in 1...3 {
          let isolated = nodes[number - 1]
          network.disconnect(number)
          try await expectUnhealthy(isolated, reportedBy: nodes.filter { $0.name != isolated.name })
          try await eventually("\(isolated.name) knows no leader") {
            let answer = try await statusDetails(isolated)
            return answer.leader == nil && !answer.highAvailability && !answer.quorumHeld
          }
          network.reconnect(number)
          try await expectAllHealthy(nodes)
        }
      }
    }
  }
}
