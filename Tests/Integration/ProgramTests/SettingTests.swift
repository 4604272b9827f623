// Settings and rollouts, with stand-ins for the components.

import Foundation
import Testing

extension Node {
  func arguments(of component: String) async throws -> [String] {
    try await readyComponents()
    return Node.words("cmdline", of: try #require(try await components().pids[component]))
  }

  /// Returns the content of the file that a component's flag names.
  func file(_ flag: String, of component: String) async throws -> String {
    let word = try #require(try await arguments(of: component).first { $0.hasPrefix("--\(flag)=") })
    return try String(contentsOfFile: String(word.dropFirst(flag.count + 3)), encoding: .utf8)
  }
}

extension Program {
  @Suite("Settings and rollouts")
  struct SettingTests {
    @Test("A cluster that is imported from an old disk has its keys for Secrets")
    func imported() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1", running: "1.34.0")
        let keys = try await node.file("encryption-provider-config", of: "kube-apiserver")
        try #require(keys.contains("secretbox"))
        let old = node.data + ".old"
        let history = sandbox.directory.path + "/history"
        try await node.succeed("export", history)
        try await node.succeed("stop")
        node.kill()
        try FileManager.default.moveItem(atPath: node.data, toPath: old)

        let other = sandbox.addNode("m1")
        let bare = try await other.run("import", history, "--seed", "--address", other.address)
        #expect(bare.err.contains("Copy the directory kubernetes/files"), "\(bare)")
        let whole = try await node.run("import", old, "--seed", "--address", node.address)
        #expect(whole.code == 0 && !whole.err.contains("warning"), "\(whole)")
        try FileManager.default.copyItem(atPath: old + "/args", toPath: node.data + "/args")
        try await node.start()
        #expect(try await node.file("encryption-provider-config", of: "kube-apiserver") == keys)
      }
    }

    @Test("Settings and their files reach all nodes, also later ones, or are taken back")
    func settings() async throws {
      try await withSandbox { sandbox in
        let n1 = sandbox.addNode("n1")
        n1.flags = [
          "--kubernetes", try sandbox.standIns("1.34.0"), "--service-range", "10.43.0.0/16",
        ]
        try n1.setFlags("--container-runtime-endpoint=unix:///dev/null", of: "kubelet")
        try await n1.start()
        let w1 = try await sandbox.startNode("w1", running: "1.34.0")
        try await n1.readyComponents()
        try await n1.admit(w1, worker: true)
        try await w1.readyComponents()

        let policy = sandbox.directory.path + "/policy"
        let list = sandbox.directory.path + "/list"
        try "rules".write(toFile: policy, atomically: true, encoding: .utf8)
        try "\u{feff}# all\r\nkubelet.node-labels = a=$(b); c\r\n".write(
          toFile: list, atomically: true, encoding: .utf8)
        try await n1.succeed("set", "kube-apiserver.audit-policy-file=\(policy)", "--file", list)
        #expect(try await w1.arguments(of: "kubelet").contains("--node-labels=a=$(b); c"))
        #expect(try await n1.succeed("blame", "settings").contains("rollout.begun"))
        #expect(
          try await n1.succeed("get", "kube-apiserver.audit-policy-file", "--content") == "rules")
        let secret = try await n1.run("get", "secrets.key", "--content")
        #expect(secret.code == 6 && secret.out.isEmpty)

        try "kubelet.v=1\nkubelet.max-pots=1".write(toFile: list, atomically: true, encoding: .utf8)
        let unknown = try await n1.run("set", "--file", list)
        #expect(unknown.err.contains("list:2") && !unknown.err.contains("list:1"), "\(unknown)")
        #expect(unknown.code == 2 && unknown.err.contains("mean kubelet.max-pods?"), "\(unknown)")
        let failed = try await n1.run("set", "kubelet.bogus=1", "kube-scheduler.v=2")
        #expect(failed.code == 1 && failed.err.contains("unknown flag: --bogus"), "\(failed)")
        #expect(try await !n1.arguments(of: "kube-scheduler").contains("--v=2"))
        #expect(try await n1.run("set", "secrets.previous-key=\(policy)").code == 2)

        w1.kill()
        let refused = try await n1.run("unset", "kubelet.node-labels")
        #expect(refused.code == 5 && refused.err.contains("because of w1"), "\(refused)")
        try await n1.succeed("set", "kubelet.max-pods=200", "--force")
        try await w1.start()
        try await w1.waitUntil("kubernetes", "flags", "kubelet", says: "--max-pods=200")

        let n2 = try await sandbox.startNode("n2", running: "1.34.0")
        try n2.setFlags("--v=4", of: "kube-scheduler")
        try await n1.admit(n2)
        #expect(try await n2.file("audit-policy-file", of: "kube-apiserver") == "rules")
        #expect(
          try await n2.arguments(of: "kube-apiserver").contains { $0.hasSuffix("=10.43.0.0/16") })
        let keys = try await n1.file("encryption-provider-config", of: "kube-apiserver")
        #expect(try await n2.file("encryption-provider-config", of: "kube-apiserver") == keys)
        try await n1.waitUntil("status", says: "differs by args/: kube-scheduler.v on n2")

        let digest = try await n1.succeed("get", "secrets.key").dropFirst(7).dropLast()
        let stolen = try await Tool(
          "curl",
          [
            "-sk", "--cert", w1.data + "/identity/node.crt", "--key",
            w1.data + "/identity/node.key",
            "https://\(n1.address):25000/v1/settings/files/\(digest)",
          ], sandbox.directory
        ).result()
        #expect(stolen.out.contains("not allowed"), "a worker gets no key: \(stolen)")
      }
    }

    @Test("An upgrade pauses at a program that fails, and goes on without the leader that began it")
    func upgrade() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1", running: "1.33.0")
        let n2 = try await sandbox.startNode("n2", running: "1.33.0")
        try await n1.readyComponents()
        try await n1.admit(n2)
        try await n2.readyComponents()
        let far = try await n1.run("upgrade", try sandbox.standIns("1.35.0"), "--no-backup")
        #expect(far.code == 6 && far.err.contains("nothing was changed"), "\(far)")

        let next = try sandbox.standIns("1.34.0")
        try "broken".write(
          toFile: next + "/kube-scheduler.fails", atomically: true, encoding: .utf8)
        let key = sandbox.directory.path + "/key"
        try "a long enough passphrase".write(toFile: key, atomically: true, encoding: .utf8)
        let paused = try await n2.run("upgrade", "v1.34.0", "--key-file", key)
        #expect(paused.code == 1 && paused.err.contains("is paused (step 5 of 10"), "\(paused)")
        #expect(paused.err.contains("backed up") && paused.err.contains("broken"), "\(paused)")
        n1.kill()
        n1.killComponents()
        try await n1.start()
        for (component, release) in [("kube-apiserver", "1.34.0"), ("kube-scheduler", "1.33.0")] {
          #expect(
            try await n1.arguments(of: component).contains {
              $0.hasSuffix("\(release)/\(component)")
            })
        }

        try FileManager.default.removeItem(atPath: next + "/kube-scheduler.fails")
        let resumed = try MusterProcess(
          ["rollout", "resume", "--data-dir", n1.data], in: sandbox.directory)
        try await n2.waitUntil("rollout", says: "under way")
        n1.kill()
        #expect(try await resumed.result().code == 7)
        try await n1.start()
        try await n2.waitUntil("rollout", says: "has finished")
        #expect(try await n2.succeed("rollout", "-o", "json").contains(#""stage": "finished""#))
        #expect(try await n2.arguments(of: "kubelet").contains(next + "/kubelet"))
        #expect(try await n2.succeed("get", "kubernetes") == "1.34.0\n")
      }
    }

    @Test("A new key comes in stages; a promotion and a backup carry it")
    func key() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1", running: "1.34.0")
        let old = try await node.file("encryption-provider-config", of: "kube-apiserver")
        try await node.succeed("kubernetes", "rotate-secrets-key")
        let new = try await node.file("encryption-provider-config", of: "kube-apiserver")
        #expect(new != old && new.ranges(of: "secretbox").count == 1)
        let secret = try #require(new.firstMatch(of: /secret: "(.*)"/)).1
        #expect(try await !node.succeed("events", "-o", "json").contains(secret))

        let other = try await sandbox.startNode("n2", running: "1.34.0")
        try await node.admit(other, worker: true)
        try await other.readyComponents()
        try await node.succeed("role", "n2", "control-plane")
        #expect(try await other.file("encryption-provider-config", of: "kube-apiserver") == new)
        try await other.succeed("leave", "--yes")
        let files = try FileManager.default.subpathsOfDirectory(atPath: other.data)
        let kept = files.filter {
          (try? String(contentsOfFile: "\(other.data)/\($0)", encoding: .utf8))?.contains(secret)
            == true
        }
        #expect(kept == [], "a node that has left keeps no key")

        let backup = sandbox.directory.path + "/backup"
        let key = sandbox.directory.path + "/key"
        try "a long enough passphrase".write(toFile: key, atomically: true, encoding: .utf8)
        try await node.succeed("backup", backup, "--key-file", key)
        try await node.succeed("kubernetes", "stop")
        node.kill()
        try FileManager.default.removeItem(atPath: node.data)
        try await node.succeed("restore", backup, "--key-file", key)
        try await node.start()
        #expect(try await node.file("encryption-provider-config", of: "kube-apiserver") == new)
      }
    }
  }
}
