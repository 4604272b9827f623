// How trouble is grouped into incidents, and told.

import Basics
import Membership
import Projections
import Raft
import Replay
import Testing

private func id(_ n: Int) -> NodeID { NodeID(UInt64(n)) }

@Suite struct IncidentTests {
  @Test("Each cause has one row with its true times, and planned work has none")
  func night() throws {
    #expect(
      try Night.sample().rows() == [
        "0..600 | a worker less | n4 did not respond | n4 came back",
        "2000..2300 | no writes for 31s | n2 did not respond; n3 crashed or lost power | "
          + "n2 and n3 came back",
        "6000.. | backups fail | the target is full | -",
      ])
  }

  @Test("A story has the signs, the losses, the actions and the ends, each with its event")
  func story() throws {
    let night = try Night.sample()
    let history = night.log.history
    let stories = try history.incidents().map {
      try IncidentStory($0, in: history, now: night.log.now)
    }
    let list = try IncidentList(history, from: nil, to: nil, withPlanned: true, now: night.log.now)
    try GoldenFile.expect(
      ([list.text] + stories.map { $0.text(option: "") }).joined(separator: "\n"),
      is: "histories/night.incidents.txt")
    for story in stories {
      #expect(try history.incident(at: story.incident.id) == story.incident)
      for step in story.steps {
        #expect(try history.event(at: step.index).envelope.time >= step.time)
      }
    }
  }

  @Test("Machines that fail together are one incident; one that fails later is another")
  func machines() throws {
    var night = try Night()
    night.lose(2, since: 0)
    night.lose(4, since: 2)
    try night.regain(4, at: 100)
    night.lose(4, since: 500)
    try night.regain(4, at: 600)
    night.elect(
      at: 1060, [(2, Trouble.crashed, 0), (3, Trouble.crashed, 610), (1, Trouble.noLeader, 1000)])
    try night.regain(2, at: 1060)
    let first = try #require(try night.log.history.incidents().first).id
    #expect(
      try night.rows() == [
        "0..1060 | no high availability | n2 and n4 did not respond | n2 and n4 came back",
        "500..600 | a worker less | n4 did not respond | n4 came back",
        "1000..1060 | no writes | n3 crashed or lost power; n2 was out already "
          + "(incident \(first)) | n3 came back",
      ])
  }

  @Test("The row of a long error keeps its reason")
  func longCause() throws {
    var night = try Night()
    let path = String(repeating: "/locks", count: 40)
    night.alert("backup", "the backup failed: write \(path): no space left on device", since: 0)
    let list = try IncidentList(
      night.log.history, from: nil, to: nil, withPlanned: false, now: night.log.now)
    #expect(list.text.contains("the backup failed") && list.text.contains("no space left"))
    #expect(!list.text.contains(path))
  }

  @Test("A dead machine hides no alert that has another cause")
  func unrelated() throws {
    var night = try Night()
    night.lose(4, since: 0)
    night.alert("backup", "the target is full", since: 5)
    night.alert("notify", of: "n4", "the receiver refuses", since: 30)
    night.alert("datastore", "the datastore on n44 is full", since: 500)
    #expect(try night.rows().count == 4)
  }

  @Test("Planned work becomes an incident if it overruns, or if a symptom outlasts it")
  func planned() throws {
    var night = try Night()
    night.lose(2, since: 0, planned: true)
    night.alert("workloads", "web is pending", since: 20)
    #expect(try night.rows().isEmpty)
    var overrun = night
    overrun.lose(2, since: 0)
    #expect(try overrun.rows() == ["0.. | no high availability | n2 did not respond | -"])
    try night.regain(2, at: 100)
    #expect(try night.rows(at: 200).isEmpty && night.rows(at: 300).count == 1)
    let incident = try #require(try night.log.history.incidents().first)
    #expect(incident.remainingSymptom == "web is pending")
  }

  @Test("Alerts of a machine that starts again belong to its incident, but those of others do not")
  func startingAgain() throws {
    var night = try Night()
    night.lose(4, since: 0)
    try night.regain(4, at: 600)
    night.alert("components", of: "n4", "on n4, kube-proxy is still starting", since: 603)
    try night.end("components", of: "n4", at: 630)
    #expect(try night.rows() == ["0..630 | a worker less | n4 did not respond | n4 came back"])
    let other = Trouble(
      Trouble.Key("components", of: "n1"), node: id(1), cause: "it ended", since: night.time(635))
    night.append(.trouble(.began(other)), at: 645)
    #expect(try night.rows().count == 2)
  }

  @Test("A shutdown of all servers is planned; a power cut is not, and its beginning is unknown")
  func allServers() throws {
    var night = try Night()
    night.elect(at: 500, (1...3).map { ($0, Trouble.stopped, $0) } + [(1, Trouble.noLeader, 480)])
    night.alert(Trouble.writes, "the datastore starts", since: 500)
    try night.end(Trouble.writes, at: 515)
    #expect(try night.rows().isEmpty)
    night.elect(at: 900, (1...3).map { ($0, Trouble.crashed, 600) } + [(1, Trouble.noLeader, 880)])
    night.alert(Trouble.writes, "the datastore starts", since: 900)
    try night.end(Trouble.writes, at: 900)
    #expect(
      try night.rows() == [
        "600..900 | no writes for up to 5m | n1, n2 and n3 crashed or lost power | "
          + "n1, n2 and n3 came back"
      ])
    let list = try IncidentList(
      night.log.history, from: nil, to: nil, withPlanned: false, now: night.log.now)
    #expect(list.text.contains("after \(night.time(600).rfc3339)"))
  }

  @Test(
    "Servers that are shut down in turn are planned work, unless one crashed or they stay off",
    arguments: [
      (Trouble.stopped, 500, true), (Trouble.crashed, 500, false), (Trouble.stopped, 5000, false),
    ])
  func shutdownInTurn(second: String, back: Int, isPlanned: Bool) throws {
    let notes = [(1, Trouble.stopped, 100), (2, second, 200), (3, Trouble.stoppedLast, 200)]
    for order in [notes, notes.reversed()] {
      var night = try Night()
      night.lose(1, since: 100)
      night.elect(at: back, order)
      try night.regain(1, at: back + 2)
      #expect(try night.rows().isEmpty == isPlanned)
    }
  }

  @Test("A machine that died long before a shutdown stays an incident")
  func deadBeforeShutdown() throws {
    var night = try Night()
    night.lose(4, since: 0)
    night.elect(at: 5000, (1...3).map { ($0, Trouble.stopped, 4900) })
    try night.regain(4, at: 5030)
    #expect(try night.rows() == ["0..5030 | a worker less | n4 did not respond | n4 came back"])
  }

  @Test("An unfit server's row has the cause, the fix and the beginning that its datastore reports")
  func diagnosis() throws {
    var night = try Night()
    night.weaken(3, .noDatastore, since: 8)
    let report = Trouble(
      Trouble.Key(Alert.datastore, of: "n3"), node: id(3), cause: "the disk of n3 hangs",
      fix: "dmesg", since: night.time(0))
    night.append(.trouble(.began(report)), at: 20)
    #expect(try night.log.history.incidents().map(\.fix) == ["dmesg"])
    try night.end(Alert.datastore, of: "n3", at: 60)
    try night.end(Trouble.server, of: "n3", at: 60)
    #expect(
      try night.rows() == ["0..60 | no high availability | the disk of n3 hangs | n3 recovered"])
  }

  @Test(
    "A slow voter costs high availability until its vote has moved, whenever that is recorded",
    arguments: 0...2)
  func replacedVoter(eventsBefore: Int) throws {
    var night = try Night()
    try night.log.join(5)
    let swap = RoleAssigned(
      assignments: [.init(node: id(3), role: .standby), .init(node: id(5), role: .voter)],
      cause: .replaced, joint: true)
    night.log.now = night.time(10)
    for step in 0...2 {
      if step == eventsBefore { night.weaken(3, .slow, since: 0) }
      if step < 2 { try night.log.request(step == 0 ? .assignRoles(swap) : .settle, actor: "n1") }
    }
    try night.end(Trouble.server, of: "n3", at: 100)
    let losses = try #require(try night.log.history.incidents().first).losses
    #expect(losses.map(\.from) == [night.time(0)])
    #expect(losses.allSatisfy { $0.to.map((night.time(10)...night.time(12)).contains) == true })
  }

  @Test("A recovery ends the incident of its lost servers")
  func recovery() throws {
    var night = try Night()
    let recovered = night.log.cluster.recovery(by: id(1), with: [id(1)], incarnation: 2)
    night.append(.clusterRecovered(recovered), at: 300, term: 5)
    night.elect(at: 301, [(1, Trouble.noLeader, 100)])
    #expect(
      try night.rows() == ["100..301 | no writes | n2 and n3 did not respond | muster recover"])
  }

  @Test("The log of an older release has its suspicions as incidents, and says what it lacks")
  func olderRelease() throws {
    var night = try Night(version: "0.6.0")
    night.append(.nodeSuspected(NodeSuspected(node: id(2))), at: 10)
    night.append(.nodeRecovered(NodeRecovered(node: id(2))), at: 70)
    night.append(.setup(.failover(.down(id(4), since: night.time(200)))), at: 205)
    night.log.now = night.time(300)
    try night.log.request(.removeNode(.init(target: "n4", force: true)), reason: "burnt")
    #expect(
      try night.rows() == [
        "0..60 | no high availability | n2 did not respond | n2 came back",
        "200..300 | a worker less | n4 did not respond | n4 was removed",
      ])
    #expect(
      try IncidentList(
        night.log.history, from: nil, to: nil, withPlanned: false, now: night.log.now
      ).isIncomplete)
  }

  @Test(
    "A reader gets the same incidents wherever it begins, and a final one never changes",
    arguments: 1...2)
  func stable(seed: UInt64) throws {
    var state = seed
    func random(_ limit: Int) -> Int {
      state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
      return Int(state >> 33) % limit
    }
    var night = try Night()
    var second = 0
    for _ in 0..<24 {
      second += [2, 15, 45, 400][random(4)]
      let open = night.log.cluster.troubles.open.map(\.trouble)
      if !open.isEmpty, random(3) > 0 {
        let trouble = open[random(open.count)]
        try night.end(trouble.key.condition, of: trouble.key.subject, at: second)
      } else if random(4) == 0 {
        night.elect(
          at: second + 20, [(1, Trouble.noLeader, second), (3, Trouble.crashed, second - 1)])
      } else if random(2) == 0 {
        night.lose(4, since: second, planned: random(3) == 0)
      } else {
        night.alert(["backup", "fence", "workloads"][random(3)], "it fails", since: second)
      }
    }
    var source = night.source
    let history = EventHistory(source)
    let all = try IncidentReader(history, after: 0).incidents
    #expect(all.count > 2)
    source.entries = []
    var follower = try IncidentReader(EventHistory(source), after: 0)
    for entry in night.log.entries {
      source.entries.append(entry)
      try follower.read(EventHistory(source))
      let now = night.log.states[Int(entry.index)].lastTime
      for incident in follower.incidents {
        let last = all.first { $0.id == incident.id }
        #expect(incident.isFinal(at: now) ? last == incident : last != nil)
      }
      guard random(3) == 0 else { continue }
      let later = try IncidentReader(history, after: entry.index).incidents
      #expect(later == all.filter { $0.endIndex ?? .max > entry.index })
    }
    for incident in all.prefix(3) {
      #expect(try history.incidents(from: incident.began, to: incident.began).contains(incident))
    }
  }

  @Test("A period costs nothing of the events before it")
  func cost() throws {
    var night = try Night()
    for hour in 0..<30 {
      night.lose(4, since: 3600 * hour)
      try night.regain(4, at: 3600 * hour + 60)
    }
    var source = night.source
    // The search for the time reads the middle of the log first, and nothing before it.
    for place in 0..<source.entries.count / 2 - 1 { source.entries[place].payload = [255] }
    #expect(try EventHistory(source).incidents(from: night.time(3600 * 28)).count == 2)
    #expect(throws: HistoryError.self) { try EventHistory(source).incidents() }
  }

  @Test("The timeline has the incidents, and a live page gets them again when they change")
  func timeline() throws {
    var night = try Night.sample()
    #expect(try TimelinePage(night.log.history).html.contains("\"no writes for 31s\""))
    var live = TimelineIncidents()
    #expect(try live.update(night.log.history, at: night.log.now)?.elements.count == 3)
    #expect(try live.update(night.log.history, at: night.log.now + .seconds(5)) == nil)
    night.lose(2, since: 10_000)
    #expect(try live.update(night.log.history, at: night.log.now)?.elements.count == 4)
  }
}
