// The files that joining nodes receive, and what commands say about them when a node leaves.

import Foundation
import Testing

extension Program {
  @Suite("Bundles")
  struct BundleTests {
    private static let secret = "a-secret-that-nobody-else-may-see"

    private func addBundleFile(
      _ node: Node, _ path: String, _ text: String = secret, mode: Int = 0o600
    ) throws {
      let file = node.data + "/bundle/" + path
      let directory = (file as NSString).deletingLastPathComponent
      try FileManager.default.createDirectory(
        atPath: directory, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700]
      )
      try text.write(toFile: file, atomically: true, encoding: .utf8)
      try FileManager.default.setAttributes([.posixPermissions: mode], ofItemAtPath: file)
    }

    private func received(_ node: Node, _ path: String) -> String? {
      try? String(contentsOfFile: node.data + "/received/" + path, encoding: .utf8)
    }

    @Test("A joiner gets the files of its role before its hooks run, and no output contains them")
    func given() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        try addBundleFile(cluster, "control-plane/pki/ca.key")
        try addBundleFile(cluster, "worker/token", Self.secret + "-too")
        let node = sandbox.addNode("n2")
        try node.addHook(
          "10-a", "[ $MUSTER_HOOK != joined ] || cp $MUSTER_RECEIVED/pki/ca.key \(node.data)/taken")
        try await node.start()
        try await cluster.admit(node)
        #expect(received(node, "pki/ca.key") == Self.secret)
        #expect(received(node, "token") == nil)
        #expect(
          try String(contentsOfFile: node.data + "/taken", encoding: .utf8) == Self.secret)
        let worker = try await sandbox.startNode("w1")
        try await cluster.admit(worker, worker: true)
        #expect(received(worker, "token") == Self.secret + "-too")
        #expect(received(worker, "pki/ca.key") == nil)

        let events = try await cluster.succeed("events", "-o", "json")
        let joined = events.split(separator: "\n").filter { $0.contains("\"node.joined\"") }
        #expect(joined.count == 2)
        #expect(joined.allSatisfy { $0.firstMatch(of: /"bundle":"[0-9a-f]{64}"/) != nil })
        let export = sandbox.directory.appendingPathComponent("export").path
        let archive = sandbox.directory.appendingPathComponent("archive.tar").path
        try await cluster.succeed("export", export)
        try await cluster.succeed("bundle", archive)
        for file in [export, archive, node.data + "/log/data.mdb"] {
          let data = try Data(contentsOf: URL(fileURLWithPath: file))
          #expect(data.range(of: Data(Self.secret.utf8)) == nil, "\(file)")
        }
        #expect(!(cluster.log + node.log + worker.log + events).contains(Self.secret))
        #expect(try await cluster.run("doctor", "--check", "HOOK-03").code == 0)

        try await node.succeed("leave")
        #expect(!FileManager.default.fileExists(atPath: node.data + "/received"))
      }
    }

    @Test("If a file cannot be sent, the join fails with its name, and the token stays valid")
    func refused() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = try await sandbox.startNode("n2")
        let string = try await cluster.invitation()
        try addBundleFile(cluster, "control-plane/ca.key", mode: 0o644)
        let open = try await node.run("join", string)
        #expect(open.code == 1 && open.err.contains("control-plane/ca.key"), "\(open)")
        // The message appears on n2, so it says that the file is on n1.
        #expect(open.err.contains("on n1, ") && open.err.contains("run: chmod go= "), "\(open)")
        try addBundleFile(
          cluster, "control-plane/ca.key", String(repeating: "x", count: 1 << 20 + 1))
        let large = try await node.run("join", string)
        #expect(large.code == 1 && large.err.contains("1024 KiB"), "\(large)")
        #expect(try await node.status().nodes.map(\.name) == ["n2"])
        let doctor = try await cluster.run("doctor", "--check", "HOOK-03")
        #expect(doctor.code == 1, "\(doctor)")
        try addBundleFile(cluster, "control-plane/ca.key")
        try await node.succeed("join", string)
        #expect(received(node, "ca.key") == Self.secret)
      }
    }

    @Test("When a control-plane node goes, the command says that it held the Kubernetes CA's key")
    func remains() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await nodes[0].admit(worker, worker: true)
        let gone = try await nodes[0].succeed(
          "remove-node", "w1", "--force", "--reason", "test")
        #expect(!gone.contains("Kubernetes CA"))
        let removed = try await nodes[0].succeed(
          "remove-node", "n3", "--force", "--reason", "test")
        #expect(removed.contains("n3 held the key of the Kubernetes CA"), "\(removed)")
        #expect(removed.contains("Only if you cannot trust that machine"), "\(removed)")
        #expect(removed.contains("Workloads on n3 run until the machine is stopped."))
        let left = try await nodes[1].succeed("leave")
        #expect(left.contains("n2 held the key of the Kubernetes CA"), "\(left)")
      }
    }
  }
}
