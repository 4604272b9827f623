import Basics
import Foundation
import Membership
import PlainText
import Projections
import Testing
import YAML

@testable import AgentAPI
@testable import Reports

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
