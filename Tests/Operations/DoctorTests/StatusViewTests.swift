import Basics
import Foundation
import Membership
import Projections
import Testing

@testable import AgentAPI
@testable import Reports

@Suite("Status as JSON")
struct StatusViewTests {
  @Test("says whether the agent runs, and null for an earlier state")
  func running() throws {
    for (basis, known) in [(StatusReport.Basis.replayed, nil), (.confirmed, true)] as [(_, Bool?)] {
      let report = StatusReport(
        Cluster(), now: Timestamp(milliseconds: 0), observedHealth: nil, basis: basis)
      let bytes = try JSONEncoder().encode(StatusJSON(report))
      let answer = try #require(try JSONSerialization.jsonObject(with: bytes) as? [String: Any])
      let running = try #require(answer["running"])
      #expect(running is NSNull == (known == nil) && running as? Bool == known)
    }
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
        AvailabilityAnswer.self, from: JSONEncoder().encode(StatusJSON(report))
      ).obstacle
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
