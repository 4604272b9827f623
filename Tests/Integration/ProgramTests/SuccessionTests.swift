// A new cluster succeeds an old one, or a control plane is restored from a backup, while machines
// with other knowledge still run.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("A cluster that succeeds another one")
  struct SuccessionTests {
    @Test("Old nodes and the new cluster report one another, and old workers move to it")
    func oldNodes() async throws {
      try await withSandbox { sandbox in
        let old = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await old[0].admit(worker, worker: true)
        let before = try await old[0].status().cluster
        for node in old { node.kill() }
        let ca = try Data(
          contentsOf: URL(fileURLWithPath: old[2].data + "/kubernetes/ca.crt"))

        let new = sandbox.addNode("n3", (old[2].address, []))
        // The new n3 needs the name of the old one's data directory.
        let oldData = old[2].data + ".old"
        try FileManager.default.moveItem(atPath: old[2].data, toPath: oldData)
        try Data("failure-domain: a\n".utf8).write(
          to: URL(fileURLWithPath: oldData + "/agent.yaml"))
        let imported = try await new.run("import", oldData, "--seed", "--address", new.address)
        #expect(imported.code == 0 && imported.out.contains("begins with n3,"), "\(imported)")
        #expect(imported.err.contains("take over the Kubernetes CA of n3"), "\(imported)")
        #expect(imported.err.contains("agent.yaml of n3 is not taken over"), "\(imported)")
        try await new.start()
        #expect(
          try Data(contentsOf: URL(fileURLWithPath: new.data + "/kubernetes/ca.crt")) == ca)
        let after = try await new.status().cluster

        try await eventually("the worker is a member of the new cluster, and ready") {
          try await new.status().nodes.contains { $0.name == "w1" && $0.status == "Ready" }
        }
        try await eventually("the worker knows it, too") {
          try await worker.run("status", "-o", "json").out.contains(after)
        }
        try await eventually("the worker listens with its new key") {
          try await worker.run("doctor", "--check", "NET-03").code == 0
        }
        for node in old[..<2] { try node.launch() }
        for node in old[..<2] {
          try await eventually("\(node.name) knows of the new cluster") {
            let status = try await node.run("status").out
            return status.contains("cluster \(before) went on as another cluster, \(after)")
          }
        }
        try await eventually("the new cluster knows of the old nodes") {
          try await new.succeed("status").contains(
            "n1 and n2 still run as members of cluster \(before)")
        }
        let doctor = try await old[0].run("doctor", "--check", "ID-06")
        #expect(doctor.out.contains("warn") && doctor.out.contains(after), "\(doctor)")
        #expect(try await new.run("doctor", "--check", "ID-06").out.contains("n1 and n2 still run"))

        // A node that has moved to the new cluster is not reported.
        try await old[0].succeed("leave", "--local")
        try await new.admit(old[0])
        #expect(try await new.succeed("status").contains("n2 still runs as a member"))
      }
    }

    @Test("A dead node's data can be imported with a damaged node.json, and an existing CA is kept")
    func damaged() async throws {
      try await withSandbox { sandbox in
        let old = try await sandbox.startNode("n1")
        // The old node still runs at the address of the new one.
        let early = sandbox.addNode("m1")
        let refused = try await early.run("import", old.data, "--seed", "--address", old.address)
        #expect(refused.code == 3 && refused.err.contains("add --force"), "\(refused)")
        #expect(!FileManager.default.fileExists(atPath: early.data + "/log"))
        let imported = try await early.run(
          "import", old.data, "--seed", "--address", old.address, "--force")
        #expect(
          imported.code == 0 && imported.err.contains("warning: n1 of cluster"), "\(imported)")
        old.kill()

        try Data("{".utf8).write(to: URL(fileURLWithPath: old.data + "/identity/node.json"))
        let new = sandbox.addNode("m2")
        let directory = new.data + "/kubernetes"
        for path in [new.data, directory] {
          try FileManager.default.createDirectory(
            atPath: path, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
        }
        for file in ["ca.crt", "ca.key"] {
          try FileManager.default.copyItem(
            atPath: early.data + "/kubernetes/" + file, toPath: directory + "/" + file)
        }
        let second = try await new.run(
          "import", old.data, "--seed", "--name", "m2", "--address", new.address)
        #expect(second.code == 0 && second.err.contains("keep the Kubernetes CA in"), "\(second)")
      }
    }

    @Test("A worker accepts the older list of a control plane that was restored from a backup")
    func restored() async throws {
      try await withSandbox { sandbox in
        let server = try await sandbox.startNode("n1")
        let worker = try await sandbox.startNode("w1")
        try await server.admit(worker, worker: true)
        _ = try await server.stop()
        let backup = server.data + ".backup"
        try FileManager.default.copyItem(atPath: server.data, toPath: backup)
        try await server.start()
        for _ in 0..<9 { try await server.succeed("add-node") }
        func listIndex() throws -> UInt64 {
          struct List: Decodable { var index: UInt64 }
          let file = try Data(contentsOf: URL(fileURLWithPath: worker.data + "/worker.json"))
          return try JSONDecoder().decode(List.self, from: file).index
        }
        _ = try await server.stop()
        let oldAddress = server.address
        server.address = Sandbox.makeAddress()
        worker.flags = ["--peer", "n1=\(server.address)"]
        _ = try await worker.stop()
        try await server.start()
        try await worker.start()
        let last = try await server.status().index
        try await eventually("the worker knows the new address") { try listIndex() > last - 5 }
        let newest = try listIndex()

        server.kill()
        try FileManager.default.removeItem(atPath: server.data)
        try FileManager.default.moveItem(atPath: backup, toPath: server.data)
        #expect(oldAddress != server.address)
        try await server.start()
        try await eventually("the worker has the list of the restored control plane") {
          try listIndex() < newest
        }
      }
    }
  }
}
