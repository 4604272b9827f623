// How the program answers invalid names, addresses, clocks and targets, and ill-timed changes.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("Bad input")
  struct BadInputTests {
    private func expectStartRefused(
      _ sandbox: Sandbox, _ flags: [String], saying message: String,
      sourceLocation: SourceLocation = #_sourceLocation
    ) async throws {
      let data = sandbox.directory.appendingPathComponent(UUID().uuidString).path
      let outcome = try await MusterProcess(
        ["agent", "--data-dir", data, "--address", Sandbox.makeAddress()] + flags,
        in: sandbox.directory
      ).result()
      #expect(
        outcome.code == 2 && outcome.err.contains(message), "\(flags): \(outcome)",
        sourceLocation: sourceLocation)
      #expect(
        !FileManager.default.fileExists(atPath: data + "/identity/node.json"),
        sourceLocation: sourceLocation)
    }

    @Test("A node's name is converted to lower case; localhost and invalid DNS names are refused")
    func names() async throws {
      try await withSandbox { sandbox in
        for (name, message) in [
          ("localhost", "localhost"), ("a_b", "\"_\""), ("10.0.0.1", "IP address"),
          ("a..b", "empty"),
          ("node-", "hyphen"), (String(repeating: "a", count: 64), "longer than 63"),
          ("nö", "ö"), ("", "empty"),
        ] {
          try await expectStartRefused(sandbox, ["--name", name], saying: message)
        }
        let node = sandbox.addNode("N1")
        for _ in 1...2 {
          try await node.start()
          #expect(try await node.status().nodes.map(\.name) == ["n1"])
          #expect(try await node.stop() == 0)
        }
      }
    }

    @Test("A single node can be renamed, a member cannot; commands accept names in any case")
    func renamed() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        #expect(try await node.stop() == 0)
        node.flags = ["--name", "Pi-Two"]
        try await node.start()
        #expect(try await node.status().nodes.map(\.name) == ["pi-two"])
        let other = try await sandbox.startNode("n2")
        try await node.admit(other)
        for arguments in [
          ["maintenance", "enter", "PI-TWO"], ["maintenance", "exit", "Pi-Two"], ["why", "Pi-Two"],
          ["events", "--node", "PI-Two"], ["blame", "nodes.PI-TWO.datastoreRole"],
        ] {
          let outcome = try await other.run(arguments)
          #expect(outcome.code == 0, "\(arguments): \(outcome)")
        }
        #expect(try await node.stop() == 0)
        let third = try await MusterProcess(
          ["agent", "--data-dir", node.data, "--name", "n3"], in: sandbox.directory
        ).result()
        #expect(third.code == 2 && third.err.contains("known as pi-two"), "\(third)")
        #expect(third.err.contains("muster leave"), "\(third)")
      }
    }

    @Test(
      "A node keeps the host name of its first start, in lower case; localhost is refused",
      .needsUnshare("--uts", "hostname", "x"))
    func hostNames() async throws {
      try await withSandbox { sandbox in
        func launcher(_ name: String) -> [String] {
          ["/usr/bin/env", "unshare", "--uts", "sh", "-c", "hostname \(name) && exec \"$@\"", "sh"]
        }
        let data = sandbox.directory.appendingPathComponent("named").path
        let address = Sandbox.makeAddress()
        for (name, expected) in [("Rack-7.Lab.Example", "rack-7.lab.example"), ("other", nil)] {
          let agent = try MusterProcess(
            ["agent", "--data-dir", data, "--address", address], in: sandbox.directory,
            launcher: launcher(name))
          defer { agent.end() }
          try await eventually("the agent answers") {
            let status = try await MusterProcess(
              ["status", "--data-dir", data], in: sandbox.directory
            )
            .result()
            return status.out.contains("  \(expected ?? "rack-7.lab.example") *")
          }
        }
        for (name, message) in [("localhost", "localhost"), ("10.0.0.1", "IP address")] {
          let outcome = try await MusterProcess(
            [
              "agent", "--data-dir", sandbox.directory.appendingPathComponent(name).path,
              "--address",
              Sandbox.makeAddress(),
            ], in: sandbox.directory, launcher: launcher(name)
          ).result()
          #expect(outcome.code == 2 && outcome.err.contains(message), "\(outcome)")
          #expect(outcome.err.contains("--name"), "\(outcome)")
        }
      }
    }

    @Test("Unreachable addresses and conflicting ports are refused")
    func addresses() async throws {
      try await withSandbox { sandbox in
        for (flags, message) in [
          (["--address", "fe80::1", "--listen", "127.0.0.1"], "link-local"),
          (["--address", "169.254.3.4", "--listen", "127.0.0.1"], "link-local"),
          (["--address", "fe80::1%eth0"], "zone"),
          (["--address", "224.0.0.1", "--listen", "127.0.0.1"], "multicast"),
          (["--address", "255.255.255.255", "--listen", "127.0.0.1"], "broadcast"),
          (["--address", "::", "--listen", "127.0.0.1"], "unspecified address"),
          (["--extra-address", "0.0.0.0"], "unspecified address"),
          (["--cluster-port", "0"], "1 to 65535"), (["--cluster-port", "19001"], "its own"),
          (["--peer", "n2"], "n2=10.0.0.2"), (["--peer", "n2=1.2.3"], "IPv4"),
        ] {
          try await expectStartRefused(sandbox, flags, saying: message)
        }
      }
    }

    @Test("Nodes with only an IPv6 address can join, and addresses are printed in brackets")
    func ipv6() async throws {
      try await withSandbox { sandbox in
        let node = Node("n1", "::1", in: sandbox.directory)
        defer { node.kill() }
        let ports = ["--cluster-port", "25601", "--datastore-port", "19601"]
        node.flags = ports + ["--apiserver-port", "16601"]
        try await node.start()
        let string = try await node.invitation()
        #expect(string.hasPrefix("[::1]:25601/"), "\(string)")
        let other = Node("n2", "::1", in: sandbox.directory)
        defer { other.kill() }
        other.flags = [
          "--cluster-port", "25602", "--datastore-port", "19602", "--apiserver-port", "16602",
        ]
        try await other.start()
        try await other.succeed("join", string)
        let status = try await node.succeed("status")
        #expect(status.contains("datastore master nodes: [::1]:19601"), "\(status)")
        #expect(try await node.run("remove-node", "[::1]:25602").code == 3, "by its address")
      }
    }

    private static let faketime = "/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1"

    @Test(
      "A join warns if the clocks differ by a minute, and fails at no cost if they differ by hours",
      .needs(faketime, from: "libfaketime"))
    func clocks() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        func joiner(_ name: String, _ offset: String) async throws -> Node {
          let node = sandbox.addNode(name)
          node.environment = [
            "LD_PRELOAD": Self.faketime, "FAKETIME": offset, "DONT_FAKE_MONOTONIC": "1",
            // Otherwise the library changes `environ`, relative to which Swift finds arguments.
            "FAKETIME_SHARED": "/none /none",
          ]
          try await node.start()
          return node
        }
        let string = try await cluster.invitation()
        for (name, offset) in [("early", "-10y"), ("late", "+10y"), ("near", "+2h")] {
          let outcome = try await joiner(name, offset).run("join", string)
          #expect(outcome.code == 6 && outcome.err.contains("clocks"), "\(outcome)")
        }
        let close = try await joiner("close", "+60").run("join", string)
        #expect(close.code == 0 && close.err.contains("warning: the clocks differ"), "\(close)")
      }
    }

    @Test("remove-node accepts a node's name, id or address, and nothing else")
    func targets() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        var workers: [Node] = []
        for name in ["w1", "w2", "w3"] {
          workers.append(try await sandbox.startNode(name))
          try await n1.admit(workers[workers.count - 1], worker: true)
        }
        let id = try #require(try await n1.status().nodes.first { $0.name == "w2" }?.id)
        let workerTargets = ["w1", id, workers[2].address]
        for (worker, target) in zip(workers, workerTargets) {
          worker.kill()
          try await n1.succeed("remove-node", target, "--force", "--reason", "test")
          let again = try await n1.run("remove-node", target)
          // The log keeps the name and the id of a removed node, but not its address.
          let isNamed = target != workers[2].address
          #expect(isNamed ? again.isUnchanged : again.code == 6, "\(again)")
          #expect(!isNamed || again.err.contains("no member any more"), "\(again)")
        }
        for target in ["w", "w1x", "", "127.0.0", "\u{1b}[31m"] {
          let outcome = try await n1.run("remove-node", target)
          #expect([2, 6].contains(outcome.code), "\(target): \(outcome)")
          #expect(!outcome.err.contains("\u{1b}"))
        }
        #expect(try await n1.status().nodes.map(\.name) == ["n1"])
      }
    }

    @Test("Without a quorum join, leave and remove-node fail, and no token is spent")
    func withoutQuorum() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let joiner = try await sandbox.startNode("n4")
        let string = try await nodes[0].invitation()
        nodes[1].kill()
        nodes[2].kill()
        let join = try await joiner.run("join", string, "--timeout", "3s")
        #expect(join.code == 7 && join.err.contains("the same command again"), "\(join)")
        #expect(join.err.contains("timed out: \(nodes[0].address) found no leader"), "\(join)")
        let remove = try await nodes[0].run(
          "remove-node", "n2", "--force", "--reason", "gone", "--timeout", "2s")
        #expect([3, 7].contains(remove.code), "\(remove)")
        let leave = try await nodes[0].run("leave", "--timeout", "2s")
        #expect([3, 7].contains(leave.code), "\(leave)")
        for node in nodes.dropFirst() { try await node.start() }
        try await eventually("there is a leader, and no change is pending") {
          let status = try await nodes[1].status()
          return status.leader != nil && status.pending == nil
        }
        try await joiner.succeed("join", string)
        let joined = try await nodes[1].events().filter { $0.type == "node.joined" }
        #expect(joined.count == 3, "n2, n3 and n4 joined once each")
      }
    }

    @Test("A node that joins while one of three voters is down takes over its vote")
    func joinWhileOneIsDown() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        nodes[2].kill()
        let fourth = try await sandbox.startNode("n4")
        try await nodes[0].admit(fourth)
        try await eventually("the new node votes instead of the dead one") {
          let status = try await nodes[0].status()
          return status.masters.contains(fourth.address + ":19001") && status.highAvailability
        }
      }
    }

    @Test("Nine nodes join at once: all become members, with three voters and three standbys")
    func manyAtOnce() async throws {
      try await withSandbox { sandbox in
        let first = try await sandbox.startNode("n1")
        let string = try await first.invitation("--uses", "0")
        for number in 2...10 { _ = try await sandbox.startNode("n\(number)") }
        let joins = try sandbox.nodes.dropFirst().map {
          try $0.startCommand("join", string, "--timeout", "2m")
        }
        for join in joins {
          let outcome = try await join.result(within: .seconds(150))
          #expect(outcome.code == 0, "\(outcome)")
        }
        try await eventually("there are three voters and three standbys", within: .seconds(60)) {
          let status = try await first.status()
          return status.nodes.count == 10 && status.masters.count == 3
            && status.standbys.count == 3 && status.highAvailability
        }
        try await first.succeed("verify", "--cluster")
      }
    }

    @Test("Two simultaneous removals of one node are both answered, and recorded once")
    func twoOperators() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await nodes[0].admit(worker, worker: true)
        let fourth = try await sandbox.startNode("n4")
        let string = try await nodes[1].invitation()
        let join = try fourth.startCommand("join", string)
        let removals = try nodes.prefix(2).map {
          try $0.startCommand("remove-node", "w1", "--force", "--reason", "test")
        }
        var codes: [Int32] = []
        for removal in removals { codes.append(try await removal.result().code) }
        #expect(codes.contains(0) && codes.allSatisfy { $0 == 0 || $0 == 6 }, "\(codes)")
        #expect(try await join.result().code == 0)
        let events = try await nodes[2].events()
        #expect(events.count { $0.type == "node.removed" } == 1)
      }
    }

    @Test("If an agent runs on a copy of a node's disk, another node logs both addresses")
    func clonedDisk() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        #expect(try await nodes[2].stop() == 0)
        let twin = sandbox.addNode("twin")
        try FileManager.default.copyItem(atPath: nodes[2].data, toPath: twin.data)
        try await nodes[2].start()
        let agent = try MusterProcess(
          ["agent", "--address", twin.address, "--data-dir", twin.data], in: sandbox.directory)
        defer { agent.end() }
        try await eventually("n1 or n2 logs both addresses") {
          [nodes[0].log, nodes[1].log].contains {
            $0.contains("two agents run as n3") && $0.contains(nodes[2].address)
              && $0.contains(twin.address)
          }
        }
        try await nodes[0].succeed("add-node")
      }
    }
  }
}
