import Basics
import Membership
import Projections
import Testing

@Suite struct StatusTests {
  private func observedHealth(
    _ builder: ClusterBuilder, healthy: Set<NodeID>, hasLeader: Bool = true
  )
    -> ObservedHealth
  {
    var sightings: [NodeID: ObservedHealth.NodeObservation] = [:]
    for member in builder.cluster.nodes where member.id != NodeID(1) {
      let isHealthy = healthy.contains(member.id) || !member.isControlPlane
      sightings[member.id] = ObservedHealth.NodeObservation(
        ready: isHealthy, contactAge: .milliseconds(isHealthy ? 38 : 312_000),
        index: member.isControlPlane ? builder.cluster.lastIndex - (isHealthy ? 0 : 3) : nil)
    }
    return ObservedHealth(
      observer: NodeID(1), hasLeader: hasLeader, fit: healthy, observations: sightings,
      age: .milliseconds(12))
  }

  private func report(
    _ builder: ClusterBuilder, _ observedHealth: ObservedHealth?,
    _ basis: StatusReport.Basis = .confirmed
  ) -> StatusReport {
    StatusReport(
      builder.cluster, now: builder.now + .seconds(125), observedHealth: observedHealth,
      basis: basis)
  }

  @Test("The first four lines are byte for byte those of MicroK8s")
  func firstLines() throws {
    var builder = ClusterBuilder("10.128.63.86")
    builder.join(2, at: "10.128.63.166")
    builder.join(3, at: "10.128.63.43")
    builder.assign([2: .voter, 3: .voter], cause: .shortage, joint: true, settle: true)
    let text = report(builder, observedHealth(builder, healthy: nodes(1, 2, 3))).pretty
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false).prefix(4)
    try expect(
      lines.joined(separator: "\n") + "\n", matches: "microk8s/status-first-lines.txt")
  }

  @Test("Status of three healthy voters with a standby and a worker")
  func healthy() throws {
    var builder = ClusterBuilder(controlPlane: 4)
    builder.join(5, .worker)
    let report = report(builder, observedHealth(builder, healthy: nodes(1, 2, 3)))
    try expect(report.pretty, matches: "microk8s/status-healthy.txt")
    #expect(report.short == "muster is running\nhigh-availability: yes\n")
    #expect(report.leader == "n1")
    #expect(report.kubernetes == .membershipOnly)
  }

  @Test("With one of three voters lost, status says no and names the critical losses")
  func degraded() throws {
    var builder = ClusterBuilder(controlPlane: 3)
    builder.suspect(3)
    try expect(
      report(builder, observedHealth(builder, healthy: nodes(1, 2))).pretty,
      matches: "microk8s/status-degraded.txt")
  }

  @Test("Status and nodes fit any terminal, and colours move nothing", arguments: [50, 80, 120])
  func terminal(width: Int) {
    var builder = ClusterBuilder(controlPlane: 3)
    builder.suspect(3)
    var report = report(builder, observedHealth(builder, healthy: nodes(1, 2)))
    report.nodes.rows[1].name = "rack" + String(repeating: "x", count: 55) + "-07"
    report.next = String(repeating: "x", count: width - 16) + " muster remove-node n3"
    func text(isColoured: Bool) -> String {
      let screen = Screen(width: width, isColoured: isColoured)
      return report.text(on: screen) + report.nodes.text(wide: false, on: screen)
    }
    let plain = text(isColoured: false)
    let coloured = text(isColoured: true)
    for line in plain.split(separator: "\n") { #expect(line.count <= width) }
    for part in ["◆ n1 *", "● rack", "x-07", "✕ n3", "5 min ago", "muster remove-node n3"] {
      #expect(plain.contains(part))
    }
    let stripped = coloured.replacing(/\e\[[0-9]+m/, with: "")
    #expect(stripped == plain && coloured.contains("\u{1b}[31msuspected"))
    report.nodes.rows[2].contactAge = nil
    #expect(text(isColoured: false).contains("over 2 min ago"))
  }

  @Test("Status of two control-plane nodes names the only voter, and what its standby may lack")
  func two() throws {
    let builder = ClusterBuilder(controlPlane: 2)
    try expect(
      report(
        builder, observedHealth(builder, healthy: nodes(1)), .local(sinceLeader: .milliseconds(40))
      ).pretty,
      matches: "microk8s/status-two.txt")
  }

  @Test("Status of a single node, and of one without contact to a leader")
  func single() throws {
    let builder = ClusterBuilder(controlPlane: 1)
    try expect(
      report(builder, observedHealth(builder, healthy: nodes(1))).pretty,
      matches: "microk8s/status-single.txt")
    let three = ClusterBuilder(controlPlane: 3)
    try expect(
      report(
        three, observedHealth(three, healthy: [], hasLeader: false),
        .local(sinceLeader: .milliseconds(9000))
      )
      .pretty, matches: "microk8s/status-leaderless.txt")
  }

  @Test("Status while a voter leaves, and of a replayed state")
  func replayed() throws {
    var builder = ClusterBuilder(controlPlane: 4)
    builder.assign(
      [2: nil, 4: .voter], cause: .departure,
      departing: .init(node: NodeID(2), kind: .leave, forced: false), joint: true, settle: false)
    try expect(report(builder, nil, .replayed).pretty, matches: "microk8s/status-leaving.txt")
    // A replayed state cannot tell whether the program was running.
    let short = report(builder, nil, .replayed).short
    #expect(
      short == "as of index \(builder.cluster.lastIndex) (\(builder.cluster.lastTime.rfc3339))\n"
        + "high-availability: yes\n")
    #expect(!report(builder, nil, .replayed).pretty.contains("is running"))
  }

  @Test("The recorded suspicion and the current observation are shown side by side")
  func troubles() {
    var builder = ClusterBuilder(controlPlane: 4)
    let index = builder.cluster.lastIndex
    builder.suspect(3)
    func sentences(_ observedHealth: ObservedHealth?) -> [String] {
      var facts = StatusFacts(
        builder.cluster, now: builder.now + .seconds(192), observedHealth: observedHealth,
        basis: .confirmed)
      facts.suspicions = [NodeID(3): Suspicion(index: index + 1, by: "n1")]
      return StatusReport(facts).problems.map(\.sentence)
    }
    let recorded = "n3: recorded: suspected by n1 (index \(index + 1), 3m12s ago)"
    #expect(sentences(nil) == [recorded])
    #expect(
      sentences(observedHealth(builder, healthy: nodes(1, 2, 4)))
        == [recorded + " · observed by n1: no contact for 5m12s"])
    #expect(
      sentences(observedHealth(builder, healthy: nodes(1, 2, 3, 4)))
        == [recorded + " · observed by n1: in contact again, and counts once contact is stable"])
    #expect(sentences(observedHealth(builder, healthy: nodes(1), hasLeader: false)) == [recorded])
    var behind = observedHealth(builder, healthy: nodes(1, 2, 3))
    behind.observations[NodeID(4)] = .init(ready: true, contactAge: .milliseconds(5), index: index)
    for (reason, words) in [
      (.stalled, "its disk takes no writes"), (.slow, "its disk is far too slow"),
      (.behind, "it does not count yet"),
    ] as [(Fitness, String)] {
      behind.observation[NodeID(4)] = reason
      #expect(sentences(behind).last == "n4: observed by n1: in contact, but \(words)")
    }
  }

  @Test("A node in maintenance may be away: there is no advice to bring it back")
  func maintenance() {
    var builder = ClusterBuilder(controlPlane: 3)
    builder.append(.maintenanceEntered(MaintenanceEntered(node: NodeID(3), until: nil)))
    let report = report(builder, observedHealth(builder, healthy: nodes(1, 2)))
    #expect(
      report.problems.map(\.sentence) == [
        "n3: recorded: in maintenance (begun 2m5s ago) · observed by n1: no contact for 5m12s"
      ])
    #expect(report.next == "muster maintenance exit n3, once its work is done")
    #expect(report.nodes.table().render().contains("NotReady,Maintenance"))
    builder.append(.maintenanceEntered(MaintenanceEntered(node: NodeID(2), until: nil)))
    #expect(
      self.report(builder, observedHealth(builder, healthy: nodes(1, 2))).next
        == "muster maintenance exit n2 and muster maintenance exit n3, once their work is done")
  }

  @Test("A voter whose datastore has failed stops counting before the leader reports it")
  func failedDatastore() {
    let builder = ClusterBuilder(controlPlane: 3)
    var facts = StatusFacts(
      builder.cluster, now: builder.now,
      observedHealth: observedHealth(builder, healthy: nodes(1, 2, 3)), basis: .confirmed)
    #expect(StatusReport(facts).highAvailability.isHighlyAvailable)
    facts.datastore = DatastoreCondition(
      problems: [.init(.failed, on: "n3", "it ended", fix: "restart n3")])
    let report = StatusReport(facts)
    #expect(!report.highAvailability.isHighlyAvailable)
    #expect(report.highAvailability.uncounted == ["n3"])
    #expect(report.next == "restart n3")
  }

  @Test("A worker is told on which node to type the next step")
  func adviceOnWorker() {
    let builder = ClusterBuilder(controlPlane: 3)
    func onWorker(_ advice: String) -> String? {
      var facts = StatusFacts(
        builder.cluster, now: builder.now,
        observedHealth: observedHealth(builder, healthy: nodes(1, 2, 3)), basis: .confirmed)
      facts.alerts = [Alert("swap", text: "n3 swaps", fix: advice)]
      facts.askingWorker = NodeID(4)
      return StatusReport(facts).next
    }
    #expect(onWorker("muster maintenance exit n3") == "on n1: muster maintenance exit n3")
    for placed in ["on n2: muster start", "bring n3 back (muster doctor there says why)"] {
      #expect(onWorker(placed) == placed)
    }
  }

  @Test("Status says when recorded time is ahead of the clock")
  func timeAhead() {
    let builder = ClusterBuilder(controlPlane: 1)
    func text(behind seconds: Int64) -> String {
      StatusReport(
        builder.cluster, now: builder.now - .seconds(seconds),
        observedHealth: observedHealth(builder, healthy: nodes(1)), basis: .confirmed
      ).pretty
    }
    #expect(!text(behind: 10).contains("ahead"))
    #expect(text(behind: 42).contains("recorded time is 42s ahead of the clock here"))
  }

  @Test("With real API servers, status counts the ready ones")
  func kubernetes() {
    var builder = ClusterBuilder(controlPlane: 3)
    builder.setReady(2, false)
    var facts = StatusFacts(
      builder.cluster, now: builder.now, observedHealth: nil, basis: .replayed)
    facts.hasRealAPIServers = true
    let report = StatusReport(facts)
    #expect(report.kubernetes == .servers(ready: 2, total: 3))
    #expect(
      report.pretty.contains(
        "kubernetes: 2 of 3 api servers ready\n"))
  }

  @Test("Node tables look like kubectl's, and the wide ones have more columns")
  func nodeTables() throws {
    var builder = ClusterBuilder(controlPlane: 4)
    builder.join(5, .worker)
    builder.append(.nodeSuspected(NodeSuspected(node: NodeID(3))))
    builder.assign(
      [4: nil], cause: .departure, departing: .init(node: NodeID(4), kind: .leave, forced: false),
      joint: false, settle: false)
    builder.append(.nodeLeft(NodeLeft(node: NodeID(4))))
    let seen = NodeTable(
      builder.cluster, now: builder.now + .seconds(90),
      observedHealth: observedHealth(builder, healthy: nodes(1, 2)))
    try expect(seen.table().render(), matches: "microk8s/nodes.txt")
    try expect(seen.table(wide: true).render(), matches: "microk8s/nodes-wide.txt")
    let recorded = NodeTable(builder.cluster, now: builder.now)
    #expect(
      recorded.rows.map(\.status) == [.ready, .ready, .notReady, .notReady, .unknown])
    #expect(recorded.rows.map(\.state) == [.ready, .ready, .suspected, .left, .unknown])
    #expect(recorded.rows.map(\.isLeader) == [true, false, false, false, false])
  }

  @Test("An outage is one line: how many voters are in contact, and since when")
  func outage() {
    let builder = ClusterBuilder(controlPlane: 3)
    let now = builder.now + .seconds(125)
    func line(_ linked: Set<NodeID>, _ health: ObservedHealth?, _ basis: StatusReport.Basis)
      -> String?
    {
      var facts = StatusFacts(builder.cluster, now: now, observedHealth: health, basis: basis)
      facts.linked = linked
      return StatusReport(facts).outage
    }
    let lost = observedHealth(builder, healthy: [], hasLeader: false)
    let begin = (now - .seconds(300)).rfc3339.dropFirst(11).prefix(5)
    #expect(
      line([], lost, .local(sinceLeader: .milliseconds(300_000)))
        == "QUORUM LOST: 1 of 3 voters in contact, since \(begin)Z (5m)")
    #expect(
      line(nodes(3), lost, .local(sinceLeader: .milliseconds(1000)))?
        .hasPrefix("NO LEADER: 2 of 3 voters in contact, since ") == true)
    #expect(line([], lost, .local(sinceLeader: nil)) == "QUORUM LOST: 1 of 3 voters in contact")
    #expect(
      line([], lost, .local(sinceLeader: .milliseconds(86_400_000)))?
        .contains("since \((now - .seconds(86_400)).rfc3339.prefix(16))Z (24h)") == true)
    // The leader cannot commit, because the others cannot write.
    #expect(
      line(nodes(2, 3), observedHealth(builder, healthy: nodes(1)), .confirmed)
        == "QUORUM LOST: 3 of 3 voters in contact, 1 able to decide")
    #expect(line([], observedHealth(builder, healthy: nodes(1, 2)), .confirmed) == nil)
    #expect(line([], nil, .replayed) == nil)
  }
}
