import Basics
import Membership
import NodeKit
import Platform
import Projections
import Testing

@testable import Lifecycle

@Suite("The laws of a node's life") struct ActLawTests {
  private static let image = "shop:1"
  /// A peer that fails its probe may have just died, so it is left out of the checks.
  private static let probesOfPeers = ["n1 probes 10.0.0.2", "n1 probes 10.0.0.3"]
  private static let deadServers = [
    "recovery to 10.0.0.1", "recovery to 10.0.0.2", "invitation to 10.0.0.1",
  ]
  /// One other server is enough to take over, and an API server that does not withdraw is stopped.
  private static let partsOfDepartures = ["/v1/handover", "takes over", "/v1/kubernetes/withdraw"]

  private static func join(_ agents: FakeAgents, asWorker: Bool) -> ActLaws.Command {
    let join = LocalJoin(
      connection: agents.connectionString(at: agents[1]), worker: asWorker, dryRun: false,
      replaces: nil, timeoutSeconds: 20)
    return { try await JoinOperation(agents.newcomer).join(join) }
  }

  private static func leave(_ node: FakeAgent, isLocal: Bool = false) -> ActLaws.Command {
    let leave = LocalLeave(local: isLocal, timeoutSeconds: 10)
    return { try await LeaveOperation(node) { _ in }.leave(leave, actor: "root") }
  }

  private static func remove(_ name: String, on node: FakeAgent) -> ActLaws.Command {
    {
      let removal = RemovalRequest(
        command: CommandID.generate().description, target: name, force: true, reason: "sold")
      _ = try await RemoveOperation(node).remove(removal, actor: "root", timeout: .seconds(10))
    }
  }

  private static func make(_ name: String, _ role: RequestedRole, on node: FakeAgent)
    -> ActLaws.Command
  {
    {
      let change = LocalRoleChange(
        command: CommandID.generate().description, target: name, role: role.rawValue, reason: "",
        timeoutSeconds: 5)
      try await RoleOperation(node).changeRole(change, actor: "root")
    }
  }

  private static func recover(on node: FakeAgent) async throws -> ActLaws.Command {
    let seen = try await RecoverOperation(node).plan().rows
    let recovery = LocalRecovery(nodes: seen, acceptsLoss: false, reason: "")
    return { try await RecoverOperation(node).recover(recovery, actor: "root") }
  }

  private static func giveOnlyImage(to node: FakeAgent) {
    node.state.withLock { $0.images = [image] }
  }

  private static func keepsImage(_ agents: FakeAgents) -> Bool {
    [1, 2].contains { agents[$0].state.value.images.contains(image) }
  }

  /// The client repeats a request without an outcome under the same id.
  static let invitations = [
    ActLaws(description: "a machine is invited") { agents in
      let request = InvitationRequest(
        command: CommandID.generate().description, uses: 1, ttlSeconds: 3600, role: nil, token: nil)
      return {
        let invitation = try await InvitationOperation(agents[2]).invite(
          request, actor: "root", timeout: .seconds(10))
        for secret in [invitation.token, invitation.workerToken] {
          #expect(agents.log.cluster.token(secret: Digest(secret: secret ?? "")) != nil)
        }
      }
    }
  ]

  static let joins = [
    ActLaws(description: "a server joins", dispensable: probesOfPeers) {
      join($0, asWorker: false)
    },
    // One server is enough for a worker, and its operator gets a warning about the others.
    ActLaws(description: "a worker joins", dispensable: ["probes"]) { join($0, asWorker: true) },
  ]

  static let departures = [
    ActLaws(description: "a server leaves", dispensable: partsOfDepartures, isSafe: keepsImage) {
      giveOnlyImage(to: $0[3])
      return leave($0[3])
    },
    ActLaws(description: "the last but one server leaves", servers: 2) {
      giveOnlyImage(to: $0[2])
      return leave($0[2])
    },
    ActLaws(description: "a worker leaves", workers: 1, dispensable: ["its programs"]) {
      leave($0[4])
    },
    ActLaws(description: "a server leaves without the others") { leave($0[3], isLocal: true) },
    ActLaws(description: "a running server is removed", dispensable: partsOfDepartures) {
      remove("n3", on: $0[1])
    },
    ActLaws(description: "a dead server is removed") {
      $0.switchOff(3)
      return remove("n3", on: $0[1])
    },
  ]

  static let roles = [
    ActLaws(
      description: "a worker is promoted", workers: 1, dispensable: probesOfPeers,
      isSafe: { $0[4].file.role == .worker || $0[4].state.value.hasAllPrograms },
      prepare: { make("n4", .controlPlane, on: $0[1]) }),
    ActLaws(description: "a server is demoted", dispensable: partsOfDepartures, isSafe: keepsImage)
    {
      giveOnlyImage(to: $0[3])
      return make("n3", .worker, on: $0[1])
    },
    ActLaws(description: "a server demotes itself", dispensable: partsOfDepartures) {
      make("n3", .worker, on: $0[3])
    },
    ActLaws(
      description: "a server becomes an arbiter", dispensable: partsOfDepartures, isSafe: keepsImage
    ) {
      giveOnlyImage(to: $0[3])
      return make("n3", .arbiter, on: $0[1])
    },
  ]

  static let recoveries = [
    ActLaws(description: "a cluster is recovered", servers: 4, dispensable: deadServers) {
      $0.switchOff(1, 2)
      return try await recover(on: $0[3])
    },
    // Its old key is gone before it joins, so only a new invitation lets it go on from there.
    ActLaws(
      description: "a lost server rejoins", dispensable: deadServers,
      isHalfway: { $0[2].log.cluster.activeCount == 1 || $0[2].has(.leave) },
      advisedCommand: "join",
      advised: { agents in
        try await agents.settle()
        guard agents[2].log.cluster.activeCount == 1 else { return }
        let join = LocalJoin(
          connection: agents.connectionString(at: agents[3]), worker: false, dryRun: false,
          replaces: nil, timeoutSeconds: 20)
        try await JoinOperation(agents[2]).join(join)
      },
      prepare: { agents in
        agents.switchOff(1, 2)
        try await recover(on: agents[3])()
        let mark = try #require(agents[3].log.cluster.recovery)
        agents[2].state.withLock {
          $0.isOn = true
          $0.file.departed = NodeFile.DepartureRecord(lostIn: mark)
        }
        let rejoin = LocalRejoin(force: false, timeoutSeconds: 20)
        return { try await RejoinOperation(agents[2]) { _ in }.rejoin(rejoin) }
      }),
  ]

  static let rollouts = [
    ActLaws(description: "a setting is rolled out", workers: 1) { agents in
      let plan = RolloutPlan(changing: [Setting(FakeAgent.flag, "200")])
      let request = RolloutRequest(.begin(plan, isDryRun: false))
      return { try await RolloutOperation(agents[1]).run(request, actor: "root") }
    }
  ]

  @Test(
    "Each act ends done or undone, can be repeated, and says what to type",
    arguments: invitations + joins + departures + roles + recoveries + rollouts)
  func keepsLaws(act: ActLaws) async throws {
    let (violations, disturbances) = try await act.check()
    for violation in violations.prefix(8) { Issue.record("\(violation)") }
    #expect(disturbances >= 5)
  }

  @Test("The law of advice accepts only what an operator can type")
  func advice() {
    func fault(_ text: String, needing needed: String? = nil) -> String? {
      Advice(in: text).fault(needing: needed)
    }
    for text in ["n2 is silent; try again", "see: muster status", "run `muster join --cancel`"] {
      #expect(fault(text) == nil)
    }
    for text in [
      "it failed again", "muster is not running", "run muster mend", "see: muster status --force",
    ] {
      #expect(fault(text) != nil)
    }
    #expect(fault("repeat the command", needing: "join") != nil)
  }

  @Test("A leave can be cancelled while it waits for its handover")
  func cancelledHandover() async throws {
    let agents = FakeAgents(servers: 3)
    agents.switchOff(1, 2)
    let node = agents[3]
    let leave = LocalLeave(local: false, timeoutSeconds: 1e9)
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      tasks.addTask {
        let error = await #expect(throws: APIError.self) {
          try await LeaveOperation(node) { _ in }.leave(leave, actor: "")
        }
        #expect(error?.code == .cancelled)
      }
      defer { tasks.cancelAll() }
      while node.changes.current == nil { await Task.yield() }
      try await PendingIntents(node).cancel(.leave) { _ in }
      try await tasks.waitForAll()
    }
    #expect(!node.has(.leave))
  }

  @Test("A server hands over its images although its leave began without a leader")
  func handoverAfterElection() async throws {
    let agents = FakeAgents(servers: 3)
    Self.giveOnlyImage(to: agents[3])
    agents.log.absent.replace(by: [agents[1].id, agents[2].id])
    let leave = LocalLeave(local: false, timeoutSeconds: 10)
    let leaving = LeaveOperation(agents[3]) { line in
      // The leader comes back just as the request is sent.
      if line.progress?.hasPrefix("ask to leave") == true { agents.log.absent.replace(by: []) }
    }
    let error = await #expect(throws: APIError.self) { try await leaving.leave(leave, actor: "") }
    #expect(error?.code == .noLeader)
    #expect(agents.log.cluster.activeCount == 3)

    agents.log.absent.replace(by: [])
    try await leaving.leave(leave, actor: "")
    #expect(Self.keepsImage(agents))
  }
}
