// The nodes of one test. Each has its own address under 127.0.0.0/8, apart from other tests and
// programs, and its data directory in the sandbox's directory.

import Foundation
import Synchronization
import Testing

final class Sandbox {
  let directory: URL
  private(set) var nodes: [Node] = []
  private static let lastNumber = Mutex(0)

  init() throws {
    // A short path, since a socket's path is limited to 107 bytes.
    directory = URL(fileURLWithPath: "/tmp/muster-\(getpid())-\(Self.nextNumber())")
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
  }

  private static func nextNumber() -> Int {
    lastNumber.withLock {
      $0 += 1
      return $0
    }
  }

  /// Returns an address that differs from those of this process's last thousand nodes. Nodes of
  /// another process are unlikely to have it.
  static func makeAddress() -> String {
    let pid = Int(getpid())
    let number = nextNumber()
    let block = (pid >> 8 + 32 * (number / 250)) & 127
    return "127.\(64 + block).\(pid & 255).\(1 + number % 250)"
  }

  /// Adds a node without starting its agent.
  func addNode(_ name: String) -> Node {
    let node = Node(name, Self.makeAddress(), in: directory)
    nodes.append(node)
    return node
  }

  /// Adds a node in a network namespace, or an ordinary node if `namespace` is nil.
  func addNode(_ name: String, _ namespace: (address: String, launcher: [String])?) -> Node {
    guard let namespace else { return addNode(name) }
    let node = Node(name, namespace.address, in: directory)
    node.launcher = namespace.launcher
    nodes.append(node)
    return node
  }

  /// Adds a node, starts its agent, and waits until it answers.
  func startNode(_ name: String) async throws -> Node {
    let node = addNode(name)
    try await node.start()
    return node
  }

  /// Starts `count` nodes, joins them to n1, and waits until all are ready and the voters chosen.
  /// - Parameter network: Where each node gets a namespace of its own, if there is one.
  func startCluster(_ count: Int, in network: TestNetwork? = nil) async throws -> [Node] {
    var nodes: [Node] = []
    for number in 1...count {
      nodes.append(try addNode("n\(number)", network?.add(number)))
      try await nodes[number - 1].start()
    }
    for node in nodes.dropFirst() { try await nodes[0].admit(node) }
    let voters = count >= 3 ? 3 : 1
    try await eventually("\(voters) of \(count) nodes vote, and all have caught up") {
      let status = try await nodes[0].status()
      return status.masters.count == voters && status.highAvailability == (voters == 3)
        && status.pending == nil && status.nodes.allSatisfy { $0.status == "Ready" }
    }
    return nodes
  }

  /// Kills the agents that still run, and removes the directory.
  func end() {
    for node in nodes {
      node.kill()
      node.killComponents()
    }
    try? FileManager.default.removeItem(at: directory)
  }
}

/// Runs a test in a new sandbox, and removes it. If the test throws, prints the ends of the logs.
func withSandbox(_ body: (Sandbox) async throws -> Void) async throws {
  let sandbox = try Sandbox()
  defer { sandbox.end() }
  do {
    try await body(sandbox)
  } catch {
    for node in sandbox.nodes {
      let end = node.log.split(separator: "\n").suffix(12).joined(separator: "\n")
      print("--- the log of \(node.name) ends:\n\(end)")
    }
    throw error
  }
}

/// The fields of `status --format json` that tests read.
struct StatusAnswer: Decodable {
  struct StatusRow: Decodable {
    var id: String
    var name: String
    var role: String
    var status: String
    var state: String
    var datastoreRole: String?
    var index: UInt64?
  }
  struct ReportedProblem: Decodable {
    var node: String
    var recorded: String?
  }
  struct ReportedHealth: Decodable {
    var healthy: [String]
  }
  var schemaVersion: Int
  var running: Bool
  var highAvailability: Bool
  var canLose: Int
  var recorded: ReportedHealth
  var observed: ReportedHealth?
  var troubles: [ReportedProblem]
  var leader: String?
  var masters: [String]
  var standbys: [String]
  var index: UInt64
  var cluster: String
  var pending: String?
  var nodes: [StatusRow]
}

/// The fields of `events -o json` that tests read.
struct EventAnswer: Decodable {
  var index: UInt64
  var term: UInt64
  var time: String
  var type: String
  var actor: String
  var commandId: String
  var hash: String
  var reason: String?
}
