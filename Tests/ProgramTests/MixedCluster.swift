// A cluster whose nodes change between the last release and this version.

import Foundation
import Testing

/// Three control-plane nodes and a worker, with clients that append all along.
final class MixedCluster {
  enum InstalledVersion {
    case old, new

    var program: URL { self == .new ? Program.executable : URL(filePath: releasedPath ?? "") }
  }

  /// The program of the last release.
  static let releasedPath = ProcessInfo.processInfo.environment["RELEASED_MUSTER"]

  let sandbox: Sandbox
  let voters: [Node]
  let worker: Node
  private var clients: [Appender]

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
    (self.sandbox, self.voters, worker) = (sandbox, voters, sandbox.addNode("w1"))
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
    // The old program has no such flag, so the manual asks a node that runs the new one.
    let asked = try #require(([node] + voters).first { $0.program == Program.executable })
    try await asked.succeed("status", "--wait-available", "--timeout", "60s")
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

  /// Appends events at full speed, and calls `then` while more of them arrive.
  func appendQuickly(_ count: Int, then: () -> Void = {}) async throws {
    let quick = (0..<6).map { Appender(voters, from: $0 % voters.count) }
    clients += quick
    try await waitForEvents(count)
    then()
    for client in quick { client.stop() }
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
      // Before the datastore begins, every frame must be one that the old program understands.
      let droppedFrames = node.log.split(separator: "\n").filter { $0.contains("malformed") }
      if !node.log.contains("a newer one wrote it") { #expect(droppedFrames == []) }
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
