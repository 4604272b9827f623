import Basics
import NodeKit
import Platform
import Projections
import Testing

@testable import Lifecycle
@testable import Membership

@Suite("Which machines reboot or get another muster") struct MachineRulesTests {
  /// The servers n1 to n3, and the workers n4 and n5.
  private let log = FakeAgents(servers: 3, workers: 2).log

  private func report(_ version: String, for names: String...) throws {
    for name in names {
      let member = try log.cluster.resolve(name)
      log.require(
        .refreshEndpoints(
          .init(
            node: member.id, endpoints: member.record.endpoints,
            apiserverReady: member.apiserverReady, version: version)))
    }
  }

  private func begin(_ task: RolloutPlan.Purpose, on names: [String]) throws {
    var plan = RolloutPlan(task)
    plan.machines = try names.map { RolloutPlan.Machine(try log.cluster.resolve($0)) }
    log.require(.setUp(.rolloutBegun(plan)))
  }

  /// Moves the open rollout to its end, and returns who had a turn.
  private func turns() -> [String] {
    var names: [String] = []
    while let rollout = log.cluster.setup.openRollout {
      let next = rollout.advanced(in: log.cluster)
      log.require(.setUp(.rolloutAdvanced(next)))
      if let step = next.step { names.append(log.cluster.name(of: step.node)) }
    }
    return names
  }

  private func refusal(_ body: () throws -> some Any) -> String {
    do { return "accepted: \(try body())" } catch { return APIError(describing: error).error }
  }

  @Test(
    "Each named machine has one turn, no other has one, and the command's own comes last",
    arguments: [
      (nil, "n1 n3 n4 n5 n2"), (["n4"], "n4"), (["n2", "n5", "N1", "n5"], "n5 n1 n2"),
    ] as [([String]?, String)])
  func reboot(names: [String]?, expected: String) throws {
    let own = try log.cluster.resolve("n2").id
    let members = try MachineRules.rebooting(names, in: log.cluster, typedOn: own)
    try begin(.reboot, on: members.map(\.name))
    #expect(turns().joined(separator: " ") == expected)
  }

  @Test("No force and no resume lets a server reboot while another voter is away")
  func voterAway() throws {
    var plan = RolloutPlan(.reboot)
    plan.isForced = true
    plan.machines = [RolloutPlan.Machine(try log.cluster.resolve("n1"))]
    log.require(.setUp(.rolloutBegun(plan)))
    let first = try #require(log.cluster.setup.rollout).advanced(in: log.cluster)
    log.require(.setUp(.rolloutAdvanced(first)))
    log.require(.setUp(.rolloutAdvanced(try #require(log.cluster.setup.rollout).paused("wait"))))
    func obstacle() throws -> String? {
      let health = ObservedHealth(
        observer: try log.cluster.resolve("n1").id, observation: log.observation, observations: [:])
      return RolloutView(try #require(log.cluster.setup.rollout), in: log.cluster, health: health)
        .obstacleToResuming
    }
    #expect(try obstacle() == nil)
    log.absent.replace(by: [try log.cluster.resolve("n3").id])
    #expect(try obstacle() == "the voter n3 is not healthy")
  }

  @Test(
    "A rollout does not begin if all its machines are away", arguments: [["n4"], ["n4", "n5"]])
  func allAway(names: [String]) throws {
    let members = try names.map { try log.cluster.resolve($0) }
    var plan = RolloutPlan(.reboot)
    plan.isForced = true
    plan.machines = members.map(RolloutPlan.Machine.init)
    let answers = members.map { RolloutRules.Answer($0, .failure(APIError("off", .unreachable))) }
    let verdict = refusal { try RolloutRules.judge(answers, about: plan, in: log.cluster) }
    #expect(verdict.hasPrefix("nothing was changed"))
  }

  @Test("A machine that does not say whether it needs a reboot is left out only by force")
  func silence() throws {
    let answers: [Result<Bool, APIError>] = [
      .success(false), .failure(APIError("no answer", .unreachable)), .success(true),
    ]
    let all = Array(zip(log.cluster.nodes, answers))
    let unforced = refusal { try MachineRules.requiringReboot(all, isForced: false) }
    #expect(unforced.hasSuffix("add --force"))
    #expect(try MachineRules.requiringReboot(all, isForced: true).members.map(\.name) == ["n3"])
  }

  @Test("An upgrade takes the nodes that lack the release, and goes neither down nor past one")
  func install() throws {
    func machines(_ version: String) -> String {
      refusal { try MachineRules.installing(version, in: log.cluster).map(\.name) }
    }
    try report("0.8.0", for: "n1", "n2", "n3", "n4", "n5")
    #expect(machines("0.10.0").contains("would skip a release"))
    try report("0.9.0", for: "n2", "n4")
    #expect(machines("0.9.0") == #"accepted: ["n1", "n3", "n5"]"#)
    #expect(machines("0.8.1").hasSuffix("there is no downgrade to 0.8.1"))
    try report("0.7.0", for: "n5")
    #expect(machines("0.9.0").contains("n5 runs muster 0.7.0, which cannot upgrade itself"))
  }

  @Test(
    "The next release is the newest one that skips none",
    arguments: [
      ("0.8.0", "0.9.10"), ("0.9.10", "0.10.0"), ("0.10.0", "1.0.1"), ("1.1.0", nil),
    ] as [(String, String?)])
  func next(current: String, expected: String?) {
    let versions = ["0.8.1", "0.9.10", "0.9.2", "0.10.0", "1.0.1", "1.1.0", "0.9.11-rc1"]
    #expect(MusterRelease.next(after: current, among: versions) == expected)
  }

  @Test("A cluster whose next release has left the repository is not told that it is up to date")
  func gap() throws {
    try report("0.8.0", for: "n1", "n2", "n3", "n4", "n5")
    let version = try #require(MusterRelease.next(after: "0.8.0", among: ["1.0.0", "0.10.0"]))
    let verdict = refusal { try MachineRules.installing(version, in: log.cluster) }
    #expect(verdict.contains("0.10.0 would skip a release"))
  }

  @Test("No event of a new schema is written while an upgrade of muster is open")
  func schema() throws {
    try begin(.install, on: ["n1"])
    let user = KubernetesUser(
      id: 1, name: "ann", role: .view, expires: log.cluster.lastTime + .seconds(86_400 * 36_500))
    let request = Request(id: .generate(), command: .setUp(.userAdded(user)), actor: "test")
    func decide() throws -> Decision {
      // As if the log had never had that event's schema.
      var cluster = log.cluster
      cluster.eventFormat = 2
      return try cluster.decide(
        request, fingerprint: 0, at: cluster.lastTime, observation: log.observation)
    }
    #expect(refusal(decide).contains("once the upgrade to muster"))
    #expect(turns() == ["n1"])
    #expect(refusal(decide).hasPrefix("accepted"))
  }

  @Test("An upgrade is not complete while a node lacks the release, or the cluster its defaults")
  func sequel() throws {
    func sequel() -> String { refusal { try MachineRules.sequel(of: "0.9.0", in: log.cluster) } }
    try report("0.9.0", for: "n1", "n2", "n3", "n4")
    #expect(sequel().hasPrefix("muster 0.9.0 is not on n5 yet"))
    try report("0.9.0", for: "n5")
    #expect(sequel() == #"accepted: due("the new defaults")"#)
    log.require(.setUp(.rolloutBegun(RolloutPlan(changing: log.cluster.setup.missingDefaults))))
    #expect(sequel() == "accepted: underWay")
    let rollout = try #require(log.cluster.setup.rollout)
    log.require(.setUp(.rolloutAdvanced(rollout.aborted("it ended"))))
    #expect(sequel().contains("lacks the new defaults: it ended"))
  }
}
