// The archive of objects on real agents. Stand-ins are the components, and the test is the API
// server. What needs a real one is in the lab's group `history`.

import Foundation
import Testing

extension Node {
  func putConfigMap(_ name: String, _ number: Int = 0, of resource: String = "configmaps")
    async throws
  {
    try await putObject(
      "/registry/\(resource)/shop/\(name)",
      #"{"apiVersion":"v1","metadata":{"uid":"1","generation":\#(number)}}"#)
  }

  /// Returns the lines of `muster history`, once the archive has begun.
  func changes() async throws -> [String] {
    try await waitUntil("history", "-o", "json", says: "archiveBegins")
    return try await succeed("history").split(separator: "\n").dropFirst().map(String.init)
  }
}

extension Program {
  @Suite("The history of objects")
  struct ObjectHistoryTests {
    @Test("New, returning and damaged members have the same history")
    func members() async throws {
      try await withSandbox { sandbox in
        var nodes = [try await sandbox.startNode("n1", running: "1.34.0")]
        try await nodes[0].readyComponents()
        try await nodes[0].putObject("/first", "1")
        #expect(try await nodes[0].changes().isEmpty)
        try await nodes[0].putConfigMap("a")
        for name in ["n2", "n3"] {
          nodes.append(try await sandbox.startNode(name, running: "1.34.0"))
          try await nodes[0].admit(nodes[nodes.count - 1])
        }
        try await nodes[0].succeed("status", "--wait-available", "--timeout", "2m")
        nodes[2].kill()
        try await nodes[1].putConfigMap("a", 1)
        let expected = try await nodes[0].changes()
        #expect(try await nodes[1].changes() == expected)
        #expect(expected.count == 2 && expected[1].contains("configmaps/a   changed   unknown"))
        try await nodes[0].compactObjects()
        try await nodes[2].start()
        for node in nodes {
          try await eventually("\(node.name) has the history") {
            try await node.changes() == expected
          }
        }

        let files = try FileManager.default.subpathsOfDirectory(atPath: nodes[1].data + "/history")
        for file in files where file.hasSuffix(".changes") {
          let handle = try #require(
            FileHandle(forWritingAtPath: "\(nodes[1].data)/history/\(file)"))
          try handle.write(contentsOf: Data("damage".utf8))
        }
        try await eventually("n2 has its files back") { try await nodes[1].changes() == expected }
        #expect(nodes[1].log.contains("was damaged"))

        #expect(try await nodes[0].run("history", "forget", "cm/a", "-n", "shop").code == 0)
        try await nodes[0].succeed("set", "history=off")
        for node in nodes {
          try await eventually("\(node.name) keeps none") {
            try await node.run("history").err.contains("muster set history=on")
          }
          #expect(!FileManager.default.fileExists(atPath: node.data + "/history"))
        }
      }
    }

    @Test("An archive that is too small shows in the status, and goes on as that advises")
    func tooSmall() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1", running: "1.34.0")
        try await node.readyComponents()
        try await node.succeed("set", "history=off")
        for number in 0..<100 {
          let noise = Data((0..<70_000).map { _ in UInt8.random(in: 0...255) })
          try await node.putObject(
            "/registry/configmaps/shop/\(number)", noise.base64EncodedString())
        }
        try await node.succeed("set", "history=2d,16MiB")
        try await node.waitUntil("status", says: "n1 cannot bring back the objects in shop")
        #expect(try await node.run("status").out.contains("muster set history=2d,1GiB"))
        try await node.succeed("set", "history=2d,1GiB")
        _ = try await node.changes()
        try await eventually("the alert ends") {
          try await !node.run("status").out.contains("cannot bring back")
        }
      }
    }

    @Test("An import leaves a gap, and the archive is read without an agent")
    func gap() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1", running: "1.34.0")
        try await node.readyComponents()
        try await node.putObject("/first", "1")
        _ = try await node.changes()
        try await node.putConfigMap("a\u{1b}[2J")
        let first = try await node.changes()
        #expect(first.count == 1 && !first[0].contains("\u{1b}"))
        let file = sandbox.directory.path + "/objects"
        try await node.succeed("datastore", "export", file)
        try await node.succeed("datastore", "import", file, "--force")
        try await node.waitUntil("history", says: "are missing ---")
        node.kill()
        let result = try await node.run("history")
        #expect(result.out.contains(first[0]) && result.err.contains("the agent does not run"))
      }
    }
  }
}
