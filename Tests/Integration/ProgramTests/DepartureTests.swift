// How nodes leave and are removed: what commands print before and after, what is refused, and how a
// removed node behaves.

import Foundation
import Testing

extension Program {
  @Suite("Departures")
  struct DepartureTests {
    private func leader(of nodes: [Node]) async throws -> Node {
      let name = try #require(try await nodes[0].status().leader)
      return try #require(nodes.first { $0.name == name })
    }

    /// Returns what a command printed before it asked the cluster.
    private func preview(_ outcome: CommandResult) -> String {
      for marker in ["ask to leave", "ask the cluster", "error:"] {
        if let begin = outcome.err.range(of: marker) {
          return String(outcome.err[..<begin.lowerBound])
        }
      }
      return outcome.err
    }

    @Test("On every node leave, remove-node and role print their consequences first")
    func previews() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await nodes[0].admit(worker, worker: true)
        let leader = try await leader(of: nodes)
        let followers = nodes.filter { $0.name != leader.name }
        for node in [leader, followers[0]] {
          for target in ["w1", worker.address] {
            let removal = try await node.run("remove-node", target)
            #expect(removal.code == 3, "\(removal)")
            #expect(preview(removal).contains("what if \(target) is removed?"), "\(removal)")
          }
          let role = try await node.run("role", "w1", "Worker")
          #expect(role.code == 0, "\(role)")
          #expect(preview(role).contains("what if w1 becomes a worker?"), "\(role)")
          let promotion = try await node.run("role", leader.name, "control-plane")
          #expect(
            preview(promotion).contains("what if \(leader.name) becomes a server?"),
            "\(promotion)")
        }
        // A worker has no log, so the control plane computes the consequences.
        let going = try await worker.run("leave")
        #expect(going.code == 0, "\(going)")
        #expect(preview(going).contains("what if w1 leaves?"), "\(going)")
        #expect(preview(going).contains("high-availability after: yes"), "\(going)")

        // Three nodes are highly available, two are not.
        let third = try await followers[1].run("leave")
        #expect(third.code == 0, "\(third)")
        #expect(preview(third).contains("high-availability now:   yes"), "\(third)")
        #expect(preview(third).contains("high-availability after: no"), "\(third)")
        let second = try await leader.run("leave")
        #expect(second.code == 0, "\(second)")
        #expect(preview(second).contains("what if \(leader.name) leaves?"), "\(second)")
        #expect(preview(second).contains("\(leader.name) leads: leadership moves"), "\(second)")
        #expect(preview(second).contains("\(followers[0].name) voter"), "\(second)")
        let last = try await followers[0].status()
        #expect(last.leader == followers[0].name && last.masters.count == 1)
        try await followers[0].succeed("add-node")
      }
    }

    @Test("Without a quorum leave times out, and says how to leave without the others")
    func withoutTheOthers() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await nodes[0].admit(worker, worker: true)
        nodes[1].kill()
        nodes[2].kill()
        try await eventually("n1 knows no leader") { try await nodes[0].status().leader == nil }
        for node in [nodes[0], worker] {
          let outcome = try await node.run("leave", "--yes", "--timeout", "1s")
          #expect(outcome.code == 7, "\(outcome)")
          #expect(outcome.err.contains("muster leave --local"), "\(outcome)")
          #expect(outcome.err.contains("muster remove-node \(node.name)"), "\(outcome)")
          if node.name == "n1" { try await cancelLeave(node) }
          nodes[0].kill()
        }
        let local = try await worker.run("leave", "--local")
        #expect(local.code == 0 && local.err.contains("muster remove-node w1"), "\(local)")
        #expect(try await worker.status().nodes.map(\.name) == ["w1"])
        // Now the node is alone, and has nothing to leave.
        let again = try await worker.run("leave", "--local")
        #expect(again.isUnchanged && again.err.contains("nothing to leave"), "\(again)")
        for node in nodes.dropFirst() { try node.launch() }
        try await eventually("n2 has a leader again") { try await nodes[1].run("status").code == 0 }
        try await nodes[1].succeed(
          "remove-node", "w1", "--force", "--reason", "it left alone", "--timeout", "40s")
      }
    }

    /// Expects that a pending leave is shown, and can be cancelled once.
    private func cancelLeave(_ node: Node) async throws {
      let pendingLeave = "n1: a leave (asked for by "
      #expect(try await node.succeed("status").contains(pendingLeave))
      let cancelled = try await node.run("leave", "--cancel")
      #expect(
        cancelled.code == 0 && cancelled.out.contains("does not ask to leave any more"),
        "\(cancelled)")
      #expect(try await !node.succeed("status").contains(pendingLeave))
      let again = try await node.run("leave", "--cancel")
      #expect(again.code == 1 && again.err.contains("nothing to take back"), "\(again)")
    }

    @Test("A leave that timed out is dropped, so that the node stays a member")
    func givenUp() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await nodes[0].admit(worker, worker: true)
        nodes[1].kill()
        nodes[2].kill()
        try await eventually("n1 knows no leader") { try await nodes[0].status().leader == nil }
        // Longer than a control-plane node waits for a leader.
        let leave = try worker.startCommand("leave", "--timeout", "7s")
        try await eventually("n1 shows the worker's pending leave") {
          try await nodes[0].run("status").out.contains("muster leave --cancel on w1")
        }
        #expect(try await nodes[0].run("leave", "--timeout", "1s").code == 7)
        #expect(try await leave.result().code == 7)
        #expect(try await nodes[0].stop() == 0)
        for node in nodes { try node.launch() }
        try await eventually("there is a leader again") {
          try await nodes[0].run("add-node").code == 0
        }
        // Any request that n1 sent at its start was decided before that add-node.
        let status = try await nodes[1].status()
        #expect(status.nodes.allSatisfy { $0.state != "left" } && status.pending == nil)
        #expect(try await !nodes[0].events().contains { $0.type == "node.left" })
      }
    }

    @Test("A pending leave is shown on other nodes, and ends when it is cancelled")
    func underWay() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(4)
        for node in nodes[1...2] { node.kill() }
        let leaver = nodes[0]
        let other = nodes[3]
        try await eventually("n1 knows no leader") { try await leaver.status().leader == nil }
        let leave = try leaver.startCommand("leave", "--timeout", "5m")
        try await eventually("n4 shows the pending leave") {
          try await other.run("status").out.contains("muster leave --cancel on n1 ends it")
        }
        try await leaver.succeed("leave", "--cancel")
        let outcome = try await leave.result()
        #expect(outcome.code == 7 && outcome.err.contains("--cancel"), "\(outcome)")
        #expect(try await !other.succeed("status").contains("--cancel"))
      }
    }

    @Test("A leader that is removed with --force hands over, and learns of its removal")
    func leaderRemoved() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let leader = try await leader(of: nodes)
        let others = nodes.filter { $0.name != leader.name }
        let plain = try await others[0].run("remove-node", leader.name)
        #expect(plain.code == 3, "\(plain)")
        let itself = try await leader.run("remove-node", leader.name, "--force", "--reason", "x")
        #expect(itself.code == 3 && itself.err.contains("muster leave"), "\(itself)")
        try await others[0].succeed("remove-node", leader.name, "--force", "--reason", "fan")
        #expect(others.map(\.name).contains(try await others[1].status().leader ?? ""))
        try await others[1].succeed("add-node")
        try await eventually("the old leader reports who removed it") {
          let status = try await leader.run("status")
          return status.code == 1 && status.err.contains("\(userName)@\(others[0].name)")
        }
        // A second removal changes nothing, and says who removed the node.
        let again = try await others[0].run("remove-node", leader.name)
        #expect(again.isUnchanged && again.err.contains("removed by \(userName)@"), "\(again)")
      }
    }

    @Test("With one of three voters dead and one removed, the last decides alone and cannot leave")
    func removedWhileOneIsDown() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let leader = try await leader(of: nodes)
        let others = nodes.filter { $0.name != leader.name }
        others[1].kill()
        try await eventually("no further node may fail") {
          try await leader.status().canLose == 0
        }
        try await leader.succeed("remove-node", others[0].name, "--force", "--reason", "fan")
        #expect(try await leader.status().masters == [leader.address + ":19001"])
        try await leader.succeed("add-node")
        for arguments in [["leave"], ["role", leader.name, "worker"]] {
          let outcome = try await leader.run(arguments)
          #expect(outcome.code == 3, "\(outcome)")
          #expect(outcome.err.contains("holds the last vote that counts"), "\(outcome)")
          #expect(outcome.err.contains("can take it: \(others[1].name) "), "\(outcome)")
        }
        try await others[1].start()
        try await eventually("the leader knows that the other is ready, and can leave") {
          try await leader.run("leave").code == 0
        }
        #expect(try await others[1].status().masters == [others[1].address + ":19001"])
      }
    }

    @Test("Without a quorum no node is removed, and status says how to recover")
    func quorumLost() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        nodes[1].kill()
        nodes[2].kill()
        try await eventually("n1 knows no leader") { try await nodes[0].status().leader == nil }
        for arguments in [
          ["remove-node", "n2", "--force", "--reason", "gone"], ["remove-node", "n2"],
          ["role", "n2", "worker"],
        ] {
          let outcome = try await nodes[0].run(arguments + ["--timeout", "1s"])
          #expect(outcome.code == 7 && outcome.err.contains("no leader"), "\(outcome)")
          #expect(outcome.err.contains("warning: no contact to a leader"), "\(outcome)")
        }
        let status = try await nodes[0].succeed("status")
        #expect(status.contains("next: 2 of 3 voters must reach one another"), "\(status)")
        #expect(status.contains("muster recover goes on without"), "\(status)")
        #expect(!status.contains("n2: \n"), "\(status)")
        for node in nodes.dropFirst() { try await node.start() }
        try await eventually("all three nodes are members, as before") {
          try await nodes[0].status().nodes.map(\.name) == ["n1", "n2", "n3"]
        }
      }
    }

    @Test("A removed node that starts with its old disk learns of it, does nothing, and can leave")
    func oldDisk() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await nodes[0].admit(worker, worker: true)
        for node in [nodes[2], worker] {
          node.kill()
          try await nodes[0].succeed(
            "remove-node", node.name, "--force", "--reason", "sold", "--timeout", "30s")
        }
        let removed = try await nodes[0].events().filter { $0.type == "node.removed" }
        let index = try await nodes[0].status().index
        for (node, event) in zip([nodes[2], worker], removed) {
          for _ in 0..<2 {
            try node.launch()
            try await eventually("\(node.name) reports when and by whom it was removed") {
              let status = try await node.run("status")
              return status.code == 1
                && status.err.contains("removed by force at index \(event.index) (")
                && status.err.contains(event.time.prefix(19))
                && status.err.contains("\(userName)@n1")
                && status.err.contains("muster leave")
            }
            try await eventually("the agent knows that it is no member") {
              let other = try await node.run("add-node")
              return other.code == 1 && other.err.contains("no member")
            }
            // The agent keeps running, and does nothing else.
            #expect(node.agent?.process.isRunning == true)
            #expect(try await node.run("health").code != 0)
            #expect(try await node.stop() == 0)
          }
          #expect(node.log.split(separator: "\n").count { $0.contains("no member of its") } == 1)
        }
        // The starts caused no join and no election in the cluster.
        let events = try await nodes[0].events().filter { $0.index > index }
        #expect(!events.contains { ["node.joined", "leader.elected"].contains($0.type) })
        for node in [nodes[2], worker] {
          try node.launch()
          try await eventually("\(node.name) leaves") { try await node.run("leave").code == 0 }
          #expect(try await node.status().nodes.map(\.name) == [node.name])
        }
      }
    }

    @Test("A removed node can leave before it has learned of its removal")
    func leavesUntold() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let leader = try await leader(of: nodes)
        let gone = try #require(nodes.last { $0.name != leader.name })
        let agent = try #require(gone.agent)
        _ = kill(agent.id, SIGSTOP)
        try await leader.succeed("remove-node", gone.name, "--force", "--reason", "test")
        let leave = try gone.startCommand("leave")
        _ = kill(agent.id, SIGCONT)
        let outcome = try await leave.result()
        #expect(outcome.code == 0, "\(outcome)")
        #expect(try await gone.status().nodes.map(\.name) == [gone.name])
      }
    }
  }
}
