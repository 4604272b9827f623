import Basics
import Membership
import Projections
import Raft
import Replay
import Testing

/// The servers n1 to n3 and the worker n4, with the events that their leader would record.
struct Night {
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

  /// Records that a server is in contact, but unfit.
  mutating func weaken(_ n: Int, _ fitness: Fitness, since: Int) {
    let trouble = Trouble(of: id(n), in: log.cluster, fitness, since: time(since))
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
