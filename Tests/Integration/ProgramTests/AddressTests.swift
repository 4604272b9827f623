// Nodes whose address changes, by DHCP or by a move to another network.

import Foundation
import Testing

extension Program {
  @Suite("Changed addresses")
  struct AddressTests {
    /// Restarts a node at another address, and waits until every node knows it.
    private func move(_ node: Node, in nodes: [Node]) async throws {
      let old = node.address
      #expect(try await node.stop() == 0)
      node.address = Sandbox.makeAddress()
      try await node.start()
      for observer in nodes {
        try await eventually("\(observer.name) sees \(node.name) at \(node.address)") {
          let status = try await observer.status()
          return status.highAvailability && status.masters.contains(node.address + ":19001")
            && !status.masters.contains(old + ":19001")
        }
      }
    }

    @Test("The cluster stays whole while each node in turn changes its address")
    func moves() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await nodes[0].admit(worker, worker: true)
        let leader = try #require(try await nodes[0].status().leader)
        let order = nodes.sorted { $0.name != leader && $1.name == leader }
        for node in order { try await move(node, in: nodes) }
        // The workers' lists and the certificates have the new addresses, too.
        let servers = nodes.map { $0.address + ":16443" }.sorted()
        let provider = URL(fileURLWithPath: worker.data + "/args/traefik/provider.yaml")
        try await eventually("the worker's list has the new addresses") {
          let text = try String(contentsOf: provider, encoding: .utf8)
          return text.split(separator: "\n").compactMap {
            $0.contains("- address: ") ? String($0.split(separator: " ").last ?? "") : nil
          }.sorted() == servers
        }
        for node in nodes where FileManager.default.isExecutableFile(atPath: "/usr/bin/curl") {
          let outcome = try await Tool(
            "curl",
            [
              "--silent", "--show-error", "--cacert", node.data + "/kubernetes/ca.crt",
              "https://\(node.address):16443/livez",
            ], node.directory
          ).result()
          #expect(outcome.out == "ok", "\(node.name): \(outcome)")
        }
        let moved = try await nodes[0].events().filter { $0.type == "endpoint.refreshed" }
        #expect(moved.count >= 6, "one for each join and one for each new address")
        #expect(try await nodes[0].run("verify", "--cluster").code == 0)
      }
    }

    @Test("An unused --peer hint is logged, with the reason and the known names")
    func unusedHints() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let n2 = try await sandbox.startNode("n2")
        let w1 = try await sandbox.startNode("w1")
        try await n1.admit(n2)
        try await n1.admit(w1, worker: true)
        for node in [n2, w1] {
          #expect(try await node.stop() == 0)
          for (name, reason) in [
            ("ghost", "this node knows no \"ghost\"; it knows n1"), ("n1", ""),
            (node.name, "this node itself is \(node.name)"),
          ] {
            node.flags = ["--peer", "\(name)=\(n1.address)"]
            try await node.start()
            let isLogged =
              node.agent?.err.contains("--peer \(name)=\(n1.address) is not used: ") == true
            #expect(
              isLogged == !reason.isEmpty && (reason.isEmpty || node.log.contains(reason)),
              "\(name): \(node.log)")
            #expect(try await node.stop() == 0)
          }
        }
        n2.flags = ["--peer", "w1=\(w1.address)"]
        try await n2.start()
        #expect(n2.log.contains("w1 is a worker, and only servers are dialled"))
      }
    }

    @Test("If all addresses change at once, one --peer hint for each pair of nodes is enough")
    func allAtOnce() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await nodes[0].admit(worker, worker: true)
        for node in nodes { #expect(try await node.stop() == 0) }
        #expect(try await worker.stop() == 0)
        for node in sandbox.nodes { node.address = Sandbox.makeAddress() }
        // n1 finds no other node. It starts all the same, reports that and refuses changes.
        try nodes[0].launch()
        try await eventually("n1 answers, without a leader") {
          let status = try await nodes[0].run("status")
          return status.code == 0
            && status.out.contains("can lose: unknown, no contact to a leader")
            && status.out.contains("2 of 3 voters must reach one another")
        }
        let change = try await nodes[0].run("add-node", "--timeout", "1s")
        #expect(change.code == 7, "\(change)")
        #expect(try await nodes[0].stop() == 0)
        // Every address in the log is wrong: all nodes get n1's new one, and n3 also n2's.
        let hint = ["--peer", "n1=\(nodes[0].address)"]
        for node in sandbox.nodes.dropFirst() { node.flags = hint }
        nodes[2].flags += ["--peer", "n2=\(nodes[1].address)"]
        for node in sandbox.nodes { try node.launch() }
        try await eventually("all nodes are connected, also the worker") {
          let status = try await nodes[0].run("status")
          return status.code == 0 && status.out.contains("high-availability: yes\n")
            && sandbox.nodes.allSatisfy { status.out.contains($0.address + ":25000") }
        }
        let provider = URL(fileURLWithPath: worker.data + "/args/traefik/provider.yaml")
        try await eventually("the worker's list has the new addresses") {
          let text = try String(contentsOf: provider, encoding: .utf8)
          return nodes.allSatisfy { text.contains("- address: \($0.address):16443") }
        }
      }
    }
  }
}
