// muster runs Kubernetes: with stand-ins for its components.

import Foundation
import Testing

extension Program {
  @Suite("Kubernetes components")
  struct ComponentTests {
    @Test("Components outlive their agent, are restarted, and keep flags that work")
    func supervision() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1", running: "1.34.0")
        let first = try await node.readyComponents()
        #expect(first.count == 4)
        try await node.waitUntil("status", says: "kubernetes: 1 of 1 api server ready")
        #expect(try await node.stop() == 0)
        try await node.start()
        node.kill()
        node.flags += ["--data-dir", sandbox.directory.path + "/./n1"]
        try await node.start()
        #expect(try await node.readyComponents() == first)

        kill(try #require(first["kubelet"]), SIGKILL)
        try node.setFlags("--v 2\n--profiling=true\n", of: "kube-scheduler")
        try await node.succeed("kubernetes", "restart", "kube-scheduler")
        try node.setFlags("--bogus\n", of: "kube-scheduler")
        let refused = try await node.run("kubernetes", "restart", "kube-scheduler")
        #expect(refused.code == 1 && refused.err.contains("unknown flag: --bogus"), "\(refused)")
        try await node.waitUntil("status", says: "kube-scheduler on n1: it keeps its earlier flags")
        let later = try await node.readyComponents()
        let words = Node.words("cmdline", of: try #require(later["kube-scheduler"]))
        #expect(words.suffix(2) == ["--v=2", "--profiling=true"])
        #expect(!words.contains("--profiling=false"))
        #expect(later["kubelet"] != first["kubelet"])
        #expect(later["kube-apiserver"] == first["kube-apiserver"])

        node.kill()
        node.address = Sandbox.makeAddress()
        try await node.start()
        try await node.waitUntil(
          "kubernetes", "certificates", "-o", "json", says: "\"\(node.address)\"")
        node.kill()
        try await node.succeed("kubernetes", "stop")
        try await node.start()
        try await node.waitUntil("status", says: "Kubernetes was stopped on n1")
        #expect(node.componentProcesses.isEmpty)
      }
    }

    @Test("Unusable programs and a taken port are named, and the node stays a member")
    func badInput() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        let directory = sandbox.directory.path + "/1.34.0"
        node.flags = ["--kubernetes", directory, "--metrics", "\(node.address):10259"]
        try await node.start()
        try await node.waitUntil("status", says: "\(directory) has no kube-apiserver")
        let foreign = try sandbox.standIns("1.34.1")
        try FileManager.default.removeItem(atPath: foreign + "/kubelet")
        try Data("\u{7f}ELF".utf8).write(to: URL(fileURLWithPath: foreign + "/kubelet"))
        for message in ["is not executable", "is no program for this machine's processor"] {
          let outcome = try await node.run("kubernetes", "upgrade", "--from", foreign)
          #expect(outcome.code == 1 && outcome.err.contains(message), "\(outcome)")
          chmod(foreign + "/kubelet", 0o755)
        }
        #expect(node.componentProcesses.isEmpty)

        try node.setFlags("--container-runtime-endpoint=unix:///none.sock", of: "kubelet")
        _ = try sandbox.standIns("1.34.0")
        try await node.waitUntil("status", says: "port 10259 is in use by process")
        try await node.waitUntil("doctor", says: "no container runtime at /none.sock")

        let other = sandbox.addNode("n2")
        other.flags = ["--apiserver-endpoint", "\(other.address):6443"]
        try await other.start()
        let mixed = try await node.run("join", try await other.invitation())
        #expect(mixed.code == 6 && mixed.err.contains("that muster does not run"), "\(mixed)")
        let bare = try await other.run("join", try await node.invitation(), "--worker")
        #expect(bare.code == 0 && bare.err.contains("n2 runs no Kubernetes yet"), "\(bare)")
      }
    }

    @Test("Nodes join, upgrade one minor version at a time, and leave")
    func cluster() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1", running: "1.33.0")
        let n2 = try await sandbox.startNode("n2", running: "1.33.0")
        let w1 = try await sandbox.startNode("w1", running: "1.33.0")
        let alone = try await n2.readyComponents()
        try await n1.admit(n2)
        try await n1.admit(w1, worker: true)
        #expect(Set(try await n2.readyComponents().values).isDisjoint(with: alone.values))
        #expect(Array(try await w1.readyComponents().keys) == ["kubelet"])
        func key(_ node: Node) -> Data? {
          FileManager.default.contents(
            atPath: node.data + "/components/cluster/service-account.key")
        }
        #expect(key(n1) != nil && key(n1) == key(n2) && key(w1) == nil)
        let answer = try await w1.post("", to: n1, "/v1/kubernetes/certificates/scheduler")
        #expect(answer.contains("a worker gets no certificate"))

        let next = try sandbox.standIns("1.34.0")
        let far = try sandbox.standIns("1.35.0")
        for (node, directory) in [(w1, next), (n1, far)] {
          #expect(try await node.run("kubernetes", "upgrade", "--from", directory).code == 6)
        }
        let newcomer = try await sandbox.startNode("n3", running: "1.35.0")
        let refused = try await newcomer.run("join", try await n1.invitation())
        #expect(refused.code == 6 && refused.err.contains("n1 runs 1.33.0"), "\(refused)")
        try await newcomer.succeed("kubernetes", "upgrade", "--from", next)
        try await newcomer.succeed("join", try await n1.invitation(), "--dry-run")
        let nodes = try await n1.succeed("nodes", "-o", "json")
        #expect(nodes.ranges(of: "1.33.0").count == 3, "the log has the release of each node")

        let before = try await n1.readyComponents()
        try "broken".write(
          toFile: next + "/kube-apiserver.fails", atomically: true, encoding: .utf8)
        let undone = try await n1.run("kubernetes", "upgrade", "--from", next)
        #expect(undone.code == 1 && undone.err.contains("broken"), "\(undone)")
        #expect(try await n1.readyComponents()["kubelet"] == before["kubelet"])
        try FileManager.default.removeItem(atPath: next + "/kube-apiserver.fails")
        try n1.setFlags("--v=3", of: "kube-apiserver")
        try await n1.succeed("kubernetes", "upgrade", "--from", next)
        let server = try #require(try await n1.components().pids["kube-apiserver"])
        #expect(Node.words("cmdline", of: server).last == "--v=3")
        n1.kill()
        try await n1.start()
        try await n2.waitUntil("nodes", "-o", "json", says: "1.34.0")
        #expect(try await n1.components().version == "1.34.0")

        let failure = try sandbox.standIns("1.33.0") + "/kubelet.fails"
        try "no \u{1b}[2Jluck".write(toFile: failure, atomically: true, encoding: .utf8)
        w1.killComponents()
        try await n2.waitUntil("status", says: "kubelet on w1: it ended with exit code 1")
        let health = try await n2.run("health")
        #expect(health.out.contains("luck") && !health.out.contains("\u{1b}"), "\(health)")

        // The stand-ins do not say what the node would lose.
        #expect(try await n2.run("leave").code == 7)
        try await n2.succeed("leave", "--yes")
        try await n2.waitUntil("status", says: "kubernetes: 1 of 1 api server ready")
        #expect(key(n2) != nil && key(n2) != key(n1))
      }
    }

    @Test("An arbiter votes, runs nothing, and is in no list of API servers")
    func arbiter() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        let n1 = nodes[0]
        let n2 = nodes[1]
        let n3 = try await sandbox.startNode("n3", running: "1.34.0")
        try await n3.succeed("join", try await n1.invitation(), "--arbiter")
        try await n1.waitUntil("status", says: "high-availability: yes")
        func servers() async throws -> [String] {
          let text = try await n1.succeed("provider")
          return [n1, n2, n3].filter { text.contains($0.address + ":") }.map(\.name)
        }
        #expect(try await servers() == ["n1", "n2"] && n3.componentProcesses.isEmpty)
        try await n1.succeed("role", "n2", "arbiter")
        #expect(try await servers() == ["n1"])
        for words in [["role", "n1", "arbiter"], ["role", "n1", "worker"], ["leave"]] {
          let outcome = try await n1.run(words)
          #expect(outcome.code == 3 && outcome.err.contains("only API server"), "\(outcome)")
        }
        try await n1.succeed("role", "n3", "control-plane")
        try await n1.waitUntil("status", says: "kubernetes: 1 of 1 api server ready")
        n2.kill()
        try await n2.start()
        #expect(try await n2.run("kubernetes", "status").err.contains("n2 is an arbiter"))
      }
    }
  }
}
