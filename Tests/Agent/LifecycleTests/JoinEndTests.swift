import Basics
import Membership
import NodeKit
import Platform
import Testing

@testable import Lifecycle

@Suite("The end of a join") struct JoinEndTests {
  @Test(
    "Only the join of the second server says that two are no safer than one",
    arguments: 1...3, [false, true])
  func twoServers(servers: Int, isWorker: Bool) async throws {
    let agents = FakeAgents(servers: servers)
    let lines = Shared<[String]>([])
    let join = LocalJoin(
      connection: agents.connectionString(at: agents[1]), worker: isWorker, dryRun: false,
      replaces: nil, timeoutSeconds: 20)
    try await JoinOperation(agents.newcomer) { line in
      lines.withLock { $0.append(line.progress ?? "") }
    }.join(join)
    let isSaid = lines.value.last?.contains("no safer than one: losing n1 stops the cluster")
    #expect(isSaid == (servers == 1 && !isWorker))
  }

  @Test("The third server waits until the votes have moved, and its voters count")
  func votes() throws {
    let agents = FakeAgents(servers: 2)
    let id = agents.newcomer.id
    func isWaiting(in cluster: Cluster, as fitness: Fitness, hasLeader: Bool = true) -> Bool {
      var observation = Observation(fit: Set(cluster.controlPlane.map(\.id)))
      observation[id] = fitness
      observation.hasLeader = hasLeader
      return JoinRules.awaitsVotes(of: id, in: cluster, observation)
    }
    let join = Command.join(
      .init(
        node: agents.newcomer.record(as: .controlPlane), secret: Digest(secret: agents.invite())))
    guard
      case .append(let joined, _) = try agents.log.decide(
        Request(id: .generate(), command: join, actor: "test"))
    else { throw Failure("the log has the join already") }
    agents.log.append(joined)
    #expect(isWaiting(in: agents.log.cluster, as: .behind))
    #expect(!isWaiting(in: agents.log.cluster, as: .behind, hasLeader: false))

    let settled = FakeAgents(servers: 3).log.cluster
    #expect(isWaiting(in: settled, as: .noDatastore))
    #expect(!isWaiting(in: settled, as: .fit))
  }
}
