// Failing, stalled and full disks under a running agent.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("Disks")
  struct DiskTests {
    static var hasShim: Bool { Shim.disk != nil }

    /// Returns the environment in which the shim simulates `failure` on the node's log.
    static func shimEnvironment(_ node: Node, _ failure: String) -> [String: String] {
      ["LD_PRELOAD": Shim.disk ?? "", "DISK_FOLDER": node.data + "/log", "DISK_FAIL": failure]
    }

    @Test(
      "A failed sync ends the agent with a reason; after a restart no acknowledged event is lost",
      .enabled(if: Shim.disk != nil, "no C compiler (cc) here"), arguments: ["s", "w"])
    func syncFails(kind: String) async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        try await node.succeed("add-node")
        #expect(try await node.stop() == 0)
        let before = try await node.events().map(\.hash)
        // The failure comes late enough for the agent to start.
        node.environment = Self.shimEnvironment(node, "\(kind) 12 1000000 5")
        try node.launch()
        let agent = try #require(node.agent)
        var acknowledged: [String] = []
        try await eventually("the agent has ended") {
          let answer = try await node.run("add-node", "--timeout", "2s")
          if answer.code == 0, let id = answer.out.split(separator: " ").last {
            acknowledged.append(String(id.prefix(10)))
          }
          return !agent.process.isRunning
        }
        #expect(agent.process.terminationReason == .exit)
        #expect(agent.process.terminationStatus == 1)
        #expect(agent.err.contains("this process must end"), "\(agent.err)")
        node.environment = [:]
        try await node.start()
        #expect(try await node.events().map(\.hash).starts(with: before))
        let list = try await node.succeed("token", "list")
        for id in acknowledged { #expect(list.contains(id)) }
      }
    }

    @Test(
      "Events and objects that were written with pages of 16 KiB go on with 4 KiB, and the reverse",
      .enabled(if: Shim.pages != nil, "no C compiler (cc) here"), arguments: [16_384, 4096])
    func pageSizes(first: Int) async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        var written: [String] = []
        var stored: [StoredObject] = []
        for isLarge in [first > 4096, first == 4096, first > 4096] {
          node.environment = isLarge ? ["LD_PRELOAD": Shim.pages ?? ""] : [:]
          try await node.start()
          try await node.succeed("add-node")
          let found = try await node.events().map(\.hash)
          #expect(found.starts(with: written) && found.count > written.count)
          written = found
          // Within a page of either size, of only one, and of neither.
          for size in [100, 5000, 40_000] {
            let value = String(repeating: "v", count: size)
            try await node.putObject("/registry/\(stored.count)/\(size)", value)
          }
          let objects = try await node.objects().objects
          #expect(objects.starts(with: stored) && objects.count == stored.count + 3)
          stored = objects
          #expect(try await node.stop() == 0)
        }
        // Both of LMDB's first pages have its magic number.
        for directory in ["log", "log/datastore/records-1"] {
          let file = try Data(contentsOf: URL(filePath: "\(node.data)/\(directory)/data.mdb"))
          #expect(file[16..<20] == file[first + 16..<first + 20])
        }
      }
    }

    @Test(
      "If the leader's disk stalls, another node leads, and no acknowledged event is lost",
      .enabled(if: Shim.disk != nil, "no C compiler (cc) here"))
    func stall() async throws {
      try await withSandbox { sandbox in
        var gates: [String: String] = [:]
        for number in 1...3 {
          let node = sandbox.addNode("n\(number)")
          let gate = sandbox.directory.appendingPathComponent("stall-\(node.name)").path
          gates[node.name] = gate
          node.environment = Self.shimEnvironment(node, "s 1000000000 1 5").merging([
            "DISK_STALL": gate
          ]) {
            $1
          }
          try await node.start()
          if number > 1 { try await sandbox.nodes[0].admit(node) }
        }
        let nodes = sandbox.nodes
        try await eventually("there are three voters") {
          try await nodes[0].status().highAvailability
        }
        let old = try #require(try await nodes[0].status().leader)
        let others = nodes.filter { $0.name != old }
        let gate = try #require(gates[old])
        let clients = nodes.indices.map { Appender(nodes, from: $0) }
        func committed() -> Int { clients.reduce(0) { $0 + $1.currentResults.acknowledged.count } }
        try await eventually("clients are served") { committed() > 20 }
        try Data().write(to: URL(fileURLWithPath: gate))
        try await eventually("there is another leader") {
          let leader = try await others[0].status().leader
          return leader != nil && leader != old
        }
        let before = committed()
        try await eventually("the new leader serves clients") { committed() > before + 20 }
        try FileManager.default.removeItem(atPath: gate)
        var acknowledged: [String] = []
        for client in clients {
          let record = await client.finish()
          acknowledged += record.acknowledged
        }
        for node in nodes {
          try await eventually("\(node.name) has all acknowledged events") {
            let known = Set(try await node.events().map(\.commandId))
            return acknowledged.allSatisfy(known.contains)
          }
        }
        try await eventually("the cluster is highly available again") {
          try await others[0].status().highAvailability
        }
        try await others[0].succeed("verify", "--cluster")
      }
    }

    @Test(
      "A full disk is reported, and once there is space again the agent continues by itself",
      .enabled(if: Shim.disk != nil, "no C compiler (cc) here"))
    func fullDisk() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        #expect(try await node.stop() == 0)
        // Four writes of data pages fail. The agent tries once a second.
        node.environment = Self.shimEnvironment(node, "d 20 4 28")
        try await node.start()
        let agent = try #require(node.agent)
        try await eventually("the agent reports the full disk") {
          _ = try await node.run("add-node", "--timeout", "1s")
          return node.log.contains("free some space there")
        }
        #expect(try await node.run("status").code == 0)
        try await eventually("the agent continues") {
          try await node.run("add-node", "--timeout", "2s").code == 0
        }
        #expect(agent.process.isRunning)
        #expect(try await node.stop() == 0)
        #expect(try await node.run("repair").code == 0)
      }
    }
  }
}
