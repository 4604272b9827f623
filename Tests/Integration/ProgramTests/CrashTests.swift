// Nodes are killed while they join, leave or write. No change is left incomplete.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("Crashes")
  struct CrashTests {
    static let killDelays = [0, 20, 60, 120, 200, 400]

    @Test("A node killed while it joins becomes a member exactly once", arguments: killDelays)
    func join(_ milliseconds: Int) async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = try await sandbox.startNode("n2")
        let string = try await cluster.invitation()
        let join = try node.startCommand("join", string)
        try await Task.sleep(for: .milliseconds(milliseconds))
        node.kill()
        _ = try await join.result()
        try node.launch()
        // The agent continues the join, or the same command attaches to it or starts it again.
        try await eventually("the join is done") {
          try await node.run("join", string).code == 0
        }
        #expect(try await node.status().nodes.map(\.name) == ["n1", "n2"])
        #expect(try await cluster.events().count { $0.type == "node.joined" } == 1)
        let own = try await node.events().map(\.hash)
        #expect(try await cluster.events().map(\.hash).starts(with: own.prefix(5)))
      }
    }

    @Test("A node killed while it leaves is recorded as left exactly once", arguments: killDelays)
    func leave(_ milliseconds: Int) async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        let old = try await nodes[1].status().cluster
        let leave = try nodes[1].startCommand("leave")
        try await Task.sleep(for: .milliseconds(milliseconds))
        nodes[1].kill()
        _ = try await leave.result()
        try nodes[1].launch()
        try await eventually("the leave is done") {
          let status = try await nodes[1].run("status", "-o", "json")
          if status.code == 0 {
            let answer = try JSONDecoder().decode(
              StatusAnswer.self, from: Data(status.out.utf8))
            if answer.cluster != old { return true }
          }
          _ = try await nodes[1].run("leave")
          return false
        }
        #expect(try await nodes[1].status().nodes.map(\.name) == ["n2"])
        try await eventually("n1 shows that n2 has left") {
          try await nodes[0].status().nodes.last?.state == "left"
        }
        #expect(try await nodes[0].events().count { $0.type == "node.left" } == 1)
      }
    }

    @Test("A node that is killed repeatedly loses no acknowledged event")
    func restarts() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        var acknowledged: [String] = []
        for round in 0..<6 {
          let commands = try (0..<4).map { _ in try node.startCommand("add-node") }
          // The kill follows the first, second or third answer, while the others are under way.
          let count = 1 + round % 3
          try await eventually("\(count) commands have an answer", pause: .milliseconds(1)) {
            commands.count { !$0.out.isEmpty } >= count
          }
          node.kill()
          var ids: [String] = []
          for command in commands {
            let answer = try await command.result()
            guard answer.code == 0 else { continue }
            ids.append(String(try #require(answer.out.split(separator: " ").last?.prefix(10))))
          }
          #expect(ids.count >= count)
          acknowledged += ids
          try await node.start()
          let list = try await node.succeed("token", "list")
          #expect(acknowledged.filter { !list.contains($0) } == [], "lost by kill \(round + 1)")
        }
        let indexes = try await node.events().map(\.index)
        #expect(indexes == Array(1...UInt64(indexes.count)))
      }
    }
  }
}
