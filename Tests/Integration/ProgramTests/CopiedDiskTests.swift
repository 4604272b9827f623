// Two agents run with one identity, because a machine was cloned or its disk was copied.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("Copied disks")
  struct CopiedDiskTests {
    /// Returns a node with a copy of a stopped node's data directory, at another address.
    private func copy(of node: Node, on sandbox: Sandbox) throws -> Node {
      let directory = sandbox.directory.appendingPathComponent("copies")
      try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
      let copy = Node(node.name, Sandbox.makeAddress(), in: directory)
      try FileManager.default.copyItem(atPath: node.data, toPath: copy.data)
      return copy
    }

    @Test("A copy of a history finds its original, although that misses the first probe")
    func pausedOriginal() async throws {
      try await withSandbox { sandbox in
        let original = try await sandbox.startNode("n1")
        let file = sandbox.directory.appendingPathComponent("cluster.muster").path
        try await original.succeed("export", file)
        let agent = try #require(original.agent)
        _ = kill(agent.id, SIGSTOP)
        let copy = sandbox.addNode("m1")
        let seed = try copy.startCommand(
          "import", file, "--seed", "--name", copy.name, "--address", copy.address)
        // The table has addresses in hex, and 08 for a connection that the other side has closed.
        let port = String(format: "%08X:%04X", inet_addr(original.address), 25000)
        try await eventually("a probe has given up") {
          // `String(contentsOfFile:)` would return only the table's first page.
          let table = try FileHandle(forReadingFrom: URL(filePath: "/proc/net/tcp")).readToEnd()
          return String(decoding: table ?? Data(), as: UTF8.self).split(separator: "\n")
            .map { $0.split(separator: " ") }.contains { $0[1] == port && $0[3] == "08" }
        }
        _ = kill(agent.id, SIGCONT)
        let outcome = try await seed.result()
        #expect(outcome.code == 3 && outcome.err.contains(" still runs: "), "\(outcome)")
      }
    }

    @Test("A node gets its own address back when it starts after its copy has run")
    func addressAgain() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        #expect(try await nodes[1].stop() == 0)
        let copy = try copy(of: nodes[1], on: sandbox)
        defer { copy.kill() }
        func isAt(_ address: String) async throws -> Bool {
          try await nodes[0].status().standbys == [address + ":19001"]
        }
        try copy.launch()
        try await eventually("n2 has the address of its copy") { try await isAt(copy.address) }
        copy.kill()
        try await nodes[1].start()
        try await eventually("n2 has its own address again") { try await isAt(nodes[1].address) }
      }
    }

    @Test("Every node reports that two agents run as one member, and logs it once")
    func twoAgents() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await nodes[0].admit(worker, worker: true)
        var copies: [Node] = []
        defer { for copy in copies { copy.kill() } }
        for node in [nodes[1], worker] {
          _ = try await node.stop()
          copies.append(try copy(of: node, on: sandbox))
          try await node.start()
          try copies[copies.count - 1].launch()
        }
        for (name, copy) in zip(["n2", "w1"], copies) {
          for node in [nodes[0], nodes[2], worker] {
            try await eventually("\(node.name) reports that \(name) runs twice") {
              let status = try await node.succeed("status")
              return status.contains("two agents run as \(name) at once")
                && status.contains(copy.address)
            }
          }
        }
        try await eventually("n2 itself reports it") {
          try await nodes[1].run("status").out.contains("two agents run as n2 at once")
        }
        let health = try await nodes[0].run("health")
        #expect(health.code == 1 && health.out.contains("two agents run as n2"), "\(health)")
        for node in [nodes[2], worker] {
          let doctor = try await node.run("doctor", "--check", "ID-05")
          #expect(doctor.code == 1 && doctor.out.contains("two agents run as"), "\(doctor)")
        }
        let lines = nodes[0].log.split(separator: "\n").count {
          $0.contains("two agents run as n2")
        }
        #expect(lines == 1)
        // Without a reboot, the copy's pods and its WireGuard device would go on taking traffic.
        #expect(nodes[0].log.contains("move its data dir aside and reboot"))
      }
    }
  }
}
