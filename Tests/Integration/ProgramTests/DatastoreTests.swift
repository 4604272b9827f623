import Datastore
import DatastoreServer
import Foundation
import Testing

extension Program {
  @Suite("The Kubernetes datastore")
  struct DatastoreTests {
    /// A client of a node's datastore.
    struct Client {
      let client: GRPCClient

      init(_ node: Node) async throws {
        client = try await .connect(to: .socket(path: node.data + "/datastore.sock"))
      }

      func put(_ key: String, _ value: String, lease: Int64 = 0) async throws {
        var request = ProtobufWriter()
        request.add(1, key)
        request.add(2, value)
        request.add(3, lease)
        _ = try await client.call("/etcdserverpb.KV/Put", request.bytes)
      }

      func grantLease(_ id: Int64, seconds: Int64) async throws {
        var request = ProtobufWriter()
        request.add(1, seconds)
        request.add(2, id)
        _ = try await client.call("/etcdserverpb.Lease/LeaseGrant", request.bytes)
      }

      /// Returns all records, and the revision.
      func contents() async throws -> (records: [Record], revision: UInt64) {
        var request = ProtobufWriter()
        request.add(1, [0].span)
        request.add(2, [0].span)
        let answer = try await client.call("/etcdserverpb.KV/Range", request.bytes)
        var records: [Record] = []
        var revision: UInt64 = 0
        var reader = ProtobufReader(answer[...])
        while let field = try reader.next() {
          if field.number == 2 { records.append(try Record(message: try field.value.bytes)) }
          guard field.number == 1 else { continue }
          var header = ProtobufReader(try field.value.bytes)
          while let field = try header.next() {
            if field.number == 3 { revision = try field.value.number }
          }
        }
        return (records, revision)
      }
    }

    @Test("An exported datastore is the same after its import or its copy into another cluster")
    func backup() async throws {
      try await withSandbox { sandbox in
        let old = sandbox.addNode("n1")
        let url = "http://\(old.address):2379"
        old.flags = ["--datastore-api", url]
        try await old.start()
        let status = try await old.succeed("datastore", "status")
        #expect(status.contains("begins with the first client"))
        let writer = try await Client(old)
        try await writer.grantLease(7, seconds: 600)
        // More than one page, and some keys twice.
        for number in 0..<550 { try await writer.put("/registry/\(number % 520)", "\(number)") }
        try await writer.put("/registry/events/a", "leased", lease: 7)
        let before = try await writer.contents()
        #expect(before.records.count == 521)
        let file = sandbox.directory.appending(path: "backup").path
        try await old.succeed("datastore", "export", file)

        let second = try await sandbox.startNode("n2")
        let third = try await sandbox.startNode("n3")
        try await second.succeed("datastore", "import", file)
        try await third.succeed("datastore", "copy", "--from", url)
        for node in [second, third] {
          let after = try await Client(node).contents()
          #expect(after.records == before.records && after.revision == before.revision)
        }

        // Objects are neither replaced nor left behind by accident.
        #expect(try await second.run("datastore", "import", file).code == 3)
        let invitation = try await old.invitation()
        #expect(try await second.run("join", invitation).code == 3)
        try await second.succeed("join", invitation, "--force")
      }
    }

    @Test("Without a majority a node exports its objects, and a new cluster goes on with them")
    func survivor() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let writer = try await Client(nodes[0])
        for number in 0..<20 { try await writer.put("/registry/\(number)", "\(number)") }
        let before = try await Client(nodes[2]).contents()
        try #require(before.records.count == 20)
        func path(_ name: String) -> URL { sandbox.directory.appending(path: name) }
        try await nodes[2].succeed("datastore", "export", path("before").path)
        for node in nodes[..<2] { node.kill() }
        let whole = try Data(contentsOf: path("before"))
        /// Exports what n3 has, and compares it with the export of the whole cluster.
        func export(_ name: String) async throws {
          let result = try await nodes[2].run("datastore", "export", path(name).path)
          #expect(result.code == 0 && result.err.contains("Later changes may be missing"))
          #expect(result.err.contains("at revision \(before.revision)"), "\(result)")
          #expect(try Data(contentsOf: path(name)) == whole)
        }
        try await eventually("n3 has lost its leader") {
          try await nodes[2].succeed("datastore", "status").contains("without a leader")
        }
        try await export("running")
        nodes[2].kill()
        try nodes[2].launch()
        try await eventually("the agent answers, without a leader") {
          try await nodes[2].run("datastore", "status").out.contains(
            "waits for the cluster's leader")
        }
        try await export("restarted")
        nodes[2].kill()
        try await export("stopped")

        let first = sandbox.addNode("m1")
        try await first.succeed(
          "import", nodes[2].data, "--seed", "--name", "m1", "--address", first.address)
        try await first.start()
        let second = try await sandbox.startNode("m2")
        try await first.admit(second)
        for node in [first, second] {
          try await eventually("\(node.name) has the objects, at a later revision") {
            guard let after = try? await Client(node).contents() else { return false }
            return after.records == before.records && after.revision > before.revision
          }
        }
      }
    }

    @Test(
      "The datastore begins after the last upgrade, and clients never find an empty one instead")
    func upgradeAndLeave() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let n2 = try await sandbox.startNode("n2")
        try await n1.admit(n2)
        // After a restart, n1 does not know which version n2 runs.
        n2.kill()
        #expect(try await n1.stop() == 0)
        try await n1.start()
        let early = await #expect(throws: GRPCStatus.self) {
          try await Client(n1).put("/registry/a", "1")
        }
        #expect(early?.code == 14 && early?.message.contains("n2 does not") == true)
        #expect(try await n1.succeed("datastore", "status").contains("n2 does not"))
        for version in ["--http1.1", "--http2-prior-knowledge"] {
          let words = [
            "-sw", "%{http_code}", "--unix-socket", n1.data + "/datastore.sock", version,
          ]
          let page = try await Tool("curl", words + ["http://localhost/health"], n1.directory)
            .result()
          #expect(page.out.contains("n2 does not") && page.out.hasSuffix("503"), "\(page)")
        }
        try await n2.start()
        try await eventually("a client that goes on asking is served") {
          (try? await Client(n1).put("/registry/a", "1")) != nil
        }

        let client = try await Client(n2)
        try await eventually("n2 has the object") {
          (try? await client.contents().records.count) == 1
        }
        let known = try await client.contents().revision
        let warning = try await n1.succeed("role", "n2", "worker", "--dry-run")
        #expect(warning.contains("an API server on n2 uses the datastore"), "\(warning)")
        #expect(try await n1.run("what-if", "leave", "n2").code == 3)
        let refused = try await n2.run("leave")
        #expect(refused.code == 3 && refused.err.contains("add --force"), "\(refused)")
        try await n2.succeed("leave", "--force")
        await #expect(throws: (any Error).self) { try await client.contents() }
        let waiting = await #expect(throws: GRPCStatus.self) { try await Client(n2).contents() }
        #expect(waiting?.code == 14)
        try await n2.succeed("datastore", "import", "--empty")
        try await Client(n2).put("/registry/b", "2")
        #expect(try await Client(n2).contents().revision > known + 1)

        // The objects stay when a node that is alone gets another name.
        #expect(try await n2.stop() == 0)
        n2.flags = ["--name", "m2"]
        try await n2.start()
        #expect(try await Client(n2).contents().records.map(\.key) == [Array("/registry/b".utf8)])
      }
    }

    @Test("A damaged file changes nothing")
    func damagedFile() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let client = try await Client(node)
        try await client.put("/registry/a", "1")
        let file = sandbox.directory.appending(path: "backup")
        try await node.succeed("datastore", "export", file.path)
        let whole = try Data(contentsOf: file)
        for place in [0, whole.count / 2, whole.count - 1] {
          var bytes = whole
          bytes[place] ^= 1
          try bytes.write(to: file)
          #expect(try await node.run("datastore", "import", "--force", file.path).code == 65)
        }
        try whole.dropLast().write(to: file)
        #expect(try await node.run("datastore", "import", "--force", file.path).code == 65)
        #expect(try await client.contents().revision == 2)
      }
    }
  }
}
