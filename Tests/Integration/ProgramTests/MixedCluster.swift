// A cluster whose nodes change between the last release and this version.

import Foundation
import Testing

/// Three control-plane nodes and a worker, with clients that append all along.
final class MixedCluster {
  enum InstalledVersion: String {
    case lastRelease = "0.8.0"
    case new

    var program: URL {
      self == .new ? Program.executable : URL(filePath: "\(releasedPath ?? "")/muster-\(rawValue)")
    }
  }

  /// The directory with the program that `tools/testing/build-release` builds.
  static let releasedPath = ProcessInfo.processInfo.environment["RELEASED_PROGRAMS"]

  let sandbox: Sandbox
  let voters: [Node]
  let worker: Node
  private let clients: [Appender]
  /// The acknowledged values of the datastore's keys.
  private var written: [String: String] = [:]
  private var writeCount = 0

  /// Runs `body` with a cluster of one version. Then checks that no event is lost or duplicated.
  static func run(
    _ version: InstalledVersion, _ body: (MixedCluster) async throws -> Void
  ) async throws {
    try await withSandbox { sandbox in
      let cluster = try await MixedCluster(version, in: sandbox)
      defer { for client in cluster.clients { client.stop() } }
      try await cluster.waitUntilWhole()
      try await body(cluster)
      try await cluster.checkLogs()
    }
  }

  private init(_ version: InstalledVersion, in sandbox: Sandbox) async throws {
    let voters = ["n1", "n2", "n3"].map { sandbox.addNode($0) }
    self.sandbox = sandbox
    self.voters = voters
    worker = sandbox.addNode("w1")
    for node in sandbox.nodes { try await node.start(version) }
    for node in sandbox.nodes.dropFirst() {
      try await voters[0].admit(node, worker: node.name == "w1")
    }
    clients = voters.indices.map { Appender(voters, from: $0, pause: 0.2) }
  }

  /// The requests that a client had to repeat.
  var failures: [String] { clients.flatMap(\.currentResults.failures) }
  private var acknowledged: [String] { clients.flatMap(\.currentResults.acknowledged) }

  /// Returns the voters, with the leader at `position`.
  func voters(leaderAt position: Int) async throws -> [Node] {
    var leader: [Node] = []
    try await eventually("a voter leads") {
      let name = try await voters[0].status().leader
      leader = voters.filter { $0.name == name }
      return !leader.isEmpty
    }
    var order = voters.filter { $0 !== leader[0] }
    order.insert(leader[0], at: position)
    return order
  }

  /// Stops the agent unless it has ended, starts another version, and waits for the cluster.
  func install(_ version: InstalledVersion, on node: Node) async throws {
    if node.agent?.process.isRunning == true { try #require(try await node.stop() == 0) }
    try await node.start(version)
    try await node.succeed("status", "--wait-available", "--timeout", "60s")
    try await waitUntilWhole()
  }

  /// Waits until clients are served, and all four nodes see a highly available cluster.
  func waitUntilWhole() async throws {
    try await waitForEvents(6)
    for node in voters + [worker] {
      try await eventually("\(node.name) sees that all nodes are ready") {
        let status = try await node.status()
        return status.highAvailability && status.nodes.allSatisfy { $0.status == "Ready" }
      }
    }
  }

  /// Creates an object and changes a shared one through each of the nodes.
  func writeObjects(through nodes: [Node]) async throws {
    for node in nodes {
      for key in ["/registry/\(writeCount)", "/registry/shared"] {
        writeCount += 1
        let value = "write \(writeCount), through \(node.name)"
        try await node.putObject(key, value)
        written[key] = value
      }
    }
  }

  /// Checks that the nodes have the same objects, and applied each write once.
  func checkObjects(on nodes: [Node]) async throws {
    var first: [StoredObject]?
    for node in nodes {
      let (objects, revision) = try await node.objects()
      let values = objects.map {
        (String(decoding: $0.key, as: UTF8.self), String(decoding: $0.value, as: UTF8.self))
      }
      #expect(Dictionary(uniqueKeysWithValues: values) == written, "on \(node.name)")
      #expect(revision == UInt64(1 + writeCount), "on \(node.name)")
      #expect(objects == first ?? objects, "on \(node.name)")
      first = first ?? objects
    }
  }

  private func waitForEvents(_ count: Int) async throws {
    let goal = acknowledged.count + count
    try await eventually("clients append \(count) events", within: .seconds(180)) {
      acknowledged.count >= goal
    }
  }

  private func checkLogs() async throws {
    for client in clients { #expect(await client.finish().timedOut == []) }
    var histories: [[EventAnswer]] = []
    for node in voters {
      var events: [EventAnswer] = []
      var commands: [String] { events.filter { $0.type == "token.issued" }.map(\.commandId) }
      try await eventually("\(node.name) has every acknowledged event") {
        events = try await node.events()
        return Set(commands).isSuperset(of: acknowledged)
      }
      histories.append(events)
      #expect(Set(commands).count == commands.count, "on \(node.name)")
      // Each program must understand every frame.
      #expect(node.log.split(separator: "\n").filter { $0.contains("malformed") } == [])
    }
    let count = histories.map(\.count).min() ?? 0
    #expect(Set(histories.map { $0[count - 1].hash }).count == 1)
  }
}

extension Node {
  /// Starts the agent of that version, and waits until it answers.
  func start(_ version: MixedCluster.InstalledVersion) async throws {
    program = version.program
    try await start()
  }
}
