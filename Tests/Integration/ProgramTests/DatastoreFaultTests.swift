// The Kubernetes datastore while agents are killed, paused and cut off.

import Datastore
import EtcdTestClient
import Foundation
import Synchronization
import Testing

extension Node {
  /// Connects to this node's datastore.
  func datastore() async throws -> DatastoreClient {
    try await DatastoreClient(data + "/datastore.sock")
  }
}

extension ProgramInTrouble {
  @Suite("The Kubernetes datastore in trouble", .serialized, .timeLimit(.minutes(10)))
  struct DatastoreFaultTests {
    /// The writes of several clients that were acknowledged, with their revisions.
    private final class Writes: Sendable {
      private let acknowledged = Mutex<[String: Revision]>([:])
      private let isStopped = Mutex(false)

      var all: [String: Revision] { acknowledged.withLock { $0 } }
      func stop() { isStopped.withLock { $0 = true } }

      /// Writes new keys one after another. After a failure it connects again.
      func write(_ name: String, to socket: String) async {
        var client: DatastoreClient?
        var number = 0
        while !isStopped.withLock({ $0 }), !Task.isCancelled {
          number += 1
          let key = "\(name)/\(number)"
          do {
            let current =
              if let client { client } else { try await DatastoreClient(socket) }
            client = current
            let revision = try await current.put(key)
            acknowledged.withLock { $0[key] = revision }
          } catch {
            client = nil
            try? await Task.sleep(for: .milliseconds(5))
          }
        }
      }
    }

    /// Lets a client write to each node while `body` runs.
    /// - Returns: The writes that were acknowledged.
    private func writing(
      to nodes: [Node], during body: (Writes) async throws -> Void
    ) async throws -> [String: Revision] {
      let writes = Writes()
      try await withThrowingTaskGroup(of: Void.self) { group in
        for node in nodes {
          let name = node.name
          let socket = node.data + "/datastore.sock"
          group.addTask { await writes.write(name, to: socket) }
        }
        try await eventually("clients write") { writes.all.count > 200 }
        try await body(writes)
        writes.stop()
        try await group.waitForAll()
      }
      return writes.all
    }

    private func expect(_ writes: [String: Revision], on node: Node) async throws {
      let records = try await node.datastore().list().messages(2)
      let found = Dictionary(uniqueKeysWithValues: records.map { ($0.text(1), $0.number(3)) })
      let lost = writes.filter { found[$0.key] != $0.value }
      #expect(lost.isEmpty, "\(node.name) lacks \(lost.count) of \(writes.count) writes")
    }

    /// Waits until the membership's leader leads the datastore as well, and returns it.
    private func leader(of nodes: [Node]) async throws -> Node {
      var leader: Node?
      try await eventually("the membership's leader leads the datastore") {
        let name = try await nodes[0].status().leader
        leader = nodes.first { $0.name == name }
        guard let answer = try await leader?.datastore().call("Maintenance/Status") else {
          return false
        }
        return try answer.messages(1).first?.number(2) == answer.number(4)
      }
      return try #require(leader)
    }

    @Test("If all nodes are killed at once, no acknowledged write is lost")
    func allKilled() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let writes = try await writing(to: nodes) { _ in for node in nodes { node.kill() } }
        for node in nodes { try node.launch() }
        for node in nodes {
          try await eventually("\(node.name) answers") {
            try await node.run("status", "--wait-ready", "--timeout", "1s").code == 0
          }
          try await expect(writes, on: node)
        }
      }
    }

    @Test("If the leader is killed, no acknowledged write is lost, and leases still end")
    func leaderKilled() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let leader = try await leader(of: nodes)
        let others = nodes.filter { $0 !== leader }
        let client = try await others[0].datastore()
        var start = ContinuousClock.now
        let writes = try await writing(to: nodes) { writes in
          start = .now
          try await client.grantLease(7, seconds: 3)
          try await client.put("leased", lease: 7)
          leader.kill()
          let count = writes.all.count
          try await eventually("the others take writes") { writes.all.count > count + 100 }
        }
        try await eventually("the lease ends") { try await client.get("leased") == nil }
        #expect(ContinuousClock.now - start >= .seconds(3))
        for node in others { try await expect(writes, on: node) }
      }
    }

    /// Writes a value as soon as a leader takes it.
    private func put(_ value: String, _ client: DatastoreClient) async throws {
      try await eventually("a leader takes the write") {
        (try? await client.put("a", value)) != nil
      }
    }

    /// Returns the first answer to a read. A node may refuse reads until it has caught up.
    private static func firstAnswer(_ client: DatastoreClient) async throws -> String? {
      var answer: String?
      try await eventually("the node answers a read") {
        answer = try? await client.get("a")
        return answer != nil
      }
      return answer
    }

    @Test("A leader that was paused, or cut off with a minority, answers no read with old data")
    func oldLeader() async throws {
      let network = TestNetwork()
      defer { network?.remove() }
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3, in: network)
        var old = try await leader(of: nodes)
        var (client, other) = try await clients(of: old, nodes)
        try await put("1", other)
        let agent = try #require(old.agent)
        _ = kill(agent.id, SIGSTOP)
        try await put("2", other)
        let reads = (0..<8).map { [client] _ in Task { try await Self.firstAnswer(client) } }
        _ = kill(agent.id, SIGCONT)
        for read in reads { #expect(try await read.value == "2") }

        guard let network else {
          print("no network namespaces (they need iproute2 and root), so no node is cut off")
          return
        }
        old = try await leader(of: nodes)
        (client, other) = try await clients(of: old, nodes)
        let number = try #require(nodes.firstIndex { $0 === old }) + 1
        network.disconnect(number)
        try await put("3", other)
        let read = Task { [client] in try await Self.firstAnswer(client) }
        // The node runs, and has the old value.
        #expect(try await client.get("a", isLocal: true) == "2")
        network.reconnect(number)
        #expect(try await read.value == "3")
      }
    }

    /// Returns a client of the leader, and one of another node.
    private func clients(
      of leader: Node, _ nodes: [Node]
    ) async throws -> (DatastoreClient, DatastoreClient) {
      let other = try #require(nodes.first { $0 !== leader })
      return (try await leader.datastore(), try await other.datastore())
    }
  }
}
