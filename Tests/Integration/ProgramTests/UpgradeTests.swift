// What the manual's page Upgrades says, played with the real programs of the releases.

import EtcdAPI
import Foundation
import Testing

extension ProgramInTrouble {
  @Suite(
    "Upgrades", .enabled(if: MixedCluster.releasedPath != nil, "run tools/test --upgrades"))
  struct UpgradeTests {
    typealias InstalledVersion = MixedCluster.InstalledVersion

    /// When the leader and the worker are upgraded.
    struct Order {
      var leaderPosition: Int
      var isWorkerFirst: Bool

      static let all = (0...2).flatMap { position in
        [true, false].map { Order(leaderPosition: position, isWorkerFirst: $0) }
      }
    }

    @Test("No order of upgrades fails a request", arguments: chosenReleases, Order.all)
    func order(release: InstalledVersion, order: Order) async throws {
      try await MixedCluster.run(release) { cluster in
        var nodes = try await cluster.voters(leaderAt: order.leaderPosition)
        nodes.insert(cluster.worker, at: order.isWorkerFirst ? 0 : 3)
        let old = "muster-" + release.rawValue
        #expect(try await cluster.voters[0].succeed("nodes", "-o", "wide").contains(old))
        for node in nodes { try await cluster.install(.new, on: node) }
        #expect(cluster.failures == [])
        try await eventually("the log has each node's new version") {
          try await !cluster.voters[0].succeed("nodes", "-o", "wide").contains(old)
        }
        #expect(try await datastoreRefusal(on: cluster.voters[0]) == nil)
      }
    }

    /// A Kubernetes of 0.2.0 is not hardened unasked, and records the ranges that it has.
    func kubernetes() async throws {
      try await withSandbox { sandbox in
        let n1 = sandbox.addNode("n1")
        let n2 = sandbox.addNode("n2")
        let w1 = sandbox.addNode("w1")
        for node in sandbox.nodes {
          node.flags = ["--kubernetes", try sandbox.standIns("1.34.0")]
          try node.setFlags("--container-runtime-endpoint=unix:///dev/null", of: "kubelet")
          try node.setFlags("--service-cluster-ip-range=10.43.0.0/16", of: "kube-apiserver")
          try await node.start(.secondRelease)
          if node !== n1 { try await n1.admit(node, worker: node === w1) }
          try await node.readyComponents()
        }
        for node in [n1, n2] {
          let early = try await n1.run("set", "kubelet.v=2")
          #expect(early.code != 0 && (node === n1 || early.err.contains("0.3.0")), "\(early)")
          _ = try await node.stop()
          try await node.start(.new)
          let flags = try await n1.arguments(of: "kube-apiserver").joined()
          #expect(!["--audit", "--encryption", "--anonymous"].contains(where: flags.contains))
        }
        try await n1.waitUntil("get", "service-range", says: "10.43.0.0/16")
        try await n1.waitUntil("doctor", says: "set hardening=on")
        let refused = try await n1.run("set", "hardening=on")
        #expect(refused.code == 6 && refused.err.contains("w1: it runs muster 0.2.0"), "\(refused)")
        try await n1.succeed("set", "hardening=on", "--dry-run", "--force")
        let command = ["set", "hardening=on", "--force", "--data-dir", n1.data]
        let hardened = try await Program.MusterProcess(command, in: sandbox.directory)
          .result(within: .seconds(300))
        #expect(hardened.code == 0, "\(hardened)")
        let keys = try await n2.file("encryption-provider-config", of: "kube-apiserver")
        #expect(keys.contains("providers:\n  - secretbox"))
        try await w1.readyComponents()
      }
    }

    /// Kubelets outlast an upgrade and the way back, and either version rolls settings out.
    func settings(release: InstalledVersion) async throws {
      try await withSandbox { sandbox in
        let n1 = sandbox.addNode("n1")
        let n2 = sandbox.addNode("n2")
        let w1 = sandbox.addNode("w1")
        for node in sandbox.nodes {
          node.flags = ["--kubernetes", try sandbox.standIns("1.34.0")]
          try node.setFlags("--container-runtime-endpoint=unix:///dev/null", of: "kubelet")
          try await node.start(release)
          if node !== n1 { try await n1.admit(node, worker: node === w1) }
          try await node.readyComponents()
        }
        let keys = try await n1.file("encryption-provider-config", of: "kube-apiserver")
        // One server always runs the release. Otherwise the first trouble would end the way back.
        let steps: [(nodes: [Node], version: InstalledVersion)] = [
          ([n1], .new), ([n1], release), ([n2, w1], .new),
        ]
        for (number, step) in steps.enumerated() {
          for node in step.nodes {
            let kubelet = try #require(try await node.readyComponents()["kubelet"])
            try #require(try await node.stop() == 0)
            try await node.start(step.version)
            #expect(try await node.readyComponents()["kubelet"] == kubelet, "on \(node.name)")
          }
          try await n2.succeed("set", "kubelet.v=\(number)")
          for node in sandbox.nodes {
            #expect(try await node.arguments(of: "kubelet").contains("--v=\(number)"))
          }
        }
        for node in [n1, n2] {
          #expect(try await node.file("encryption-provider-config", of: "kube-apiserver") == keys)
        }
      }
    }

    /// Objects written through old and new nodes survive an upgrade and the way back.
    func objects(release: InstalledVersion, isKilled: Bool) async throws {
      try await MixedCluster.run(release) { cluster in
        try await cluster.writeObjects(through: cluster.voters)
        for version in [.new, release] {
          for node in try await cluster.voters(leaderAt: 1) {
            if isKilled { node.kill() } else { try #require(try await node.stop() == 0) }
            // The node must fetch these with its next version.
            try await cluster.writeObjects(through: cluster.voters.filter { $0 !== node })
            try await cluster.install(version, on: node)
            try await cluster.writeObjects(through: cluster.voters)
            try await cluster.checkObjects(on: cluster.voters)
          }
          try await cluster.install(version, on: cluster.worker)
        }
        if !isKilled { #expect(cluster.failures == []) }
      }
    }

    /// The datastore, backups and arbiters do not wait for a node of a release that has them.
    func noRefusals(release: InstalledVersion) async throws {
      try await MixedCluster.run(.new) { cluster in
        let nodes = try await cluster.voters(leaderAt: 0)
        let new = nodes[0]
        let old = nodes[2]
        try await cluster.install(release, on: old)
        try await cluster.writeObjects(through: [new, old])
        for node in [new, old] { try await backUp(node) }
        #expect(
          try await newEvents(on: old) == ["datastore.founded", "backup.taken", "backup.taken"])
        try await new.succeed("role", old.name, "arbiter")
        #expect(try await old.run("kubernetes", "status").err.contains("is an arbiter"))
        try await cluster.checkObjects(on: nodes)
      }
    }

    @Test(
      "Nodes join through a node of the other version, and leave",
      arguments: chosenReleases, [true, false])
    func joins(release: InstalledVersion, isHostOld: Bool) async throws {
      try await MixedCluster.run(isHostOld ? release : .new) { cluster in
        let other = isHostOld ? .new : release
        let host = cluster.voters[0]
        let hasDatastore = release != .firstRelease
        try await cluster.install(other, on: cluster.voters[2])
        if hasDatastore { try await cluster.writeObjects(through: cluster.voters) }
        for name in ["n4", "w2"] {
          let node = cluster.sandbox.addNode(name)
          try await node.start(other)
          try await host.admit(node, worker: name == "w2")
          try await cluster.waitUntilWhole()
          if hasDatastore, name == "n4" { try await cluster.checkObjects(on: [host, node]) }
          try await host.succeed("role", name, name == "w2" ? "control-plane" : "worker")
          try await cluster.waitUntilWhole()
          if hasDatastore, name == "w2" { try await cluster.checkObjects(on: [host, node]) }
          try await node.succeed("leave")
          try await host.succeed("remove-node", name)
        }
      }
    }

    /// Writes to the datastore, and returns why that failed.
    func datastoreRefusal(on node: Node) async throws -> String? {
      let datastore = try await Program.DatastoreTests.Client(node)
      var refusal: String?
      do { try await datastore.put("/key", "value") } catch { refusal = "\(error)" }
      await datastore.client.close()
      return refusal
    }

    /// Takes a backup, and returns what the command printed, as one line.
    @discardableResult
    func backUp(_ node: Node) async throws -> String {
      let file = node.directory.appending(path: UUID().uuidString).path
      let key = String(repeating: "5a", count: 32)
      let result = try await node.run("backup", file, "--key-file", "-", input: key)
      #expect(result.code == 0, "\(result)")
      return (result.out + result.err).replacing(/\s+/, with: " ")
    }

    func newEvents(on node: Node) async throws -> [String] {
      try await node.events().map(\.type).filter(["datastore.founded", "backup.taken"].contains)
    }
  }
}
