// Ordinary problems of machines: a late network, a full disk, lost files, idle connections.

import Foundation
import Testing

extension Program {
  @Suite("Ordinary problems of machines")
  struct MachineTests {
    @Test(
      "An agent waits for its machine's network, and records each new address",
      .needsNetworkNamespaces)
    func lateNetwork() async throws {
      let network = try #require(TestNetwork())
      defer { network.remove() }
      try await withSandbox { sandbox in
        let (address, launcher) = try network.add(1)
        network.changeAddress(1, "del", address)
        let node = sandbox.addNode("n1", ("", launcher))
        try node.launch()
        try await eventually("the agent says that it waits for the network") {
          node.log.contains("waiting for the network")
        }
        let early = try await node.run("status")
        #expect(early.code == 1 && early.out.contains("waits for this machine's network"))
        network.changeAddress(1, "add", address)
        try await eventually("the agent serves") { try await node.run("status").code == 0 }
        #expect(try await node.invitation().hasPrefix(address + ":25000/"))
        // DHCP may change the address while the agent runs, or while it is stopped.
        network.changeAddress(1, "del", address)
        network.changeAddress(1, "add", "10.77.0.201")
        func waitUntilRecorded(_ address: String) async throws {
          try await eventually("the log has \(address)") {
            let status = try await node.run("status")
            return status.code == 0 && status.out.contains("master nodes: \(address):19001")
          }
        }
        try await waitUntilRecorded("10.77.0.201")
        #expect(try await node.stop() == 0)
        network.changeAddress(1, "del", "10.77.0.201")
        network.changeAddress(1, "add", "10.77.0.202")
        try await node.start()
        try await waitUntilRecorded("10.77.0.202")
      }
    }

    /// Returns the inodes of the files in the node's data directory. A replaced file has a new one.
    private func inodes(of node: Node) throws -> [String: UInt64] {
      var inodes: [String: UInt64] = [:]
      let names = FileManager.default.enumerator(atPath: node.data)
      for case let name as String in names ?? .init() where !name.hasSuffix(".sock") {
        // It has the last sign of life, and an agent that cannot write it goes on.
        if name.hasPrefix("identity/contact.json") { continue }
        let attributes = try FileManager.default.attributesOfItem(atPath: node.data + "/" + name)
        inodes[name] = attributes[.systemFileNumber] as? UInt64
      }
      return inodes
    }

    @Test("A restart replaces no unchanged file, so that it succeeds with a full disk")
    func restart() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let worker = try await sandbox.startNode("w1")
        try await node.admit(worker, worker: true)
        for node in [node, worker] {
          #expect(try await node.stop() == 0)
          let before = try inodes(of: node)
          #expect(before["kubeconfig"] != nil)
          try await node.start()
          #expect(try await node.stop() == 0)
          #expect(try inodes(of: node) == before, "\(node.name)")
          if node.name == "n1" { try await node.start() }
        }
      }
    }

    @Test("A worker finds its cluster without worker.json, and can leave without its agent")
    func workerFile() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let worker = sandbox.addNode("w1")
        worker.flags = ["--failure-domain", "rack 7"]
        try await worker.start()
        try await node.admit(worker, worker: true)
        #expect(try await node.succeed("nodes", "-o", "wide").contains(" rack 7 "))
        worker.flags = ["--failure-domain", "rack 8"]
        #expect(try await worker.stop() == 0)
        for name in ["worker.json", "identity/worker.json"] {
          try FileManager.default.removeItem(atPath: worker.data + "/" + name)
        }
        try await worker.start()
        #expect(try await worker.status().nodes.map(\.name) == ["n1", "w1"])
        try await eventually("the log has the new failure domain") {
          try await node.succeed("nodes", "-o", "wide").contains(" rack 8 ")
        }
        #expect(try await worker.stop() == 0)
        let left = try await worker.run("leave", "--local")
        #expect(left.code == 0 && left.out.contains("when its agent starts"), "\(left)")
        try await worker.start()
        #expect(try await worker.status().nodes.map(\.name) == ["w1"])
      }
    }

    @Test("Characters that change the text direction are escaped in output")
    func textDirection() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        try await node.succeed("set", "suspect-after", "7s", "--reason", "a\u{202e}b")
        for words in [["events"], ["events", "-o", "json"], ["why", "policy"], ["show", "HEAD"]] {
          let outcome = try await node.run(words)
          #expect(outcome.out.contains(#"a\u202eb"#), "\(words): \(outcome)")
          #expect(!outcome.out.unicodeScalars.contains("\u{202e}"), "\(words)")
        }
      }
    }

    @Test("Idle connections leave file descriptors for commands and members")
    func idleConnections() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        node.launcher = ["/usr/bin/env", "prlimit", "--nofile=256:256"]
        try await node.start()
        let idle = try (0..<300).map { _ in try RawSocket.connect(to: node.address, 25000) }
        defer { for descriptor in idle { close(descriptor) } }
        #expect(try await node.run("status").code == 0)
        let worker = try await sandbox.startNode("w1")
        try await node.admit(worker, worker: true)
        #expect(try await node.status().nodes.map(\.name) == ["n1", "w1"])
      }
    }

    @Test(
      "Another container can read a log that is being written, also from a read-only mount",
      .needsUnshare("--pid", "--fork", "--mount-proc", "true"))
    func containers() async throws {
      try await withSandbox { sandbox in
        // With the /proc of the machine, Dispatch may not find its threads, and then traps.
        let container = [
          "/usr/bin/env", "unshare", "--pid", "--fork", "--kill-child", "--mount-proc",
        ]
        let node = sandbox.addNode("n1")
        // The agent and the command both have process ID 1.
        node.launcher = container
        try await node.start()
        let arguments = ["events", "--data-dir", node.data]
        let outcome = try await MusterProcess(arguments, in: sandbox.directory, launcher: container)
          .result()
        #expect(outcome.code == 0 && outcome.out.contains("cluster.formed"), "\(outcome)")
        let mount = "mount --bind $0 $0 && mount -o remount,bind,ro $0 && exec \"$@\""
        // Each command reads a valid log while a client appends to it.
        let client = Appender([node], from: 0)
        for _ in 0..<20 {
          let outcome = try await MusterProcess(
            ["verify", "--data-dir", node.data], in: sandbox.directory,
            launcher: container + ["sh", "-c", mount, node.data]
          ).result()
          #expect(outcome.code == 0, "\(outcome)")
        }
        _ = await client.finish()
      }
    }
  }
}
