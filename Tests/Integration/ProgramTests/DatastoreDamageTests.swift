// Nodes whose Kubernetes objects are damaged or lost, or whose disk is full.

import Datastore
import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("A damaged datastore")
  struct DatastoreDamageTests {
    private typealias Client = Program.DatastoreTests.Client

    private func write(_ count: Int, to node: Node) async throws {
      let client = try await Client(node)
      let value = String(repeating: "v", count: 5000)
      for number in 0..<count { try await client.put("/registry/\(number)", "\(number) \(value)") }
    }

    private func objects(_ node: Node) async throws -> [Record] {
      try await Client(node).contents().records
    }

    /// Overwrites a part of the pages of a stopped node's records.
    private func damage(_ node: Node) throws {
      let directory = URL(filePath: node.data + "/log/datastore")
      let name = try #require(
        try FileManager.default.contentsOfDirectory(atPath: directory.path).first {
          $0.hasPrefix("records-")
        })
      let url = directory.appending(path: name + "/data.mdb")
      var data = try Data(contentsOf: url)
      for page in stride(from: 2, to: data.count / 4096, by: 3) {
        data.replaceSubrange(
          page * 4096 + 8..<(page + 1) * 4096, with: Data(repeating: 0xff, count: 4088))
      }
      try data.write(to: url)
    }

    @Test("A node with damaged objects fetches all again, even if it is killed meanwhile")
    func member() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        try await write(200, to: nodes[0])
        let before = try await objects(nodes[0])
        #expect(try await objects(nodes[2]) == before)
        #expect(try await nodes[2].stop() == 0)
        try damage(nodes[2])
        try nodes[2].launch()
        try await eventually("n3 sets the damaged files aside") {
          nodes[2].log.contains("fetches them from the other nodes")
        }
        nodes[2].kill()
        let doubt = nodes[2].data + "/identity/datastore-abstains"
        #expect(FileManager.default.fileExists(atPath: doubt))
        try await nodes[2].start()
        #expect(try await objects(nodes[2]) == before)
        try await eventually("n3 has a vote again") {
          !FileManager.default.fileExists(atPath: doubt)
        }
        let kept = try FileManager.default.contentsOfDirectory(atPath: nodes[2].data + "/archive")
        #expect(kept.contains { $0.hasPrefix("datastore-damaged-") }, "\(kept)")
        // Without n1, the vote of n3 is needed.
        nodes[0].kill()
        try await eventually("n2 and n3 take writes") {
          (try? await Client(nodes[1]).put("/registry/a", "1")) != nil
        }
      }
    }

    @Test("Without other nodes, damaged objects stay as they are, and the node says so")
    func alone() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        try await write(50, to: node)
        let before = try await objects(node)
        #expect(try await node.stop() == 0)
        let directory = node.data + "/log/datastore"
        let kept = node.data + "/kept"
        try FileManager.default.copyItem(atPath: directory, toPath: kept)
        for isLost in [false, true] {
          if isLost {
            try FileManager.default.removeItem(atPath: directory)
          } else {
            try damage(node)
          }
          let doctor = try await node.run("doctor", "--check", "LOG-06")
          #expect(doctor.code == 1 && doctor.out.contains("damaged"), "\(doctor)")
          try await node.start()
          try await eventually("the node says what is wrong") {
            try await node.succeed("datastore", "status")
              .contains(isLost ? "datastore is missing" : "damaged")
          }
          #expect(try await node.succeed("status").contains("datastore does not start"))
          try await node.succeed("add-node")
          #expect(try await node.stop() == 0)
        }
        try FileManager.default.moveItem(atPath: kept, toPath: directory)
        try await node.start()
        #expect(try await objects(node) == before)
      }
    }

    @Test("Reading a damaged object ends the datastore, and the others can be saved")
    func saved() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        try await write(50, to: node)
        let before = try await objects(node)
        #expect(try await node.stop() == 0)
        let url = URL(filePath: node.data + "/log/datastore/records-1/data.mdb")
        var data = try Data(contentsOf: url)
        var place = data.startIndex
        while let found = data.range(of: Data("17 vvvv".utf8), in: place..<data.endIndex) {
          data[found.upperBound + 100] ^= 1
          place = found.upperBound
        }
        #expect(place > data.startIndex)
        try data.write(to: url)
        try await node.start()
        try await eventually("the damage is found") {
          _ = try? await objects(node)
          return try await node.succeed("datastore", "status").contains("damaged")
        }
        try await node.succeed("add-node")

        let file = sandbox.directory.appending(path: "saved").path
        let export = try await node.run("datastore", "export", file)
        #expect(export.code == 65 && export.err.contains("/registry/17"), "\(export)")
        let refused = try await node.run("datastore", "import", file)
        #expect(refused.code == 1 && refused.err.contains("--force"), "\(refused)")
        try await node.succeed("datastore", "import", "--force", file)
        let expected = before.filter { $0.key != Array("/registry/17".utf8) }
        #expect(try await objects(node) == expected && expected.count == 49)

        // The damaged files in the archive are read in the same way.
        let scratch = sandbox.addNode("scratch")
        try FileManager.default.createDirectory(
          atPath: scratch.data + "/log", withIntermediateDirectories: true)
        try FileManager.default.copyItem(
          atPath: try #require(node.archived("datastore-damaged-")),
          toPath: scratch.data + "/log/datastore")
        let copy = URL(filePath: scratch.data + "/log/datastore/records-1/data.mdb")
        data = try Data(contentsOf: copy)
        for range in data.ranges(of: Data("/registry/23".utf8)) { data[range.lowerBound] ^= 1 }
        try data.write(to: copy)
        let rest = try await scratch.run("datastore", "export", file + "-2")
        #expect(rest.code == 65 && rest.err.contains("exported 48 keys"), "\(rest)")
      }
    }

    @Test("Files that vanish under the only node stop its writes, and no object is lost")
    func vanished() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        try await write(3, to: node)
        let before = try await objects(node)
        let directory = node.data + "/log/datastore"
        let aside = node.data + "/aside"
        try FileManager.default.moveItem(atPath: directory, toPath: aside)
        try await eventually("health fails") {
          try await node.run("health").out.contains("was moved, deleted or replaced")
        }
        #expect((try? await Client(node).put("/registry/lost", "1")) == nil)
        #expect(try await node.run("verify", "--cluster").code == 65)
        #expect(try await node.run("recover").out.contains("muster datastore export"))
        try FileManager.default.moveItem(atPath: aside, toPath: directory)
        try await eventually("it works again") { try await node.run("health").code == 0 }

        try FileManager.default.removeItem(atPath: directory)
        let file = sandbox.directory.appending(path: "saved").path
        try await node.succeed("datastore", "export", file)
        node.kill()
        try await node.start()
        try await eventually("recover says what is missing") {
          try await node.run("recover").out.contains("directory is missing")
        }
        #expect(try await node.run("verify", "--cluster").code == 65)
        try await node.succeed("datastore", "import", "--force", file)
        #expect(try await objects(node) == before)

        // What an import replaces can be loaded again.
        try await node.succeed("datastore", "import", "--force", "--empty")
        let kept = try #require(node.archived("objects-before-import-"))
        try await node.succeed("datastore", "import", kept)
        #expect(try await objects(node) == before)
      }
    }

    /// - Parameter room: The bytes that stay free. A write that fits only in part is cut short.
    @Test(
      "On a full disk writes are refused, and with space again all goes on",
      arguments: [0, 100 << 10] as [UInt64])
    func fullDisk(room: UInt64) async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        try FileManager.default.createDirectory(
          atPath: node.data, withIntermediateDirectories: false)
        guard mount("tmpfs", node.data, "tmpfs", 0, "size=96m,mode=0700") == 0 else {
          try Test.cancel("no permission to mount a tmpfs here")
        }
        defer {
          node.kill()
          umount2(node.data, Int32(MNT_DETACH))
        }
        try await node.start()
        try await write(10, to: node)
        let filler = node.data + "/filler"
        #expect(FileManager.default.createFile(atPath: filler, contents: nil))
        let file = try FileHandle(forWritingTo: URL(filePath: filler))
        while (try? file.write(contentsOf: Data(count: 4096))) != nil {}
        try file.truncate(atOffset: try file.seekToEnd() - room)
        let client = try await Client(node)
        let value = String(repeating: "v", count: 1 << 20)
        var written = 0
        try await eventually("writes are refused") {
          do {
            try await client.put("/registry/large/\(written)", value)
            written += 1
            return false
          } catch {
            return "\(error)".contains("database space exceeded")
          }
        }
        #expect(try await node.run("status").code == 0)
        #expect(try await client.contents().records.count >= 10 + written)
        try file.truncate(atOffset: 0)
        try await eventually("writes are taken again") {
          (try? await client.put("/registry/last", "1")) != nil
        }
        node.kill()
        try await node.start()
        #expect(try await Client(node).contents().records.count >= 11 + written)
      }
    }
  }
}
