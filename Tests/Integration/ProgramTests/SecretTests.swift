import Foundation
import Testing

extension Program {
  @Suite("Where keys and other secrets are")
  struct SecretTests {
    private let key = String(repeating: "0123456789abcdef", count: 4)

    /// Returns the node's files that have a text.
    private func files(with text: String, on node: Node) async throws -> [String] {
      let directory = URL(fileURLWithPath: node.data)
      let words = ["-rlF", "--devices=skip", text, node.data]
      return try await Tool("grep", words, directory).result().out.split(separator: "\n").map {
        String($0.dropFirst(node.data.count + 1))
      }
    }

    private func giveKey(to node: Node) throws {
      try key.write(toFile: node.data + "/backup.key", atomically: true, encoding: .utf8)
    }

    @Test(
      "The only key of backups goes to a server that stays, and off the former one",
      arguments: [["role", "n2", "worker", "--yes"], ["leave", "--yes"]])
    func formerServer(_ command: [String]) async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        try giveKey(to: nodes[1])
        let outcome = try await nodes[command[0] == "role" ? 0 : 1].run(command)
        try #require(outcome.code == 0, "\(outcome)")
        try await eventually("n2 has no key") { try await files(with: key, on: nodes[1]).isEmpty }
        #expect(try await files(with: key, on: nodes[0]) == ["backup-keys/n2.1.key"])
      }
    }

    @Test("A key that no server has taken stays, in a leave without consent and in a reset")
    func onlyKey() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        try giveKey(to: nodes[1])
        nodes[0].kill()
        try await nodes[1].succeed("leave", "--local", "--force", "--yes")
        try await nodes[1].succeed("reset", "--yes")
        #expect(try await files(with: key, on: nodes[1]) == ["backup.key"])
      }
    }

    @Test("A refused command leaves no file, and takes none that a setting names")
    func refusedFiles() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let receiver = try await Receiver(in: sandbox)
        try await node.succeed("set", "notify.ping=\(receiver.url)/accepted")
        // A cluster without Kubernetes takes no such flag.
        let outcome = try await node.run(
          "set", "notify.ping=\(receiver.url)/was-refused", "kubelet.max-pods=20")
        try #require(outcome.code == 6, "\(outcome)")
        #expect(try await files(with: "/was-refused", on: node).isEmpty)
        #expect(try await files(with: "\(Receiver.secret)/accepted", on: node).count == 1)
      }
    }

    @Test("A printed kubeconfig ends after a year, and one without an agent after a day")
    func kubeconfig() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        func lasts(days: Int, _ kubeconfig: String) async throws -> Bool {
          let line = kubeconfig.split(separator: "\n").first { $0.contains("client-certificate") }
          let encoded = try #require(line?.split(separator: " ").last)
          let file = sandbox.directory.appendingPathComponent("client.crt")
          try #require(Data(base64Encoded: String(encoded))).write(to: file)
          let words = ["x509", "-in", file.path, "-checkend", "\(days * 86_400)"]
          return try await Tool("openssl", words, sandbox.directory).result().code == 0
        }
        let usual = try await node.succeed("config")
        #expect(try await lasts(days: 364, usual))
        #expect(try await !lasts(days: 366, usual))
        node.kill()
        let emergency = try await node.run("config")
        #expect(emergency.code == 0 && emergency.err.contains("only a day"), "\(emergency)")
        #expect(try await lasts(days: 0, emergency.out))
        #expect(try await !lasts(days: 2, emergency.out))
      }
    }
  }
}
