// How trouble is grouped into incidents, and told.

import Basics
import EventHistory
import Membership
import PlainText
import Projections
import Raft
import Testing

/// The servers n1 to n3 and the worker n4, with the events that their leader would record.
private struct Night {
  var log = HistoryBuilder()
  let start: Timestamp

  init(version: String = Trouble.firstRelease) throws {
    log.append(.clusterFormed(ClusterFormed(cluster: ClusterID(7), first: record(1))))
    log.append(.leaderElected(LeaderElected(node: NodeID(1))), term: 2)
    for n in 2...3 { try log.join(n) }
    try log.join(4, .worker)
    for n in 1...3 {
      log.append(
        .endpointRefreshed(
          EndpointRefreshed(
            node: id(n), endpoints: record(n).endpoints, apiserverReady: true, version: version)))
    }
    start = Timestamp(seconds: log.now.seconds + 3600)
  }

  /// The log, with every state stored.
  var source: MemorySource {
    var source = log.source
    source.stored = Dictionary(uniqueKeysWithValues: log.states.map { ($0.lastIndex, $0) })
    return source
  }

  func time(_ second: Int) -> Timestamp { start + .seconds(second) }

  mutating func append(_ event: Event, at second: Int, term: UInt64? = nil) {
    log.now = max(log.cluster.lastTime, time(second))
    log.append(event, term: term)
  }

  /// Records that a machine is silent, 10 s after it began.
  mutating func lose(_ n: Int, since: Int, planned: Bool = false) {
    var trouble = Trouble(
      Trouble.Key(n == 4 ? Trouble.worker : Trouble.server, of: "n\(n)"), node: id(n),
      cause: "n\(n) is out of contact", fix: "start n\(n)", since: time(since),
      fitness: n == 4 ? nil : .silent)
    trouble.isPlanned = planned
    if n < 4, log.cluster.node(id(n))?.isSuspected == false {
      append(.nodeSuspected(NodeSuspected(node: id(n))), at: since + 10)
    }
    append(.trouble(.began(trouble)), at: since + 10)
  }

  mutating func regain(_ n: Int, at second: Int) throws {
    try end(n == 4 ? Trouble.worker : Trouble.server, of: "n\(n)", at: second)
    if n < 4 { append(.nodeRecovered(NodeRecovered(node: id(n))), at: second + 10) }
  }

  mutating func alert(
    _ condition: String, of subject: String = "cluster", _ text: String, since: Int
  ) {
    let trouble = Trouble(Trouble.Key(condition, of: subject), cause: text, since: time(since))
    append(.trouble(.began(trouble)), at: since + 10)
  }

  mutating func end(_ condition: String, of subject: String = "cluster", at second: Int) throws {
    let open = try #require(log.cluster.troubles[Trouble.Key(condition, of: subject)])
    append(.trouble(.ended(open.trouble, at: time(second))), at: second + 10)
  }

  /// Records the election that ends an outage, and the notes of the servers.
  mutating func elect(at second: Int, _ notes: [(n: Int, condition: String, since: Int)]) {
    append(.leaderElected(LeaderElected(node: id(1))), at: second, term: log.cluster.term + 1)
    for (n, condition, since) in notes {
      let note = Trouble(
        Trouble.Key(condition, of: "n\(n)"), node: id(n), cause: "n\(n): \(condition)",
        since: time(since))
      append(.trouble(.ended(note, at: time(second))), at: second + 1)
    }
  }

  /// The unplanned incidents, with their times in seconds since the start.
  func rows(at second: Int = 100_000) throws -> [String] {
    try log.history.incidents().filter { !$0.isPlanned(at: time(second)) }.map { incident in
      let end = incident.ended.map { "\($0.seconds - start.seconds)" } ?? ""
      return [
        "\(incident.began.seconds - start.seconds)..\(end)", incident.impact, incident.cause,
        incident.endedBy ?? "-",
      ]
      .joined(separator: " | ")
    }
  }

  /// A worker's power cut, a lost quorum, a planned reboot, and a full backup target.
  static func sample() throws -> Night {
    var night = try Night()
    night.alert("network-probe", of: "n1", "pods on n1 reach no pod on n4", since: 5)
    night.lose(4, since: 0)
    night.alert(
      "fence", "3 pods wait until n4 is known to be off. If it is: muster fence n4", since: 30)
    night.alert("workloads", "web has been pending for 15 s", since: 50)
    night.alert("backup", "the backup of shop/data failed: n4 does not answer", since: 400)
    try night.regain(4, at: 600)
    for condition in ["fence", "workloads", "backup"] { try night.end(condition, at: 600) }
    try night.end("network-probe", of: "n1", at: 600)
    night.elect(at: 2031, [(1, Trouble.noLeader, 2000), (3, Trouble.crashed, 610)])
    night.lose(2, since: 2000)
    night.log.now = night.time(2100)
    try night.log.request(.revokeToken(TokenID(3)), reason: "just in case")
    try night.regain(2, at: 2300)
    night.lose(3, since: 4000, planned: true)
    night.alert("workloads", "web has been pending for 15 s", since: 4020)
    try night.regain(3, at: 4100)
    try night.end("workloads", at: 4110)
    night.alert("backup", "the target is full", since: 6000)
    night.alert("backup-age", "the newest backup is too old", since: 9000)
    return night
  }
}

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
    #expect(
      try night.rows() == [
        "0..1060 | no high availability | n2 and n4 did not respond | n2 and n4 came back",
        "500..600 | a worker less | n4 did not respond | n4 came back",
        "1000..1060 | no writes | n3 crashed or lost power | n3 came back",
      ])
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
    #expect(try night.log.history.incidents().map(\.remainingSymptom) == ["web is pending"])
  }

  @Test("A shutdown of all servers is planned; a power cut is not, and its beginning is unknown")
  func allServers() throws {
    var night = try Night()
    night.elect(at: 500, (1...3).map { ($0, Trouble.stopped, $0) } + [(1, Trouble.noLeader, 480)])
    #expect(try night.rows().isEmpty)
    night.elect(at: 900, (1...3).map { ($0, Trouble.crashed, 600) } + [(1, Trouble.noLeader, 880)])
    #expect(
      try night.rows() == [
        "600..900 | no writes for up to 5m | n1, n2 and n3 crashed or lost power | "
          + "n1, n2 and n3 came back"
      ])
    #expect(try night.log.history.incidents().last?.isBeginningExact == false)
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
