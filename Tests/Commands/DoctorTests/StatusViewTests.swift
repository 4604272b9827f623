import Basics
import Foundation
import Membership
import Platform
import Projections
import Testing

@testable import NodeKit

@Suite("Status as JSON and YAML")
struct StatusViewTests {
  @Test("says whether the agent runs, and null for an earlier state")
  func running() throws {
    for (basis, known) in [(StatusReport.Basis.replayed, nil), (.confirmed, true)] as [(_, Bool?)] {
      let report = StatusReport(
        Cluster(), now: Timestamp(milliseconds: 0), observedHealth: nil, basis: basis)
      let bytes = try JSONEncoder().encode(StatusAnswer(report))
      let answer = try #require(try JSONSerialization.jsonObject(with: bytes) as? [String: Any])
      let running = try #require(answer["running"])
      #expect(running is NSNull == (known == nil) && running as? Bool == known)
      let yaml = try AnswerRenderer.status(report, format: "yaml")
      #expect(yaml.contains("muster:\n  running: \(known == nil ? "null" : "True")\n"))
    }
  }

  /// The report of a cluster with a lost voter, an alert, a backup and text from outside.
  private var eventfulReport: StatusReport {
    let text = "a\"b\\c\n\u{1b}: #" + String(repeating: " it's long", count: 20)
    let members = [
      DoctorTests.member(1), DoctorTests.member(2), DoctorTests.member(3, domain: text),
    ]
    let health = ObservedHealth(
      observer: NodeID(1), observation: Observation(fit: [NodeID(1), NodeID(2)]))
    var facts = StatusFacts(
      DoctorTests.state(members), now: DoctorTests.now, observedHealth: health, basis: .confirmed)
    facts.datastore = DatastoreCondition(problems: [.init(.slowDisk, on: "n2", text)])
    facts.alerts = [Alert("swap", text: text, fix: "no")]
    facts.backup = BackupReport(ageSeconds: 5, needsAttention: false, summary: "one\n\ntwo\n")
    return StatusReport(facts)
  }

  /// Returns the paths at which the YAML lacks a value of the JSON, or has another one.
  private func differences(_ json: JSONValue, _ yaml: YAMLNode?, at path: String) -> [String] {
    let isEqual: Bool
    switch json {
    case .object(let fields):
      return fields.flatMap { differences($1, yaml?[$0], at: "\(path).\($0)") }
    case .array(let items):
      guard let list = yaml?.list, list.count == items.count else { return [path] }
      return zip(items, list).flatMap { differences($0, $1, at: path + "[]") }
    case .null: isEqual = yaml?.isNull == true
    case .bool(let value): isEqual = yaml?.bool == value
    case .number(let value): isEqual = yaml?.text == "\(value)"
    case .fraction(let value): isEqual = yaml?.text == "\(value)"
    case .string(let value): isEqual = yaml?.text == value
    }
    return isEqual ? [] : [path]
  }

  @Test("has every key and value of its JSON in its YAML")
  func sameKeys() throws {
    let past = StatusReport(
      DoctorTests.state(), now: DoctorTests.now, observedHealth: nil, basis: .replayed)
    for report in [eventfulReport, past] {
      let text = try AnswerRenderer.status(report, format: "json")
      let json = try JSONDecoder().decode(JSONValue.self, from: Data(text.utf8))
      let yaml = try YAMLDocument(Array(AnswerRenderer.status(report, format: "yaml").utf8))
      #expect(json.fields.count > 15)
      #expect(differences(json, yaml.root, at: "") == [])
    }
  }

  @Test("keeps the spelling of the lines that MicroK8s's scripts search in its YAML")
  func spelling() throws {
    let yaml = try AnswerRenderer.status(eventfulReport, format: "yaml")
    let beginning = """
      schemaVersion: 1
      muster:
        running: True
      high-availability:
        enabled: False
        nodes:
          - address: 127.0.15.1:19001
            role: voter

      """
    #expect(yaml.hasPrefix(beginning))
    #expect(yaml.contains("\nhighAvailability: false\n"))
  }

  @Test("is read back whole")
  func decoding() throws {
    let text = try AnswerRenderer.status(eventfulReport, format: "json")
    let answer = try JSONDecoder().decode(StatusAnswer.self, from: Data(text.utf8))
    #expect(try answer.rendered(yaml: false) == text)
  }

  @Test("is made from a report that reaches the command whole")
  func reportTravels() throws {
    var report = eventfulReport
    report.basis = .local(sinceLeader: .microseconds(1_234_567))
    report.workerProblems = [NodeProblem(node: "w1", observed: "a hook fails")]
    #expect(
      try JSONDecoder().decode(StatusReport.self, from: JSONEncoder().encode(report)) == report)
    let text = try AnswerRenderer.status(report, format: "pretty")
    #expect(text.hasSuffix(" just now\nw1: a hook fails\n"))
    for format in ["short", "yaml", "json"] {
      #expect(try !AnswerRenderer.status(report, format: format).contains("w1"))
    }
  }

  @Test("is made from the report of an earlier release, and of one with more keys and add-ons")
  func otherReleases() throws {
    let half = #"{"halves": [{"voters": ["0000000000000001"], "healthy": ["0000000000000001"]}]}"#
    let json = """
      {"highAvailability": {
        "verdict": {"counted": \(half), "acknowledging": \(half), "acknowledgesWrites": true,
          "refusesWrites": false, "takesWrites": true, "unobserved": []},
        "recorded": {"isHighlyAvailable": false, "canLose": 0, "quorumHeld": true, "healthy": []},
        "critical": ["n1"], "uncounted": [], "unobserved": [], "sentence": "can lose: 0",
        "domains": [{"name": "1", "voters": 1, "healthy": 1, "isCritical": true}]},
      "datastore": {"masters": ["[::1]:19001"], "standbys": []},
      "kubernetes": {"servers": {"ready": 1, "total": 1}}, "basis": {"confirmed": {}},
      "cluster": "00000000000000c1", "incarnation": 1, "term": 1, "index": 9,
      "time": {"milliseconds": 0}, "leader": "n1", "addOns": ["dns", "later"], "later": true,
      "problems": [], "workerProblems": [{"node": "w1", "observed": "a hook fails"}],
      "alerts": [], "differences": [], "failover": [], "stakes": [],
      "nodes": {"rows": [{"id": "0000000000000001", "name": "n1", "role": 1, "datastoreRole": 1,
        "status": "Ready", "agentStatus": "Ready", "state": "ready", "isLeader": true,
        "isHere": true, "age": [0, 0], "version": "0.8.0", "kubernetes": "1.34.3",
        "endpoints": {"cluster": "[::1]:25000", "extra": []}, "failureDomain": "1",
        "apiserverReady": true, "joinIndex": 1, "isArbiter": false, "isStarting": false,
        "isStopped": false}]}}
      """
    let text = try JSONDecoder().decode(StatusReport.self, from: Data(json.utf8)).pretty
    #expect(text.contains("master nodes: [::1]:19001\n"))
    #expect(text.contains("1 of 1 api server ready, release 1.34.3\naddons: dns later ("))
  }

  @Test("of health has the keys of release 0.7.0, in both directions", arguments: [true, false])
  func healthKeys(holds: Bool) throws {
    let json = """
      {"schemaVersion": 1, "healthy": \(holds),
       "assertions": [{"id": "leader", "waitingFor": "a leader", "holds": \(holds), "detail": "x"}]}
      """
    let health = try JSONDecoder().decode(Health.self, from: Data(json.utf8))
    #expect(health == Health([.init(id: "leader", what: "a leader", holds: holds, detail: "x")]))
    let objects = try [json, health.rendered(yaml: false)].map {
      try #require(try JSONSerialization.jsonObject(with: Data($0.utf8)) as? NSDictionary)
    }
    #expect(objects[0] == objects[1])
  }

  @Test("says whether another node may be restarted, even if the cluster tolerates no failure")
  func restartable() throws {
    func obstacle(
      _ count: Int, healthy: [Int], hasLeader: Bool = true, basis: StatusReport.Basis = .confirmed
    ) throws -> String? {
      var observation = Observation(fit: Set(healthy.map { NodeID(UInt64($0)) }))
      observation.hasLeader = hasLeader
      let observedHealth = ObservedHealth(observer: NodeID(1), observation: observation)
      let state = DoctorTests.state((1...count).map { DoctorTests.member($0) })
      let report = StatusReport(
        state, now: DoctorTests.now, observedHealth: observedHealth, basis: basis)
      return try JSONDecoder().decode(
        StatusAnswer.self, from: JSONEncoder().encode(StatusAnswer(report))
      ).restartObstacle
    }
    #expect(try obstacle(3, healthy: [1, 2, 3]) == nil)
    #expect(try obstacle(1, healthy: [1]) == nil)
    #expect(try obstacle(3, healthy: [1, 2]) == "n3 does not count now")
    for reason in [
      try obstacle(3, healthy: [1, 2, 3], hasLeader: false),
      try obstacle(3, healthy: [1, 2, 3], basis: .local(sinceLeader: .milliseconds(900))),
    ] {
      #expect(reason == "no leader has confirmed the state yet")
    }
  }
}
