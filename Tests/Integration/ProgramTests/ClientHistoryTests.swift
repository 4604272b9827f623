// Checks that what clients of real agents observe is linearizable while nodes fail.

import Foundation
import Simulator
import Synchronization
import Testing

extension ProgramInTrouble {
  @Suite("Linearizability")
  struct ClientHistoryTests {
    /// A sequential model of a token for a number of nodes, and of the cluster's members.
    struct TokenModel: SequentialModel {
      struct State: Hashable {
        var left: Int
        var members: Set<String>
      }
      enum Action: Sendable {
        case join(String)
        case list
      }
      enum Answer: Sendable {
        case done
        case usedUp
        case members(Set<String>)
      }

      let initial: State

      func step(_ state: State, _ action: Action, _ answer: Answer?) -> State? {
        var next = state
        switch (action, answer) {
        case (.join, .usedUp): return state.left == 0 ? state : nil
        case (.join(let name), _):
          guard state.left > 0, next.members.insert(name).inserted else {
            return answer == nil ? state : nil
          }
          next.left -= 1
          return next
        case (.list, .members(let members)): return members == state.members ? state : nil
        case (.list, _): return state
        }
      }
    }

    /// Collects the finished operations of several tasks.
    final class OperationRecorder: Sendable {
      typealias Operation = LinearizabilityChecker<TokenModel>.Operation
      private let operations = Mutex<[Operation]>([])
      private let stopFlag = Mutex(false)
      let start = ContinuousClock.now

      var now: UInt64 {
        let (seconds, fraction) = (ContinuousClock.now - start).components
        return UInt64(seconds) * 1_000_000 + UInt64(fraction / 1_000_000_000_000)
      }
      var all: [Operation] { operations.withLock { $0 } }
      /// Whether clients should stop.
      var shouldStop: Bool { stopFlag.withLock { $0 } }
      func finish() { stopFlag.withLock { $0 = true } }

      func add(_ action: TokenModel.Action, _ answer: TokenModel.Answer?, from start: UInt64) {
        let ended = now
        operations.withLock { $0.append(.init(action, answer, from: start, to: ended)) }
      }
    }

    @Test("Joins and reads are linearizable while nodes are killed, paused and disconnected")
    func linearizable() async throws {
      try await withSandbox { sandbox in
        let network = TestNetwork()
        defer { network?.remove() }
        if network == nil {
          print("no network namespaces (they need iproute2 and root), so no node is disconnected")
        }
        try await checkLinearizability(sandbox, network)
      }
    }

    private func checkLinearizability(_ sandbox: Sandbox, _ network: TestNetwork?) async throws {
      func node(_ number: Int) async throws -> Node {
        let node = try sandbox.addNode("n\(number)", network?.add(number))
        try await node.start()
        return node
      }
      var cluster: [Node] = []
      for number in 1...3 { cluster.append(try await node(number)) }
      for other in cluster.dropFirst() { try await cluster[0].admit(other) }
      var joiners: [Node] = []
      for number in 4...8 { joiners.append(try await node(number)) }
      let members = cluster.map(\.name)
      try await eventually("there are three voters") {
        try await cluster[0].status().masters.count == 3
      }
      // One token admits three of five joiners, which contact different nodes.
      let token = try #require(
        try await cluster[0].invitation("--uses", "3").split(separator: "/").dropFirst().first)
      var connectionStrings: [String] = []
      for node in cluster {
        var parts = try await node.invitation().split(separator: "/").map(String.init)
        parts[1] = String(token)
        connectionStrings.append(parts.joined(separator: "/"))
      }
      let record = OperationRecorder()
      try await withThrowingTaskGroup(of: Void.self) { group in
        for (index, joiner) in joiners.enumerated() {
          let commands = TestClient(joiner)
          let connectionString = connectionStrings[index % 3]
          group.addTask {
            try await Task.sleep(for: .milliseconds(400 * index))
            try await commands.join(connectionString, record)
          }
        }
        for node in cluster {
          let commands = TestClient(node)
          group.addTask {
            while !record.shouldStop { try await commands.list(record) }
          }
        }
        try await injectFaults(cluster, network)
        // Reads continue until all joins have ended.
        for _ in joiners { try await group.next() }
        record.finish()
        try await group.waitForAll()
      }
      for node in cluster {
        try await node.succeed("status", "--wait-ready", "--timeout", "40s")
        try await TestClient(node).list(record)
      }
      let history = record.all
      let reads = history.count { if case .members? = $0.answer { true } else { false } }
      let joins = history.count { if case .done? = $0.answer { true } else { false } }
      #expect((1...3).contains(joins) && reads >= 3, "\(joins) joined, \(reads) reads")
      let model = TokenModel(initial: .init(left: 3, members: Set(members)))
      #expect(
        LinearizabilityChecker(model).check(history) == .linearizable,
        "\(history.sorted { $0.startTime < $1.startTime })")
    }

    /// Disconnects, kills and pauses the current leader, one after another.
    private func injectFaults(_ cluster: [Node], _ network: TestNetwork?) async throws {
      func leader() async throws -> Int {
        for (index, node) in cluster.enumerated() {
          guard let name = try await reportedLeader(on: node) else { continue }
          return cluster.firstIndex { $0.name == name } ?? index
        }
        return 0
      }
      /// Waits until one of the other nodes names a leader other than this one.
      func waitForSuccessor(of old: Int) async throws {
        let other = cluster[(old + 1) % cluster.count]
        try await eventually("another node than \(cluster[old].name) leads") {
          let name = try await reportedLeader(on: other)
          return name != nil && name != cluster[old].name
        }
      }
      if let network {
        let cut = try await leader()
        network.disconnect(cut + 1)
        try await waitForSuccessor(of: cut)
        network.reconnect(cut + 1)
      }
      let killed = try await leader()
      cluster[killed].kill()
      try await waitForSuccessor(of: killed)
      try await cluster[killed].start()
      let paused = try await leader()
      let id = try #require(cluster[paused].agent?.id)
      kill(id, SIGSTOP)
      try await waitForSuccessor(of: paused)
      kill(id, SIGCONT)
    }

    private func reportedLeader(on node: Node) async throws -> String? {
      let outcome = try await node.run("status", "--format", "json", "--timeout", "1s")
      return try? JSONDecoder().decode(StatusAnswer.self, from: Data(outcome.out.utf8)).leader
    }

    /// A client that runs one command after another on one node.
    private struct TestClient: Sendable {
      let name: String
      let data: String
      let directory: URL

      init(_ node: Node) {
        name = node.name
        data = node.data
        directory = node.directory
      }

      private func run(_ arguments: String...) async throws -> CommandResult {
        try await MusterProcess(arguments + ["--data-dir", data], in: directory).result()
      }

      func join(_ string: String, _ record: OperationRecorder) async throws {
        let start = record.now
        let outcome = try await run("join", string, "--worker", "--timeout", "30s")
        switch outcome.code {
        case 0: record.add(.join(name), .done, from: start)
        case 6: record.add(.join(name), .usedUp, from: start)
        default: record.add(.join(name), nil, from: start)
        }
      }

      func list(_ record: OperationRecorder) async throws {
        let start = record.now
        let outcome = try await run(
          "status", "--consistent", "--format", "json", "--timeout", "2s")
        guard outcome.code == 0,
          let status = try? JSONDecoder().decode(StatusAnswer.self, from: Data(outcome.out.utf8))
        else { return }
        record.add(.list, .members(Set(status.nodes.map(\.name))), from: start)
      }
    }
  }
}
