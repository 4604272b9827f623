// What the manual's page Upgrades says, played with the real program of the last release.

import DatastoreServer
import Foundation
import Testing

extension ProgramInTrouble {
  @Suite(
    "Upgrades", .enabled(if: MixedCluster.releasedPath != nil, "run tools/test --upgrades"))
  struct UpgradeTests {
    private let release = MixedCluster.InstalledVersion.lastRelease

    /// When the leader and the worker are upgraded.
    struct Order {
      var leaderPosition: Int
      var isWorkerFirst: Bool

      static let all = (0...2).flatMap { position in
        [true, false].map { Order(leaderPosition: position, isWorkerFirst: $0) }
      }
    }

    @Test("No order of upgrades fails a request", arguments: Order.all)
    func order(_ order: Order) async throws {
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

    @Test("Kubelets outlast an upgrade, and either version rolls settings out")
    func settings() async throws {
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
        for (number, node) in [n1, w1, n2].enumerated() {
          let kubelet = try #require(try await node.readyComponents()["kubelet"])
          try #require(try await node.stop() == 0)
          try await node.start(.new)
          #expect(try await node.readyComponents()["kubelet"] == kubelet, "on \(node.name)")
          // After the last node, the cluster first gets the defaults that it lacks.
          if node === n2 { try await n2.waitUntil("get", "probes", says: "on") }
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

    @Test("Objects written through old and new nodes outlast an upgrade", arguments: [false, true])
    func objects(isKilled: Bool) async throws {
      try await MixedCluster.run(release) { cluster in
        try await cluster.writeObjects(through: cluster.voters)
        for node in try await cluster.voters(leaderAt: 1) {
          if isKilled { node.kill() } else { try #require(try await node.stop() == 0) }
          // The node must fetch these with its next version.
          try await cluster.writeObjects(through: cluster.voters.filter { $0 !== node })
          try await cluster.install(.new, on: node)
          try await cluster.writeObjects(through: cluster.voters)
          try await cluster.checkObjects(on: cluster.voters)
        }
        try await cluster.install(.new, on: cluster.worker)
        if !isKilled { #expect(cluster.failures == []) }
      }
    }

    @Test("The datastore, backups and arbiters do not wait for the upgrade of a node")
    func noRefusals() async throws {
      try await MixedCluster.run(release) { cluster in
        let nodes = try await cluster.voters(leaderAt: 0)
        let new = nodes[0]
        let old = nodes[2]
        for node in nodes.prefix(2) { try await cluster.install(.new, on: node) }
        try await cluster.writeObjects(through: [new, old])
        for node in [new, old] { try await backUp(node) }
        #expect(
          try await newEvents(on: old) == ["datastore.founded", "backup.taken", "backup.taken"])
        try await new.succeed("role", old.name, "arbiter")
        #expect(try await old.run("kubernetes", "status").err.contains("is an arbiter"))
        try await cluster.checkObjects(on: nodes)
      }
    }

    @Test("Nodes join through a node of the other version, and leave", arguments: [true, false])
    func joins(isHostOld: Bool) async throws {
      try await MixedCluster.run(release) { cluster in
        let other = isHostOld ? .new : release
        let host = cluster.voters[0]
        try await cluster.install(.new, on: isHostOld ? cluster.voters[2] : host)
        try await cluster.writeObjects(through: cluster.voters)
        for name in ["n4", "w2"] {
          let node = cluster.sandbox.addNode(name)
          try await node.start(other)
          try await host.admit(node, worker: name == "w2")
          try await cluster.waitUntilWhole()
          if name == "n4" { try await cluster.checkObjects(on: [host, node]) }
          try await host.succeed("role", name, name == "w2" ? "control-plane" : "worker")
          try await cluster.waitUntilWhole()
          if name == "w2" { try await cluster.checkObjects(on: [host, node]) }
          try await node.succeed("leave")
          try await host.succeed("remove-node", name)
        }
      }
    }

    /// Writes to the datastore, and returns why that failed.
    private func datastoreRefusal(on node: Node) async throws -> String? {
      let datastore = try await Program.DatastoreTests.Client(node)
      var refusal: String?
      do { try await datastore.put("/key", "value") } catch { refusal = "\(error)" }
      await datastore.client.close()
      return refusal
    }

    private func backUp(_ node: Node) async throws {
      let file = node.directory.appending(path: UUID().uuidString).path
      let key = String(repeating: "5a", count: 32)
      let result = try await node.run("backup", file, "--key-file", "-", input: key)
      #expect(result.code == 0, "\(result)")
    }

    private func newEvents(on node: Node) async throws -> [String] {
      try await node.events().map(\.type).filter(["datastore.founded", "backup.taken"].contains)
    }
  }
}
