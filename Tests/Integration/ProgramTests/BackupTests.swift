// Backups, as an operator takes and restores them.

import Datastore
import DatastoreServer
import Foundation
import Testing

extension Program {
  @Suite("Backups")
  struct BackupCommandTests {
    private let key = String(repeating: "5a", count: 32) + "\n"

    private func write(_ text: String, to path: String, mode: Int = 0o600) throws {
      try FileManager.default.createDirectory(
        at: URL(filePath: path).deletingLastPathComponent(), withIntermediateDirectories: true,
        attributes: [.posixPermissions: 0o700])
      try text.write(toFile: path, atomically: true, encoding: .utf8)
      chmod(path, mode_t(mode))
    }

    private func restore(
      _ file: String, on node: Node, _ flags: String...
    ) async throws -> CommandResult {
      let keyFile = node.directory.path + "/key"
      try write(key, to: keyFile)
      return try await node.run(
        ["restore", file, "--key-file", keyFile, "--name", node.name] + flags)
    }

    /// Stores 30 objects in several blocks of a backup. The first and the last share a lease.
    private func fill(_ node: Node) async throws {
      let datastore = try await DatastoreTests.Client(node)
      try await datastore.grantLease(7, seconds: 3600)
      for number in (10..<40).reversed() {
        try await datastore.put(
          "/k\(number)", String(repeating: "\(number)", count: 4000),
          lease: [10, 39].contains(number) ? 7 : 0)
      }
      await datastore.client.close()
    }

    private func contents(_ node: Node) async throws -> (records: [Record], revision: UInt64) {
      let datastore = try await DatastoreTests.Client(node)
      let contents = try await datastore.contents()
      await datastore.client.close()
      return contents
    }

    @Test("A restore brings back history, objects, files and workers, and replaces nothing")
    func wholeCluster() async throws {
      try await withSandbox { sandbox in
        let old = try await sandbox.startNode("n1")
        let worker = try await sandbox.startNode("w1")
        try await old.admit(worker, worker: true)
        try await fill(old)
        let own = ["kubernetes/sa.key", "args/kubelet", "agent.yaml", "hooks.d/a"]
        for name in own + ["components/derived"] {
          try write("#!/bin/sh\n# \(name)\n", to: "\(old.data)/\(name)", mode: 0o700)
        }
        let file = sandbox.directory.path + "/cluster.backup"
        #expect(try await old.run("backup", file).code == 2)
        #expect(try await worker.run("backup", file).code == 6)
        try await old.succeed("backup", file, "--key-file", "-", input: key)
        #expect(try await old.run("backup", file).err.contains("exists already"))
        let events = try await old.events()
        let objects = try await contents(old)
        let taken = try #require(events.map(\.type).firstIndex(of: "backup.taken"))

        let new = sandbox.addNode("n2", (old.address, []))
        let other = sandbox.addNode("n3")
        try await other.start()
        for (node, reason) in [(old, "older"), (new, "runs on n1"), (other, "another cluster")] {
          let refused = try await restore(file, on: node)
          #expect(refused.code == 3 && refused.err.contains(reason), "\(refused)")
        }
        old.kill()
        let wrong = "another passphrase"
        #expect(try await new.run("restore", file, "--key-file", "-", input: wrong).code == 4)
        #expect(try await restore(file, on: new, "--dry-run").out.contains("30 objects"))
        #expect(!FileManager.default.fileExists(atPath: new.data))

        let restored = try await restore(file, on: new)
        try #require(restored.code == 0, "\(restored)")
        try await new.start()
        let after = try await contents(new)
        let history = try await new.events().map(\.hash)
        let isEqual = after.records == objects.records
        #expect(isEqual && after.revision > objects.revision + 1_000_000)
        #expect(history.contains(events[taken / 2].hash))
        let files = FileManager.default
        for name in own + ["kubernetes/ca.key", "kubeconfig"] {
          #expect(
            files.contentsEqual(atPath: "\(old.data)/\(name)", andPath: "\(new.data)/\(name)"))
        }
        #expect(files.isExecutableFile(atPath: new.data + "/hooks.d/a"))
        for name in ["/components/derived", "/restore.tmp"] {
          #expect(!files.fileExists(atPath: new.data + name))
        }
        try await eventually("the worker is back") {
          try await new.status().nodes.contains { $0.name == "w1" }
        }
      }
    }

    @Test("A damaged backup gives up only what it names")
    func damage() async throws {
      try await withSandbox { sandbox in
        let old = try await sandbox.startNode("n1")
        let new = sandbox.addNode("n2")
        try await fill(old)
        let objects = try await contents(old).records
        old.kill()
        let url = sandbox.directory.appending(path: "cluster.backup")
        try await old.succeed("backup", url.path, "--key-file", "-", input: key)
        var bytes = try Data(contentsOf: url)
        // The first copy of everything and the first objects, some in the middle, and the end of
        // the history's second copy.
        bytes.resetBytes(in: 0..<30_000)
        bytes[bytes.count - 110_000] ^= 1
        try bytes.dropLast(200).write(to: url)
        let refused = try await restore(url.path, on: new)
        #expect(refused.code == 65 && !FileManager.default.fileExists(atPath: new.data))
        let losses = refused.lines.filter { $0.hasPrefix("Lost: ") }
        #expect(
          losses == [
            "Lost: the history of the members: workers must leave and join again",
            "Lost: the objects before \"/k15\"",
            "Lost: the objects after \"/k24\" and before \"/k30\"",
          ])
        let restored = try await restore(url.path, on: new, "--accept-loss")
        try #require(restored.code == 0, "\(restored)")
        try await new.start()
        let isRest = try await contents(new).records == Array(objects[5..<15] + objects[20...])
        #expect(isRest)
        let ca = "/kubernetes/ca.key"
        #expect(
          FileManager.default.contentsEqual(
            atPath: old.data + ca, andPath: new.data + ca))
      }
    }

    @Test("A restore can be repeated, goes on with a rotation, and never repeats a revision")
    func repeated() async throws {
      try await withSandbox { sandbox in
        let old = try await sandbox.startNode("n1")
        try await fill(old)
        try write("--node-ip=\(old.address)\n", to: old.data + "/args/kubelet")
        try await old.succeed("kubernetes", "rotate-ca")
        let file = sandbox.directory.path + "/cluster.backup"
        try await old.succeed("backup", file, "--key-file", "-", input: key)
        old.kill()

        let first = sandbox.addNode("n2")
        let second = sandbox.addNode("n3")
        // The restore fails at its last step, after it has put the CA in its place.
        try write("", to: first.data + "/args")
        #expect(try await restore(file, on: first, "--address", first.address).code == 1)
        try first.launch()
        let refused = try await #require(first.agent).result(within: .seconds(30))
        #expect(refused.code == 3 && refused.err.contains("muster restore"), "\(refused)")
        try FileManager.default.removeItem(atPath: first.data + "/args")
        var seen: UInt64 = 0
        for node in [first, second] {
          let restored = try await restore(file, on: node, "--address", node.address)
          #expect(restored.err.contains("args/kubelet still names \(old.address)"), "\(restored)")
          try await node.start()
          let revision = try await contents(node).revision
          #expect(revision > seen)
          seen = revision
        }
        try await eventually("the doctor tells of the rotation") {
          try await second.run("doctor", "--check", "K8S-01").out.contains("rotate-ca --finish")
        }
        try await second.succeed("backup", file + "2", "--key-file", "-", input: key)
        try await second.succeed("kubernetes", "rotate-ca", "--finish")
        #expect(try await second.succeed("status").contains("its Kubernetes CA is retired"))
      }
    }

    @Test("A backup that no leader confirms says so, and does not count")
    func incomplete() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        try await fill(nodes[0])
        _ = try await contents(nodes[1])
        let directory = sandbox.directory.path + "/a\u{1b}[31m"
        try write(key, to: nodes[1].data + "/backup.key")
        try write("", to: directory + "/mine")
        try await nodes[1].succeed("backup", directory)
        #expect(try await nodes[1].succeed("status").contains("backup: the newest is"))
        nodes[0].kill()
        let result = try await nodes[1].run("backup", directory, "--keep", "1")
        #expect(result.code == 8 && !result.err.contains("\u{1b}"), "\(result)")
        #expect(try await nodes[1].succeed("status").contains("may lack changes"))
        #expect(try await nodes[1].run("doctor", "--check", "BAK-01").out.hasPrefix("warn"))
        let names = try FileManager.default.contentsOfDirectory(atPath: directory).sorted()
        try #require(names.count == 3)
        let read = try await restore("\(directory)/\(names[2])", on: nodes[1], "--dry-run")
        #expect(read.out.contains("30 objects") && read.out.contains("may lack"), "\(read)")
      }
    }

    @Test("No backup goes to the disk below one that is not mounted")
    func unmounted() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let directory = sandbox.directory.path + "/disk"
        try write(key, to: node.data + "/backup.key")
        try write("", to: directory + "/mine")
        guard mount("tmpfs", directory, "tmpfs", 0, "size=8m") == 0 else {
          try Test.cancel("no permission to mount a tmpfs here")
        }
        let first = try? await node.run("backup", directory)
        umount2(directory, Int32(MNT_DETACH))
        let second = try await node.run("backup", directory)
        #expect(first?.code == 0 && second.code == 1 && second.err.contains("not mounted"))
        #expect(try FileManager.default.contentsOfDirectory(atPath: directory) == ["mine"])
      }
    }

    @Test("Scheduled backups say why they fail, go on by themselves, and replace old ones")
    func schedule() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        let directory = sandbox.directory.path + "/backups"
        try write("backup: every 1s, keep 1, to \(directory)\n", to: node.data + "/agent.yaml")
        try write(key, to: node.data + "/backup.key")
        try await node.start()
        try await eventually("the doctor tells of the missing folder") {
          try await node.run("doctor", "--check", "BAK-01").out.contains("no directory")
        }
        try write("", to: directory + "/mine")
        try await eventually("two backups were taken, and one is left") {
          try await node.events().count { $0.type == "backup.taken" } >= 2
            && FileManager.default.contentsOfDirectory(atPath: directory).count == 2
        }
        try await eventually("the doctor is content") {
          let text = try await node.run("doctor", "--check", "BAK-01").out
          return text.contains("the newest is") && !text.contains("no directory")
        }
        #expect(try await node.stop() == 0)
      }
    }
  }
}
