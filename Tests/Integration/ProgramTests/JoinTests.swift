// Which nodes may join, and why others may not.

import Foundation
import Testing

extension Program {
  @Suite("Joining")
  struct JoinTests {
    @Test("A script for MicroK8s joins with its own token, and each join ends with the truth")
    func microK8sScript() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let second = try await sandbox.startNode("n2")
        let third = try await sandbox.startNode("n3")
        let token = "ThisTokenHasThirtyTwoCharacters!"
        let string = "\(cluster.address):25000/\(token)"
        try await cluster.succeed("add-node", "--token", token, "--token-ttl", "-1")
        let unverified = try await second.run("join", string)
        #expect(unverified.err.contains("add --skip-verify"), "\(unverified)")
        let joined = try await second.run("join", string, "--skip-verify")
        #expect(joined.code == 0, "\(joined)")
        #expect(joined.err.contains("two servers are no safer than one: losing n1"), "\(joined)")

        let refused = try await third.run("join", string, "--skip-verify")
        #expect(refused.code == 6 && refused.err.contains("muster add-node --uses 3"), "\(refused)")
        try await cluster.succeed("add-node", "--token", token, "--uses", "3")
        let last = try await third.run("join", string, "--skip-verify")
        #expect(last.code == 0 && !last.err.contains("warning"), "\(last)")
        #expect(try await third.status().highAvailability)
      }
    }

    @Test("A token that both sides read from a file admits a worker")
    func tokenFile() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = try await sandbox.startNode("w1")
        let file = sandbox.directory.path + "/token"
        try "00112233445566778899aabbccddeeff\n".write(
          toFile: file, atomically: true, encoding: .utf8)
        try await cluster.succeed("add-node", "--worker", "--token-file", file)
        try await node.succeed("join", "\(cluster.address)", "--token-file", file, "--worker")
        #expect(try await cluster.succeed("nodes").contains("w1"))
      }
    }

    @Test(
      "Each reason to refuse a token has its own message, and the node does not change"
    )
    func tokenReasons() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = try await sandbox.startNode("n2")
        let own = try await node.status().cluster
        func refused(_ string: String, _ reason: String, _ flags: String...) async throws {
          let outcome = try await MusterProcess(
            ["join", string, "--data-dir", node.data] + flags, in: sandbox.directory
          ).result()
          #expect(outcome.code == 6, "\(reason): \(outcome)")
          #expect(outcome.err.contains(reason), "\(reason): \(outcome)")
          #expect(!outcome.out.contains("Successfully"))
          #expect(try await node.status().cluster == own)
        }

        var parts = try await cluster.invitation().split(separator: "/").map(String.init)
        parts[1] = "00112233445566778899aabbccddeeff"
        try await refused(parts.joined(separator: "/"), "no such token")

        let revoked = try await cluster.invitation()
        let id = try await cluster.succeed("token", "list").split(separator: "\n").last?.prefix(10)
        try await cluster.succeed("token", "revoke", String(try #require(id)))
        try await refused(revoked, "revoked")

        let expiring = try await cluster.invitation("--token-ttl", "1")
        try await eventually("the token has expired") {
          try await cluster.succeed("token", "list").contains(" expired ")
        }
        try await refused(expiring, "expired")

        let worker = try await cluster.invitation("--worker")
        try await refused(worker, "workers only")
        let control = try await cluster.invitation("--control-plane")
        try await refused(control, "servers only", "--worker")

        let used = try await cluster.invitation()
        let third = try await sandbox.startNode("n3")
        try await third.succeed("join", used)
        try await refused(used, "used up: it admits 1 node, and n3 spent it at ")
      }
    }

    @Test(
      "A server that does not match CHECK gets no token; an unreachable one has its own exit code"
    )
    func identity() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = try await sandbox.startNode("n2")
        let string = try await cluster.invitation()
        var parts = string.split(separator: "/").map(String.init)
        parts[2] = String(parts[2].reversed())
        let wrong = try await node.run("join", parts.joined(separator: "/"))
        #expect(wrong.code == 4, "\(wrong)")
        #expect(wrong.err.contains("identity"), "\(wrong)")
        #expect(try await cluster.succeed("token", "list").contains(" active "))

        let nobody = string.replacingOccurrences(of: ":25000/", with: ":25999/")
        let missing = try await node.run("join", nobody, "--timeout", "5s")
        #expect(missing.code == 5, "\(missing)")
        // The failed joins did not spend the token.
        try await node.succeed("join", string)
      }
    }

    @Test(
      "A node cannot join itself, or another cluster while it has members; joining twice succeeds")
    func whereFrom() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let itself = try await cluster.run("join", try await cluster.invitation())
        #expect(itself.code == 3, "\(itself)")

        let node = try await sandbox.startNode("n2")
        let string = try await cluster.invitation()
        let flood = try await node.run("join", "-", input: String(repeating: "y\n", count: 5000))
        #expect(flood.code == 2 && flood.err.contains("in its first 4096 bytes"), "\(flood)")
        try await node.succeed("join", "-", input: string + "\n")
        let again = try await node.run("join", string)
        #expect(again.code == 0, "\(again)")
        #expect(again.out.hasSuffix("Successfully joined the cluster.\n"))

        let other = try await sandbox.startNode("m1")
        let away = try await node.run("join", try await other.invitation())
        #expect(away.code == 3, "\(away)")
        #expect(away.err.contains("leave"), "\(away)")
        #expect(try await node.status().nodes.map(\.name) == ["n1", "n2"])
      }
    }

    @Test("A repeated join with another role says what the node is, and how to change that")
    func otherRole() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = try await sandbox.startNode("n2")
        let string = try await cluster.invitation()
        try await node.succeed("join", string)
        for role in ["arbiter", "worker"] {
          let again = try await node.run("join", string, "--\(role)")
          #expect(again.code == 0 && !again.out.contains("This worker"), "\(again)")
          #expect(again.err.contains("n2 is a server"), "\(again)")
          #expect(again.err.contains("muster role n2 \(role)\n"), "\(again)")
        }
        try await cluster.succeed("role", "n2", "worker")
        let asServer = try await node.run("join", string)
        #expect(asServer.err.contains("muster role n2 control-plane\n"), "\(asServer)")
        let asWorker = try await node.run("join", string, "--worker")
        #expect(asWorker.out.contains("This worker") && !asWorker.err.contains("muster role"))
      }
    }

    @Test("Of two nodes that use a token for one node at once, one is admitted")
    func twoAtOnce() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let rivals = [try await sandbox.startNode("n2"), try await sandbox.startNode("n3")]
        let string = try await cluster.invitation()
        let running = try rivals.map { try $0.startCommand("join", string) }
        var codes: [Int32] = []
        for one in running { codes.append(try await one.result().code) }
        #expect(codes.sorted() == [0, 6])
        let joined = try await cluster.events().filter { $0.type == "node.joined" }
        #expect(joined.count == 1)
        let winner = rivals[codes[0] == 0 ? 0 : 1].name
        #expect(try await cluster.status().nodes.map(\.name) == ["n1", winner])
      }
    }

    @Test("A joiner with the name of a member is refused")
    func taken() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let twin = sandbox.addNode("twin")
        let arguments = [
          "agent", "--name", "n1", "--address", twin.address, "--data-dir", twin.data,
        ]
        let agent = try MusterProcess(arguments, in: sandbox.directory)
        defer { kill(agent.id, SIGKILL) }
        try await eventually("the agent answers") {
          try await twin.run("status", "--wait-ready", "-t", "1").code == 0
        }
        let outcome = try await twin.run("join", try await cluster.invitation())
        #expect(outcome.code == 6, "\(outcome)")
        #expect(outcome.err.contains("n1"), "\(outcome)")
      }
    }

    @Test("A dry run tells whether the node would be admitted, and changes nothing")
    func dryRun() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = try await sandbox.startNode("n2")
        let string = try await cluster.invitation()
        let before = try await cluster.status().index
        try await node.succeed("join", string, "--dry-run")
        let refused = try await node.run(
          "join", string.replacingOccurrences(of: "/", with: "/0", options: [], range: nil),
          "--dry-run")
        #expect(refused.code != 0)
        #expect(try await cluster.status().index == before)
        #expect(try await node.status().nodes.map(\.name) == ["n2"])
        try await node.succeed("join", string)
      }
    }

    @Test("A worker joins, lists the API servers in provider.yaml, and shows the cluster's status")
    func worker() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let worker = try await sandbox.startNode("w1")
        let lines = try await cluster.succeed("add-node").split(separator: "\n")
        let string = try #require(
          lines.first { $0.hasSuffix(" --worker") }?.split(separator: " ")[2])
        let control = try await worker.run("join", String(string))
        #expect(control.code == 6, "\(control)")
        let joined = try await worker.succeed("join", String(string), "--worker")
        #expect(joined.hasPrefix("Contacting cluster at \(cluster.address)\n"))
        #expect(joined.contains("provider.yaml") && joined.contains("--refresh-interval 0"))
        #expect(joined.hasSuffix("Successfully joined the cluster.\n"))

        let provider = worker.data + "/args/traefik/provider.yaml"
        try await eventually("provider.yaml lists the API server") {
          (try? String(contentsOfFile: provider, encoding: .utf8))?.hasSuffix(
            "        servers:\n        - address: \(cluster.address):16443\n") == true
        }
        try await eventually("the worker is ready") {
          try await cluster.status().nodes.last?.status == "Ready"
        }
        #expect(try await worker.status().nodes.map(\.name) == ["n1", "w1"])
        #expect(try await worker.succeed("nodes").contains("<none>"))
        // The star marks the node that answers.
        let status = try await worker.succeed("status")
        #expect(status.contains("  w1 *") && !status.contains("  n1 *"), "\(status)")
        let again = try await worker.run("join", try await cluster.invitation())
        #expect(
          again.code == 3 && again.err.contains("w1 is already a member: wrong machine?"),
          "\(again)")
        #expect(again.err.contains("a copy of w1, stop its agent, move \(worker.data)"), "\(again)")
        for arguments in [["add-node"], ["remove-node", "n1"]] {
          let outcome = try await MusterProcess(
            arguments + ["--data-dir", worker.data], in: sandbox.directory
          ).result()
          #expect(outcome.code == 6 && outcome.err.contains("worker"), "\(outcome)")
        }
        #expect(try await worker.stop() == 0)
        try await worker.start()
        let left = try await worker.run("leave")
        #expect(left.code == 0, "\(left)")
        #expect(try await worker.status().nodes.map(\.name) == ["w1"])
      }
    }
  }
}
