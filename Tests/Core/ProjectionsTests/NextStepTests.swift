import Basics
import Membership
import Projections
import Testing

/// Operators read the last line of status in an emergency. What it advises must be possible and
/// useful, and must not be what happens by itself.
@Suite("The advice in status")
struct NextStepTests {
  /// Returns the report of n1, which leads and finds all other nodes ready except the given ones.
  private func report(
    _ builder: ClusterBuilder, silent: [Int: Int64?] = [:], hindered: [Int: Fitness] = [:],
    hasLeader: Bool = true, unseen: Set<NodeID> = [], after seconds: Int64 = 125,
    alerts: [Alert] = []
  ) -> StatusReport {
    var sightings: [NodeID: ObservedHealth.NodeObservation] = [:]
    var healthy: Set<NodeID> = [NodeID(1)]
    for member in builder.cluster.nodes where member.id != NodeID(1) {
      let n = Int(member.id.rawValue)
      if let silence = silent[n] {
        guard let silence else { continue }
        sightings[member.id] = .init(ready: silence < 2000, contactAge: .milliseconds(silence))
      } else {
        sightings[member.id] = .init(ready: true, contactAge: .milliseconds(38))
        if hindered[n] == nil, member.isControlPlane { healthy.insert(member.id) }
      }
    }
    var health = ObservedHealth(
      observer: NodeID(1), hasLeader: hasLeader, fit: healthy, observations: sightings,
      unobserved: unseen)
    for (number, fitness) in hindered {
      health.observation[NodeID(UInt64(number))] = fitness
      health.observations[NodeID(UInt64(number))]?.isLinkClosed = fitness == .unlinked
    }
    var facts = StatusFacts(
      builder.cluster, now: builder.now + .seconds(seconds), observedHealth: health,
      basis: .confirmed
    )
    facts.alerts = alerts
    return StatusReport(facts)
  }

  @Test("Workers are promoted before more machines are requested")
  func growth() {
    let end = ": three servers make it highly available"
    var builder = ClusterBuilder(controlPlane: 1)
    #expect(report(builder).next == "muster add-node, and muster join on two more nodes" + end)
    builder.join(2, .worker)
    #expect(
      report(builder).next
        == "muster role n2 control-plane, then muster add-node, and muster join on a third node"
        + end)
    builder.join(3, .worker)
    builder.join(4, .worker)
    let both = "muster role n2 control-plane and muster role n3 control-plane" + end
    #expect(report(builder).next == both)
    #expect(
      report(builder, silent: [3: 9000]).next == "bring n3 back", "an unreachable node comes first")
    var two = ClusterBuilder(controlPlane: 2)
    #expect(report(two).next == "muster add-node, and muster join on a third node" + end)
    two.join(3, .worker)
    #expect(report(two).next == "muster role n3 control-plane" + end)
    #expect(report(ClusterBuilder(controlPlane: 3)).next == nil)
  }

  @Test("A worker that joined a moment ago is joining, and there is no advice to bring it back")
  func newcomer() {
    var builder = ClusterBuilder(controlPlane: 3)
    builder.join(4, .worker)
    let fresh = report(builder, silent: [4: nil], after: 1)
    #expect(fresh.next == nil && fresh.nodes.rows.last?.state == .joining)
    let late = report(builder, silent: [4: nil], after: 31)
    #expect(late.next?.hasPrefix("bring n4 back, or, if n4 is gone for good: ") == true)
    #expect(late.nodes.rows.last?.state == .notReady)
  }

  @Test("A lost node that is in contact again recovers by itself; others must be brought back")
  func recovered() {
    var builder = ClusterBuilder(controlPlane: 3)
    builder.suspect(3)
    let back = report(builder)
    #expect(back.next == nil && !back.highAvailability.isHighlyAvailable)
    #expect(
      back.problems.map(\.observed)
        == ["observed by n1: in contact again, and counts once contact is stable"])
    #expect(report(builder, hindered: [3: .abstaining]).next == nil, "it is still catching up")
    for silence in [1000, 12_000] as [Int64] {
      #expect(report(builder, silent: [3: silence]).next?.hasPrefix("bring n3 back (") == true)
    }
    #expect(
      report(builder, hindered: [3: .stalled]).next
        == "make room on the disk of n3 (muster doctor there says where)")
    let alert = Alert(
      ConditionID(kind: Alert.kubernetes), text: "the kubelet ends on n3", fix: "look on n3")
    let dead = report(builder, silent: [3: 12_000], hindered: [3: .stalled], alerts: [alert])
    #expect(dead.next?.hasPrefix("bring n3 back") == true)
  }

  @Test("Replacing a node is advised only after 30 s without contact")
  func replacement() {
    var builder = ClusterBuilder(controlPlane: 3)
    let short = "bring n3 back (muster doctor there says what is wrong)"
    for silence in [29_000, nil] as [Int64?] {
      let report = report(builder, silent: [3: silence], after: 1)
      #expect(report.next == short && report.nodes.rows.last?.state == .notReady)
    }
    builder.suspect(3)
    let early = report(builder, silent: [3: nil], after: 29)
    #expect(early.next == short, "a new leader waits just as long")
    for silence in [30_000, nil] as [Int64?] {
      let long = report(builder, silent: [3: silence]).next ?? ""
      #expect(long.hasPrefix(short) && long.contains("--replace n3"), "\(long)")
    }
    var worker = ClusterBuilder(controlPlane: 3)
    worker.join(4, .worker)
    #expect(report(worker, silent: [4: 31_000]).next?.contains("muster remove-node n4") == true)
  }

  @Test("A node that counts needs no action, even if the report on it is a second old")
  func told() {
    let builder = ClusterBuilder(controlPlane: 3)
    let late = ObservedHealth.NodeObservation(ready: true, contactAge: .milliseconds(1_400))
    let observedHealth = ObservedHealth(
      observer: NodeID(2), hasLeader: true, fit: [NodeID(1), NodeID(2), NodeID(3)],
      observations: [NodeID(1): late, NodeID(3): late])
    let report = StatusReport(
      builder.cluster, now: builder.now, observedHealth: observedHealth, basis: .confirmed)
    #expect(report.next == nil && report.highAvailability.isHighlyAvailable)
  }

  @Test("A node cut off from the leader advises a recovery only for a majority that is gone")
  func quorum() {
    let next = report(ClusterBuilder(controlPlane: 3), hasLeader: false).next ?? ""
    #expect(next.hasPrefix("2 of 3 voters must reach one another: "), "\(next)")
    #expect(next.contains("if muster status on n2 or n3 names a leader, the cluster works"))
    #expect(next.contains("only if 2 of them are gone for good, muster recover"), "\(next)")
    var two = ClusterBuilder(controlPlane: 2)
    two.append(.leaderElected(LeaderElected(node: NodeID(1))))
    let observedHealth = ObservedHealth(
      observer: NodeID(2), hasLeader: false, fit: nodes(2))
    let standby = StatusReport(
      two.cluster, now: two.now, observedHealth: observedHealth, basis: .confirmed)
    #expect(standby.next?.hasPrefix("nothing is decided without n1: ") == true)
  }

  @Test("While there is a leader, the only advice is to bring back unreachable nodes")
  func works() {
    var builder = ClusterBuilder(controlPlane: 3)
    for n in 1...3 { builder.suspect(n) }
    let weak = report(builder, hindered: [2: .abstaining])
    #expect(weak.highAvailability.quorumHeld && weak.next == nil)
    #expect(
      weak.highAvailability.sentence == "can lose: 0 more nodes · n2 and n3 do not count now")
    let gone = report(builder, silent: [2: 40_000, 3: 40_000])
    #expect(!gone.highAvailability.quorumHeld)
    #expect(gone.next == "bring n2 and n3 back (muster doctor there says what is wrong)")
  }

  @Test("A node whose link closed is not ready, and is not reported as in contact")
  func closedLink() {
    var builder = ClusterBuilder(controlPlane: 3)
    let report = report(builder, hindered: [3: .unlinked])
    #expect(report.nodes.rows.map(\.state) == [.ready, .ready, .notReady])
    #expect(
      report.problems.map(\.sentence)
        == ["n3: observed by n1: its link closed, last heard from 38ms ago"])
    #expect(report.next?.hasPrefix("bring n3 back") == true)
    // A node that was a worker in between has no log yet, like any new node.
    builder = ClusterBuilder(controlPlane: 4)
    #expect(self.report(builder, hindered: [4: .abstaining]).problems.isEmpty)
    #expect(self.report(builder, hindered: [3: .abstaining]).problems.count == 1)
  }

  @Test("A node that is not observed yet is neither unreachable nor healthy, and needs no action")
  func unseen() {
    let builder = ClusterBuilder(controlPlane: 5)
    let report = report(
      builder, silent: [2: nil, 3: nil, 4: nil], unseen: nodes(2, 3, 4), after: 1)
    #expect(report.next == nil && report.problems.isEmpty)
    #expect(report.nodes.rows.map(\.state) == [.ready, .unknown, .unknown, .unknown, .ready])
    let high = report.highAvailability
    #expect(!high.isHighlyAvailable && high.warning == nil)
    #expect(high.sentence == "can lose: unknown, n2 and n3 were not heard from yet")
    #expect(
      self.report(builder, silent: [2: nil], after: 1).next?.hasPrefix("bring n2 back") == true)
  }

  @Test("An unconfirmed leader does not claim that it heard from itself")
  func basis() {
    let three = ClusterBuilder(controlPlane: 3)
    func last(_ since: Int64?, hasLeader: Bool = true) -> String {
      var report = report(three, hasLeader: hasLeader)
      report.basis = .local(sinceLeader: since.map { .milliseconds($0) })
      return report.pretty.split(separator: "\n").last.map(String.init) ?? ""
    }
    #expect(last(0).hasSuffix("leader n1, which no majority of voters has confirmed just now"))
    #expect(
      last(nil, hasLeader: false).hasSuffix("seen from n1 which has heard from no leader yet"))
    #expect(
      last(4000, hasLeader: false).hasSuffix("seen from n1 which heard from the leader 4s ago"))
  }
}
