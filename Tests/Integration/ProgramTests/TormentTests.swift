// A chaos test: random faults hit real agents while clients send requests. Afterwards each
// acknowledged event is in the log once, all replicas have the same history, workers have the right
// list, and the cluster is as available as its nodes allow.

import Foundation
import Raft
import Testing

extension ProgramInTrouble {
  @Suite("Torment")
  struct TormentTests {
    /// The duration of the test. By default it runs one short round.
    private static let minutes =
      ProcessInfo.processInfo.environment["TORMENT_MINUTES"].flatMap { Double($0) } ?? 0.2
    private static let seed =
      ProcessInfo.processInfo.environment["TORMENT_SEED"].flatMap { UInt64($0) } ?? 1

    @Test(
      "After random faults, each acknowledged event is in the log once, and all replicas agree")
    func torment() async throws {
      try await withSandbox { sandbox in
        let network = TestNetwork()
        defer { network?.remove() }
        let chaos = ChaosCluster(sandbox, network, seed: Self.seed)
        try await chaos.start()
        let end = ContinuousClock.now + .seconds(Self.minutes * 60)
        repeat {
          for _ in 0..<6 { try await chaos.injectFault() }
          try await chaos.recover()
          try await chaos.checkCluster()
        } while ContinuousClock.now < end
        print(chaos.summary)
      }
    }
  }
}

/// A cluster with random faults. The seed determines the choices, but not their timing.
private final class ChaosCluster {
  /// The role that a node should have.
  private enum DesiredRole { case server, worker, outside }

  private let sandbox: Sandbox
  private let network: TestNetwork?
  private var random: SplitMix64
  private var machines: [(node: Node, number: Int, role: DesiredRole)] = []
  private var stopped: Set<String> = []
  private var disconnected: Set<Int> = []
  /// The tokens of acknowledged invitations.
  private var tokens: [String] = []
  private var actionCounts: [String: Int] = [:]
  private var rounds = 0

  init(_ sandbox: Sandbox, _ network: TestNetwork?, seed: UInt64) {
    self.sandbox = sandbox
    self.network = network
    random = SplitMix64(seed: seed)
  }

  var summary: String {
    "torment: \(rounds) rounds, \(tokens.count) acknowledged, "
      + actionCounts.sorted { $0.key < $1.key }.map { "\($0.value) \($0.key)" }.joined(
        separator: ", ")
  }

  private func randomElement<Element>(of elements: [Element]) -> Element? {
    elements.isEmpty ? nil : elements[Int(random.next() % UInt64(elements.count))]
  }

  private func nodes(_ role: DesiredRole) -> [Node] {
    machines.filter { $0.role == role }.map(\.node)
  }

  /// Returns the nodes with this role that are running and connected.
  private func connectedNodes(_ role: DesiredRole) -> [Node] {
    machines.filter {
      $0.role == role && !stopped.contains($0.node.name) && !disconnected.contains($0.number)
    }
    .map(\.node)
  }

  private func setRole(_ node: Node, _ role: DesiredRole) {
    for position in machines.indices where machines[position].node === node {
      machines[position].role = role
    }
  }

  // MARK: The cluster

  func start() async throws {
    for number in 1...7 {
      let node = sandbox.addNode("n\(number)", try network?.add(number))
      try await node.start()
      machines.append((node, number, number == 1 ? .server : .outside))
    }
    let first = machines[0].node
    for position in 1...5 {
      try await first.admit(machines[position].node, worker: position > 3)
      machines[position].role = position > 3 ? .worker : .server
    }
    try await recover()
  }

  /// Restarts and reconnects all nodes, and waits until the cluster is stable.
  func recover() async throws {
    for number in disconnected { network?.reconnect(number) }
    disconnected = []
    for machine in machines {
      guard let agent = machine.node.agent else { continue }
      _ = kill(agent.id, SIGCONT)
      if stopped.contains(machine.node.name) || !agent.process.isRunning {
        try machine.node.launch()
      }
    }
    stopped = []
    let servers = nodes(.server)
    let voters = servers.count >= 3 ? 3 : 1
    let members = Set((servers + nodes(.worker)).map(\.name))
    try await eventually("the cluster is whole again", within: .seconds(120)) {
      for node in servers {
        guard let status = try await currentStatus(of: node), status.pending == nil,
          status.masters.count == voters, status.highAvailability == (voters == 3),
          // No running node is suspected, and the recorded health equals the observed health.
          status.troubles.allSatisfy({ $0.recorded == nil }),
          status.recorded.healthy == status.observed?.healthy,
          members.allSatisfy({ name in
            status.nodes.contains { $0.name == name && $0.status == "Ready" }
          }),
          status.nodes.allSatisfy({ members.contains($0.name) || $0.state == "left" })
        else { return false }
      }
      return true
    }
  }

  /// Returns the node's status, or nil if it does not answer, for example during a start.
  private func currentStatus(of node: Node) async throws -> StatusAnswer? {
    let result = try await node.run("status", "-o", "json")
    return result.code == 0
      ? try JSONDecoder().decode(StatusAnswer.self, from: Data(result.out.utf8)) : nil
  }

  /// Returns a new connection string, or nil if there is no leader to issue one.
  private func invitation(of node: Node) async throws -> String? {
    let result = try await node.run("add-node", "--format", "short")
    return result.out.split(whereSeparator: \.isWhitespace).dropFirst(2).first.map(String.init)
  }

  // MARK: Faults

  func injectFault() async throws {
    // Three voters tolerate the loss of one. Without a quorum, requests would only wait.
    let canLoseNode = stopped.isEmpty && disconnected.isEmpty
    let kinds: [(String, () async throws -> Void)] = [
      ("kills", killOne), ("terminations", terminate), ("pauses", pause), ("cuts", disconnectOne),
      ("joins", joinOne), ("leaves", leaveOne), ("removals", removeOne), ("rebuilds", rebuild),
      ("role changes", changeRole), ("maintenances", enterMaintenance), ("returns", restoreNodes),
    ]
    guard let (name, action) = randomElement(of: canLoseNode ? kinds : Array(kinds[4...])) else {
      return
    }
    actionCounts[name, default: 0] += 1
    let work = try startInvitations(Int(random.next() % 4) + 1)
    try await action()
    try await finishInvitations(work)
  }

  /// Starts commands that issue invitations on random nodes.
  private func startInvitations(_ count: Int) throws -> [(
    token: String, process: Program.MusterProcess
  )] {
    var work: [(token: String, process: Program.MusterProcess)] = []
    for _ in 0..<count {
      guard let node = randomElement(of: connectedNodes(.server)) else { break }
      let token = random.hex32
      let process = try node.startCommand(
        "add-node", "--token", token, "--format", "token", "--timeout", "10s")
      work.append((token, process))
    }
    return work
  }

  private func finishInvitations(_ work: [(token: String, process: Program.MusterProcess)])
    async throws
  {
    for (token, process) in work where try await process.result().code == 0 {
      tokens.append(token)
    }
  }

  private func killOne() async throws {
    guard let node = randomElement(of: connectedNodes(.server) + connectedNodes(.worker)) else {
      return
    }
    node.kill()
    stopped.insert(node.name)
  }

  private func terminate() async throws {
    guard let node = randomElement(of: connectedNodes(.server) + connectedNodes(.worker)) else {
      return
    }
    #expect(try await node.stop() == 0, "\(node.name) did not end well: \(node.log.suffix(500))")
    stopped.insert(node.name)
  }

  private func pause() async throws {
    guard let node = randomElement(of: connectedNodes(.server)), let agent = node.agent else {
      return
    }
    _ = kill(agent.id, SIGSTOP)
    stopped.insert(node.name)
    try await finishInvitations(try startInvitations(2))
    _ = kill(agent.id, SIGCONT)
    stopped.remove(node.name)
  }

  private func disconnectOne() async throws {
    guard let network, let machine = randomElement(of: machines.filter({ $0.role == .server }))
    else { return }
    network.disconnect(machine.number)
    disconnected.insert(machine.number)
  }

  private func restoreNodes() async throws {
    for number in disconnected { network?.reconnect(number) }
    disconnected = []
    for node in sandbox.nodes where stopped.contains(node.name) { try await node.start() }
    stopped = []
  }

  private func joinOne() async throws {
    guard let node = randomElement(of: connectedNodes(.outside)),
      let host = randomElement(of: connectedNodes(.server)),
      let string = try await invitation(of: host)
    else { return }
    let isWorker = nodes(.server).count > 4 || random.next() % 2 == 0
    let join = try await node.run(
      ["join", string, "--timeout", "30s"] + (isWorker ? ["--worker"] : []))
    if join.code == 0 { return setRole(node, isWorker ? .worker : .server) }
    // The node may have joined, or may still be joining. The same command again reports the result.
    try await restoreNodes()
    let again = try await node.run(
      ["join", string, "--timeout", "60s"] + (isWorker ? ["--worker"] : []))
    #expect(again.code == 0, "\(node.name) could not join: \(join)\(again)")
    setRole(node, isWorker ? .worker : .server)
  }

  private func leaveOne() async throws {
    let servers = connectedNodes(.server)
    guard let node = randomElement(of: nodes(.server).count > 3 ? servers : connectedNodes(.worker))
    else { return }
    let leave = try await node.run(["leave", "--yes", "--timeout", "30s"])
    if leave.code == 0 { return setRole(node, .outside) }
    if leave.code == 3 { return }
    try await restoreNodes()
    let again = try await node.run(["leave", "--yes", "--timeout", "60s"])
    // The node may have left in the meantime, and then is a cluster of its own.
    #expect(again.code == 0, "\(node.name) could not leave: \(leave)\(again)")
    setRole(node, .outside)
  }

  private func removeOne() async throws {
    guard nodes(.server).count > 3, let node = randomElement(of: connectedNodes(.server)),
      let other = randomElement(of: connectedNodes(.server).filter { $0 !== node })
    else { return }
    node.kill()
    let remove = try await other.run([
      "remove-node", node.name, "--force", "--reason", "torment", "--yes", "--timeout", "30s",
    ])
    if remove.code != 0 {
      try await node.start()
      if remove.code == 3 { return }
      try await restoreNodes()
      let again = try await other.run([
        "remove-node", node.name, "--force", "--reason", "torment", "--yes", "--timeout", "60s",
      ])
      #expect([0, 6].contains(again.code), "\(node.name) stays: \(remove)\(again)")
    } else {
      try node.launch()
    }
    try await eventually("\(node.name) knows that it was removed") {
      try await node.run("leave").code == 0
    }
    setRole(node, .outside)
  }

  /// A worker leaves, loses its data, and joins again under its name.
  private func rebuild() async throws {
    guard let node = randomElement(of: connectedNodes(.worker)),
      let host = randomElement(of: connectedNodes(.server))
    else { return }
    guard try await currentStatus(of: host) != nil,
      try await node.run(["leave", "--yes", "--timeout", "30s"]).code == 0
    else { return }
    setRole(node, .outside)
    node.kill()
    try FileManager.default.removeItem(atPath: node.data)
    try await node.start()
    guard let string = try await invitation(of: host) else { return }
    let arguments = ["join", string, "--worker", "--replace", node.name, "--timeout", "30s"]
    var join = try await node.run(arguments)
    if join.code != 0 {
      try await restoreNodes()
      join = try await node.run(arguments)
    }
    #expect(join.code == 0, "\(node.name) could not join again: \(join)")
    setRole(node, .worker)
  }

  /// Demotes a control-plane node if there are more than three, and promotes a worker otherwise.
  private func changeRole() async throws {
    let isDemotion = nodes(.server).count > 3
    guard let node = randomElement(of: connectedNodes(isDemotion ? .server : .worker)),
      let host = randomElement(of: connectedNodes(.server).filter { $0 !== node })
    else { return }
    let words = ["role", node.name, isDemotion ? "worker" : "control-plane", "--timeout"]
    var change = try await host.run(words + ["30s"])
    if change.code == 3 { return }
    if change.code != 0 {
      try await restoreNodes()
      change = try await host.run(words + ["60s"])
    }
    #expect(change.code == 0, "\(node.name) keeps its role: \(change)")
    setRole(node, isDemotion ? .worker : .server)
  }

  private func enterMaintenance() async throws {
    guard let node = randomElement(of: nodes(.server)),
      let host = randomElement(of: connectedNodes(.server))
    else { return }
    _ = try await host.run(["maintenance", "enter", node.name, "--for", "3s"])
  }

  // MARK: Checks

  func checkCluster() async throws {
    rounds += 1
    let servers = nodes(.server)
    let first = try #require(servers.first)
    let verified = try await first.run("verify", "--cluster")
    #expect(verified.code == 0, "\(verified)")
    for node in servers {
      let replayed = try await node.run("replay")
      #expect(replayed.code == 0, "\(node.name): \(replayed)")
    }
    let events = try await first.succeed("events", "-o", "json", "--type", "token.issued")
    for token in tokens {
      let digest = try await sha256(token)
      let count = events.components(separatedBy: digest).count - 1
      #expect(count == 1, "the acknowledged invitation \(digest) is in the log \(count) times")
    }
    let lines = try await first.succeed("provider").split(separator: "\n")
    let expected = lines.drop { $0.hasPrefix("#") }.map { $0 + "\n" }.joined()
    for worker in nodes(.worker) {
      let file = URL(fileURLWithPath: worker.data + "/args/traefik/provider.yaml")
      do {
        try await eventually("\(worker.name) has the right list") {
          try String(contentsOf: file, encoding: .utf8) == expected
        }
      } catch {
        let found = (try? String(contentsOf: file, encoding: .utf8)) ?? "nothing"
        Issue.record(
          "\(error): found\n\(found)\ninstead of\n\(expected)\(try await worker.run("status"))")
        throw error
      }
    }
  }

  private var digests: [String: String] = [:]

  private func sha256(_ text: String) async throws -> String {
    if let known = digests[text] { return known }
    let file = sandbox.directory.appendingPathComponent("token")
    try Data(text.utf8).write(to: file)
    let out = try await Tool("sha256sum", [file.path], sandbox.directory).result().out
    let digest = String(out.prefix(64))
    digests[text] = digest
    return digest
  }
}

extension SplitMix64 {
  fileprivate var hex32: String {
    mutating get {
      (0..<2).map { _ in
        let text = String(next(), radix: 16)
        return String(repeating: "0", count: 16 - text.count) + text
      }.joined()
    }
  }
}
