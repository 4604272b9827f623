// Three nodes in one process agree on a list of words, while their leader fails and comes back.

import Foundation
import Raft

/// The running nodes, with a simulated network and clock.
struct Network {
  var nodes: [ExampleNode] = []
  var time = Time(monotonic: 0)

  /// Passes an input to a node, and delivers all messages that follow from it, as JSON.
  func send(_ input: Input, to node: ExampleNode) throws {
    var packets = try node.handle(input, at: time).map(JSONEncoder().encode)
    while !packets.isEmpty {
      let message = try JSONDecoder().decode(Message.self, from: packets.removeFirst())
      guard let receiver = nodes.first(where: { $0.machine.id == message.to }) else { continue }
      packets += try receiver.handle(.receive(message), at: time).map(JSONEncoder().encode)
    }
  }

  /// Lets five seconds pass, which is enough for an election.
  mutating func wait() throws {
    for _ in 0..<500 {
      time.monotonic += 10_000_000
      for node in nodes where node.machine.deadline <= time.monotonic { try send(.tick, to: node) }
    }
  }

  /// Proposes a word to the leader, and returns the leader.
  @discardableResult
  func append(_ word: String) throws -> ExampleNode {
    guard let leader = nodes.first(where: { $0.machine.role == .leader }) else {
      throw Rejection.notLeader(leader: nil)
    }
    print("node \(leader.machine.id) leads, and appends \(word)")
    try send(.propose([Entry(payload: Array(word.utf8))]), to: leader)
    return leader
  }
}

var network = Network()
network.nodes = [1, 2, 3].map { ExampleNode(id: $0, log: MemoryLog(), at: network.time) }
try network.wait()
let first = try network.append("hello")

print("node \(first.machine.id) fails")
network.nodes.removeAll { $0 === first }
try network.wait()
try network.append("world")

print("node \(first.machine.id) starts again")
network.nodes.append(ExampleNode(id: first.machine.id, log: first.log, at: network.time))
try network.wait()
for node in network.nodes { print("node \(node.machine.id) has \(node.words)") }
