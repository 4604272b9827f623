import Foundation
import Membership
import Projections
import Testing

@testable import NodeKit
@testable import muster

@Suite("The datastore's condition")
struct DatastoreSurveyTests {
  typealias Kind = DatastoreCondition.Kind
  private static let n1 = NodeID(1)
  private static let n2 = NodeID(2)
  private static let n3 = NodeID(3)

  /// Returns what `observer` finds in three healthy voters, of which n1 leads both groups.
  private func survey(by observer: NodeID = Self.n2, isFounded: Bool = true) -> DatastoreSurvey {
    let ids = [Self.n1, Self.n2, Self.n3]
    let cluster = Cluster(
      id: ClusterID(1), incarnation: 1, formed: DoctorTests.now,
      nodes: (1...3).map { DoctorTests.member($0) }, leader: Self.n1, term: 1,
      datastore: isFounded ? DatastoreFounding(index: 9, voters: ids) : nil)
    var survey = DatastoreSurvey(
      cluster: cluster,
      health: ObservedHealth(observer: observer, observation: Observation(fit: Set(ids))),
      answers: [:])
    var answer = DatastoreAnswer(state: isFounded ? .running : .absent, socket: "")
    if isFounded {
      answer.leader = "n1"
      answer.leadershipMilliseconds = 60_000
      answer.revision = 7
      answer.usedBytes = 10
      answer.limitBytes = 100
    }
    for id in ids {
      survey.answers[id] = answer
      survey.health.observations[id] = .init(ready: true, contactAge: .milliseconds(5))
    }
    survey.answers[Self.n1]?.members = (1...3).map {
      .init(name: "n\($0)", role: "voter", lag: 0, inContact: true)
    }
    return survey
  }

  /// What each report says about a survey.
  private struct Reports {
    var status: StatusReport
    var health: Health.Assertion?
    var doctor: DoctorCheck.Verdict?
    var obstacle: String?

    init(_ survey: DatastoreSurvey) throws {
      var gathered = StatusFacts(
        survey.cluster, now: DoctorTests.now, observedHealth: survey.health, basis: .confirmed)
      gathered.datastore = survey.condition
      status = StatusReport(gathered)
      let json = try JSONEncoder().encode(StatusAnswer(status))
      var facts = DoctorTests.healthyFacts()
      facts.agentStatus = try JSONDecoder().decode(StatusAnswer.self, from: json)
      obstacle = facts.agentStatus?.restartObstacle
      doctor = Diagnosis(facts).findings.first { $0.level == .warn || $0.level == .fail }
      var judged = HealthFacts(
        cluster: survey.cluster, observedHealth: survey.health, isConfirmed: true, replicas: [],
        comparedAt: 0, divergent: [])
      judged.datastore = survey.condition
      health = Health(judged).assertions.first { !$0.holds }
    }
  }

  @Test("`datastore status` says so if the leader has not reported the lag")
  func unknownLag() {
    var answer = DatastoreAnswer(state: .running, socket: "/datastore.sock")
    answer.leader = "n1"
    for lag: UInt64? in [nil, 0] {
      answer.members = [.init(name: "n1", role: "voter", lag: lag, inContact: nil)]
      #expect(answer.text(DatastoreCondition()).contains("the lag is not known") == (lag == nil))
    }
  }

  private func change(_ survey: inout DatastoreSurvey, to kind: Kind) {
    func all(_ change: (inout DatastoreAnswer) -> Void) {
      survey.answers = survey.answers.mapValues { answer in
        var changed = answer
        change(&changed)
        return changed
      }
    }
    switch kind {
    case .refusesClients: all { $0.state = .loading }
    case .full: all { $0.usedBytes = 101 }
    case .noLeader: all { $0.leader = nil }
    case .diverged: survey.answers[Self.n3]?.differsFrom = ["n1"]
    case .outvoted: survey.answers[Self.n3]?.outvotedObjects = "archive/datastore-diverged-1"
    case .failed: survey.answers[Self.n3] = DatastoreAnswer(state: .failed, socket: "")
    case .diskFull: survey.answers[Self.n3]?.disk = .full
    case .lostObjects: survey.answers[Self.n3]?.disk = .lostObjects
    case .noContact: survey.answers[Self.n1]?.members[2].inContact = false
    case .behind:
      survey.health.observation[Self.n3] = .noDatastore
      survey.answers[Self.n1]?.members[2].lag = 1
    case .pending: survey.answers[Self.n3] = DatastoreAnswer(state: .starting, socket: "")
    case .notBegun:
      survey = self.survey(by: survey.health.observer, isFounded: false)
      all { $0.failure = "n3 is too old" }
    case .nearlyFull: all { $0.usedBytes = 81 }
    case .tooSlow: survey.answers[Self.n3]?.isDiskTooSlow = true
    case .slowDisk: survey.answers[Self.n3]?.slowSyncMilliseconds = 2500
    }
  }

  @Test("The log gets a node's own fault with its fix, and a hanging write with its age")
  func troubles() throws {
    var survey = survey(by: Self.n1)
    #expect(survey.troubles == [])
    survey.answers[Self.n2]?.hangingWriteMilliseconds = 12_000
    change(&survey, to: .failed)
    survey.answers[Self.n3]?.failure = "Input/output error"
    let troubles = survey.troubles
    #expect(
      troubles.map(\.text) == [
        "the disk of n2 hangs", "the datastore ended on n3: Input/output error",
      ])
    #expect(
      troubles.map(\.subject) == ["n2", "n3"] && troubles.map(\.age) == [.seconds(12), .zero])
    #expect(troubles.map(\.fix) == survey.condition.problems.map(\.fix))
  }

  @Test("Every report on every node says a problem, and a failure first", arguments: Kind.allCases)
  func agreement(kind: Kind) throws {
    for observer in [Self.n1, Self.n2, Self.n3] {
      var survey = survey(by: observer)
      change(&survey, to: kind)
      let problem = try #require(survey.condition.problems.first)
      #expect(problem.isOne(of: kind) && survey.condition.problems.count == 1)
      #expect(problem.node == nil || problem.node == "n3" && problem.text.contains("n3"))
      #expect(survey.condition.available == (problem.level != .outage))
      let reports = try Reports(survey)
      let lines = reports.status.pretty.split(separator: "\n").map(String.init)
      #expect(lines[survey.condition.failures.isEmpty ? 5 : 4] == problem.text)
      #expect(reports.status.next == problem.fix)
      #expect(reports.doctor?.finding == problem.text)
      #expect((reports.doctor?.level == .fail) == (problem.level == .outage))
      let obstacle = problem.level == .warning ? nil : problem.text
      #expect(reports.obstacle == obstacle && reports.health?.detail == obstacle)
      #expect((reports.status.outage != nil) == (problem.level == .outage))
    }
  }

  @Test("A healthy datastore, or none yet, is no problem", arguments: [true, false])
  func healthy(isFounded: Bool) throws {
    var survey = survey(isFounded: isFounded)
    for silent in [nil, Self.n3, Self.n1] {
      if let silent { survey.answers[silent] = nil }
      let reports = try Reports(survey)
      #expect(survey.condition.problems.isEmpty && survey.condition.available)
      #expect(reports.health == nil && reports.doctor == nil && reports.obstacle == nil)
    }
  }

  @Test("An election is no failure, and the advice never names a leader that just died")
  func deadLeader() {
    var survey = survey()
    survey.answers[Self.n1] = nil
    survey.health.observations[Self.n1] = nil
    for id in [Self.n2, Self.n3] {
      survey.answers[id]?.leader = nil
      survey.answers[id]?.leadershipMilliseconds = 300
    }
    #expect(survey.condition.isPending && survey.condition.available)
    for id in [Self.n2, Self.n3] { survey.answers[id]?.leader = "n2" }
    survey.answers[Self.n2]?.members = [.init(name: "n1", role: "voter", lag: 9, inContact: false)]
    #expect(survey.condition.problems.isEmpty)
  }

  @Test("Without a quorum, the advice is that of the membership")
  func noQuorum() throws {
    var survey = survey()
    survey.health.observation.hasLeader = false
    survey.answers = [Self.n2: DatastoreAnswer(state: .starting, socket: "")]
    #expect(!survey.condition.available)
    #expect(try Reports(survey).status.next?.contains("muster recover") == true)
  }

  @Test("A full disk and a dead node together leave no majority")
  func noMajority() {
    var survey = survey()
    survey.answers[Self.n1]?.disk = .full
    survey.answers[Self.n3] = nil
    survey.health.observations[Self.n3]?.ready = false
    survey.health.observation[Self.n3] = .silent
    #expect(!survey.condition.available)
  }

  @Test("Beside a fault, the datastore is available if the status's verdict says so")
  func oneVerdict() throws {
    for fitness in Fitness.allCases where fitness != .unknown {
      for fault in [Kind.diskFull, .tooSlow] {
        var survey = survey()
        change(&survey, to: fault)
        survey.answers[Self.n2]?.disk = fault == .tooSlow ? .full : nil
        survey.health.observation[Self.n1] = fitness
        let verdict = try Reports(survey).status.highAvailability.verdict
        #expect(verdict.takesWrites == fitness.acknowledgesWrites)
        #expect(survey.condition.available == verdict.takesWrites)
      }
    }
  }

  @Test("Backups are never sent to datastore import, which takes exports")
  func adviceOnBackups() {
    var empty = survey()
    var damaged = survey()
    empty.answers[Self.n1]?.state = .empty
    damaged.answers[Self.n1]?.disk = .damaged
    for fix in [empty, damaged].map(\.condition.problems.first?.fix) {
      #expect(fix?.contains("backup: muster datastore") == false)
      #expect(fix?.contains("muster restore") == true)
    }
  }

  @Test("Without its log, the doctor does not say that no other node has the objects")
  func unknownPeers() {
    var facts = DoctorTests.healthyFacts()
    facts.state = nil
    facts.datastoreDamage = "log/datastore is missing"
    for log in [.absent, .unusable("index 4: hash")] as [ReadResult<DoctorFacts.LogFacts>] {
      facts.log = log
      #expect(!Diagnosis(facts).findings.contains { $0.finding.contains("no other node has") })
    }
  }
}
