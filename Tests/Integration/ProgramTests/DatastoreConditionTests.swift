// What the commands, the metrics and the pages say while the datastore is in trouble.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite(
    "Reports about the datastore",
    .enabled(if: FileManager.default.isExecutableFile(atPath: "/usr/bin/curl"), "no curl here"))
  struct DatastoreConditionTests {
    private func get(_ path: String, _ socket: String, on node: Node, _ options: String...)
      async throws -> String
    {
      let words = [
        "--silent", "--unix-socket", "\(node.data)/\(socket)", "http://localhost" + path,
      ]
      return try await Tool("curl", words + options, node.directory).result().out
    }

    /// Expects that every report of a node has the text.
    private func expect(_ text: String, kind: String, on node: Node) async throws {
      // On a busy machine, a peer may answer too late for one report.
      for words in [["status"], ["datastore", "status"], ["health"], ["doctor"]] {
        try await eventually("\(words) says: \(text)") {
          let outcome = try await node.run(words)
          return outcome.out.contains(text) && (words != ["health"] || outcome.code == 1)
        }
      }
      try await eventually("--wait-available says: \(text)") {
        let outcome = try await node.run("status", "--wait-available", "--timeout", "1s")
        return outcome.code == 7 && outcome.err.contains(text)
      }
      try await eventually("the metrics count \(kind)") {
        try await get("/metrics", "agent.sock", on: node)
          .contains("muster_datastore_problems{kind=\"\(kind)\"} 1")
      }
      try await eventually("the page says: \(text)") {
        try await get("/ui/events", "agent.sock", on: node, "--max-time", "2").contains(text)
      }
    }

    @Test("Other nodes name a full disk, until it has room again")
    func fullDisk() async throws {
      try await withSandbox { sandbox in
        let first = try await sandbox.startNode("n1")
        let full = sandbox.addNode("n2")
        try FileManager.default.createDirectory(
          atPath: full.data, withIntermediateDirectories: false)
        guard mount("tmpfs", full.data, "tmpfs", 0, "size=40m,mode=0700") == 0 else {
          try Test.cancel("no permission to mount a tmpfs here")
        }
        defer {
          full.kill()
          umount2(full.data, Int32(MNT_DETACH))
        }
        try await full.start()
        try await first.admit(full)
        try await first.putObject("/first", "1")
        try await full.succeed("status", "--wait-available", "--timeout", "40s")
        #expect(try await get("/health", "datastore.sock", on: full).contains("\"true\""))
        #expect(FileManager.default.createFile(atPath: full.data + "/filler", contents: nil))
        let filler = try FileHandle(forWritingTo: URL(filePath: full.data + "/filler"))
        while (try? filler.write(contentsOf: Data(count: 4096))) != nil {}
        let value = String(repeating: "v", count: 1 << 20)
        for number in 0..<10 { try await first.putObject("/large/\(number)", value) }
        try await expect("the disk of n2 is full", kind: "disk-full", on: first)
        #expect(try await get("/health", "datastore.sock", on: full).contains("NOSPACE"))
        try filler.truncate(atOffset: 0)
        try await first.succeed("status", "--wait-available", "--timeout", "40s")
      }
    }

    @Test(
      "A leader whose syncs hang hands over, and is healthy in no report until they return",
      .enabled(if: Shim.hang != nil, "no C compiler (cc) here"), arguments: [1, 3])
    func hangingDisk(count: Int) async throws {
      try await withSandbox { sandbox in
        for number in 1...count {
          let node = sandbox.addNode("n\(number)")
          node.environment = ["LD_PRELOAD": Shim.hang ?? "", "HANG_WHILE": node.data + ".hangs"]
          try await node.start()
        }
        let nodes = sandbox.nodes
        for node in nodes.dropFirst() { try await nodes[0].admit(node) }
        try await nodes[0].putObject("/first", "1")
        try await nodes[0].succeed("status", "--wait-available", "--timeout", "2m")
        let status = try await nodes[0].status()
        let names = nodes.map(\.name)
        let place = try #require(names.firstIndex(of: status.leader ?? ""))
        try await hangDisk(of: nodes[place], watchedBy: nodes[(place + 1) % count])
      }
    }

    private func hangDisk(of leader: Node, watchedBy other: Node) async throws {
      let name = leader.name
      try Data().write(to: URL(filePath: leader.data + ".hangs"))
      // This write times out on a single node. It only has to reach the disk.
      try? await other.putObject("/second", "2")
      try await expect("the disk of \(name) hangs", kind: "failed", on: other)
      let readiness = try await get("/readyz", "datastore.sock", on: leader)
      #expect(readiness == "the disk hangs\n" || readiness == "RAFT NO LEADER\n")
      if other.name != name {
        try await eventually("another node leads, and no further one may be lost") {
          let status = try await other.status()
          return status.leader != nil && status.leader != name && status.canLose == 0
        }
        try await eventually("a write") { (try? await other.putObject("/third", "3")) != nil }
      }
      try FileManager.default.removeItem(atPath: leader.data + ".hangs")
      try await leader.succeed("status", "--wait-available", "--timeout", "2m")
    }

    @Test("While a voter fetches its lost objects, the cluster is not called highly available")
    func withoutObjects() async throws {
      try await withSandbox { sandbox in
        let first = try await sandbox.startNode("n1")
        let second = try await sandbox.startNode("n2")
        let third = try await sandbox.startNode("n3")
        for node in [second, third] { try await first.admit(node) }
        let value = String(repeating: "v", count: 1 << 20)
        for number in 0..<40 { try await first.putObject("/large/\(number)", value) }
        #expect(try await third.stop() == 0)
        try FileManager.default.removeItem(atPath: third.data + "/log/datastore")
        try await third.start()

        let waited = try await third.run("status", "--wait-available", "--timeout", "2m")
        #expect(waited.out.contains("high-availability: yes") && !waited.out.contains("no vote"))
        second.kill()
        try await eventually("a write without the second node") {
          (try? await first.putObject("/last", "1")) != nil
        }
      }
    }

    @Test("A datastore that refuses clients is healthy in no report")
    func refusing() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        try await node.putObject("/first", "1")
        #expect(try await node.stop() == 0)
        try FileManager.default.removeItem(atPath: node.data + "/log/datastore")
        try await node.start()
        try await eventually("the damaged files are replaced") {
          try await get("/v1/datastore/replace", "agent.sock", on: node, "--request", "POST")
            .contains("\"empty\"")
        }
        try await expect("the datastore refuses clients", kind: "refuses-clients", on: node)
        #expect(try await node.run("doctor").out.hasPrefix("fail  MU-LOG-06"))
        #expect(try await get("/health", "datastore.sock", on: node).contains("\"false\""))
        try await node.succeed("datastore", "import", "--empty")
        try await node.succeed("status", "--wait-available", "--timeout", "40s")
      }
    }
  }
}
