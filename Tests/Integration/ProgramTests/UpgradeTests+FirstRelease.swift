// What the manual's page Upgrades says about release 0.1.0, which reads only event schema 1.

import Foundation
import Testing

extension ProgramInTrouble.UpgradeTests {
  /// A recovery waits for an old survivor, takes an old worker along, and fences an old node.
  func recovery() async throws {
    try await withSandbox { sandbox in
      let nodes = ["n1", "n2", "n3", "n4", "w1"].map { sandbox.addNode($0) }
      let n1 = nodes[0]
      let old = nodes[3]
      let worker = nodes[4]
      for node in nodes {
        try await node.start(node === n1 ? .new : .firstRelease)
        if node !== n1 { try await n1.admit(node, worker: node === worker) }
      }
      try await eventually("n4 is a standby") {
        try await n1.status().standbys == ["\(old.address):19001"]
      }
      let rotation = try await n1.run("kubernetes", "rotate-ca")
      #expect(rotation.code != 0 && rotation.err.contains("0.2.0 or later"), "\(rotation)")
      for node in nodes[1...2] { node.kill() }
      try await n1.waitForPlan(3, "n4 runs a version of muster before 0.2.0")
      old.kill()
      try await n1.succeed("recover", "--yes")
      try await eventually("w1 follows") {
        try String(contentsOfFile: worker.data + "/worker.json", encoding: .utf8)
          .contains(#""incarnation":2"#)
      }
      try old.launch()
      try await eventually("n4 is turned away") {
        try await old.run("status").err.contains("lost in a recovery")
      }
      #expect(try await old.stop() == 0)
      old.program = Program.executable
      try old.launch()
      try await eventually("n4 says what to do") {
        try await old.run("status").err.contains("muster rejoin")
      }
      try await old.succeed("rejoin")
    }
  }

  /// Each node can go back to 0.1.0 with this version's files, and forth.
  func downgrade(isKilled: Bool) async throws {
    try await MixedCluster.run(.new) { cluster in
      try await cluster.appendQuickly(2100)  // for a checkpoint
      var oldLogs = ""
      for node in try await cluster.voters(leaderAt: 1).prefix(2) + [cluster.worker] {
        if isKilled, node !== cluster.worker {
          try await killWithEventsInJournal(node, of: cluster)
        }
        if isKilled { node.kill() }
        try await cluster.install(.firstRelease, on: node)
        oldLogs += node.agent?.err ?? ""
        try await cluster.install(.new, on: node)
      }
      #expect(oldLogs.contains("the whole log is read"), "a node had stored its checkpoint")
      if !isKilled { #expect(cluster.failures == []) }
    }
  }

  /// The new schema waits for a node that is old, old and down, or old again.
  func refusals() async throws {
    try await MixedCluster.run(.firstRelease) { cluster in
      let nodes = try await cluster.voters(leaderAt: 2)
      for node in nodes.prefix(2) { try await cluster.install(.new, on: node) }
      try await expectRefusals(in: cluster, naming: nodes[2])
      try #require(try await nodes[2].stop() == 0)
      try await expectRefusals(in: cluster, naming: nodes[2])
      try await cluster.install(.new, on: nodes[2])
      try await cluster.install(.firstRelease, on: nodes[0])
      try await expectRefusals(in: cluster, naming: nodes[0])
      try await cluster.install(.new, on: nodes[0])
      // The worker is still old.
      #expect(try await datastoreRefusal(on: nodes[1]) == nil)
      try await backUp(nodes[1])
      #expect(try await newEvents(on: nodes[1]) == ["datastore.founded", "backup.taken"])
      try await cluster.waitUntilWhole()
    }
  }

  /// Once the new schema began, the old program runs only on workers, and harms no log.
  func tooLate() async throws {
    try await MixedCluster.run(.new) { cluster in
      let nodes = try await cluster.voters(leaderAt: 0)
      try #require(try await nodes[2].stop() == 0)
      #expect(try await datastoreRefusal(on: nodes[0]) == nil)
      // The first gets the event from the leader. The second has it in its log.
      for node in [nodes[2], nodes[1]] {
        if node === nodes[1] { try #require(try await node.stop() == 0) }
        node.program = MixedCluster.InstalledVersion.firstRelease.program
        try node.launch()
        let end = try #require(try await node.agent?.result())
        #expect(end.code == 65 && end.err.contains("a newer one wrote it"), "\(end)")
        try await cluster.install(.new, on: node)
        #expect(try await datastoreRefusal(on: node) == nil)
      }
      try await cluster.install(.firstRelease, on: cluster.worker)
      let joiner = cluster.sandbox.addNode("n4")
      try await joiner.start(.firstRelease)
      let join = try await joiner.run("join", nodes[0].invitation())
      for refused in [join, try await nodes[0].run("role", "w1", "control-plane")] {
        #expect(refused.code == 6 && refused.err.contains("Install a newer one"), "\(refused)")
      }
      try await nodes[0].admit(joiner, worker: true)
    }
  }

  /// Kills the agent at a moment when its log has events that the old program does not see.
  private func killWithEventsInJournal(_ node: Node, of cluster: MixedCluster) async throws {
    func lastIndex() async throws -> UInt64 {
      let line = try await node.succeed("events", "HEAD", "-o", "json")
      return try JSONDecoder().decode(EventAnswer.self, from: Data(line.utf8)).index
    }
    try await eventually("the journal has events", within: .seconds(180)) {
      try await cluster.appendQuickly(30) { node.kill() }
      let all = try await lastIndex()
      node.program = MixedCluster.InstalledVersion.firstRelease.program
      if try await lastIndex() < all { return true }
      try await cluster.install(.new, on: node)
      return false
    }
  }

  private func expectRefusals(in cluster: MixedCluster, naming old: Node) async throws {
    let reason = "or later, and \(old.name) does not"
    for node in cluster.voters where node !== old {
      let refusal = try await datastoreRefusal(on: node)
      #expect(refusal?.contains(reason) == true, "\(refusal ?? "it began")")
      let backup = try await backUp(node)
      #expect(backup.contains(reason))
      #expect(try await newEvents(on: node) == [])
    }
  }
}
