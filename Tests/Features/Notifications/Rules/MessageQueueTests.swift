import Basics
import Membership
import Rules
import Testing

extension Concern {
  /// The trouble that the event with an index begins, of the node with that number.
  static func sample(_ index: UInt64, impact: Impact = .server, fitness: Fitness? = nil) -> Self {
    let trouble = Trouble(
      .init(Trouble.server, of: "n\(index)"), cause: "n\(index) is off", since: .epoch,
      fitness: fitness)
    return Self(trouble, at: index, impact: impact)
  }
}

extension IncidentNews {
  /// The incident of `Concern.sample(id)`.
  static func sample(_ id: UInt64, endIndex: UInt64? = nil) -> Self {
    var incident = Self(id: id, impact: "a server less", cause: "n\(id) did not respond")
    incident.endIndex = endIndex
    incident.troubles = [id: Concern.sample(id).trouble.key]
    return incident
  }
}

/// Three servers with one log and one phone.
private struct Servers {
  var queues = Array(repeating: MessageQueue(after: 5), count: 3)
  /// The servers that cannot reach the receiver.
  var cutOff: Set<Int>
  private(set) var second = 0
  var records: [DeliveryRecord] = []
  private var adopted = [0, 0, 0]

  init(cutOff: Set<Int> = []) { self.cutOff = cutOff }

  mutating func restart(_ server: Int) {
    queues[server] = MessageQueue(after: 5)
    adopted[server] = 0
  }

  /// Returns the messages of some seconds, as their states and new concerns.
  mutating func pass(_ seconds: Int, _ concerns: [Concern] = [], _ incidents: [IncidentNews] = [])
    -> [String]
  {
    var phone: [String] = []
    let step = seconds > 3600 ? 600 : 5
    for _ in 0..<seconds / step {
      second += step
      let now = Instant.zero + .seconds(second)
      for rank in queues.indices {
        let record = adopted[rank] < records.count ? records.last : nil
        adopted[rank] = records.count
        queues[rank].observe(concerns, incidents, record: record, at: now)
        guard !cutOff.contains(rank), let news = queues[rank].next(at: now, rank: rank) else {
          continue
        }
        queues[rank].noteDelivery(of: news, at: now)
        records.append(queues[rank].record(of: .url))
        queues[rank].noteRecording()
        phone.append(
          ([news.state.rawValue] + news.new.map { "\($0.index)" }).joined(separator: " "))
      }
    }
    return phone
  }
}

@Suite("Which messages are due")
struct MessageQueueTests {
  @Test("A message comes when the set gains a member, when one gets worse, and when it is empty")
  func set() {
    var servers = Servers()
    let (slow, dead) = (Concern.sample(10, fitness: .slow), Concern.sample(10, fitness: .silent))
    // One incident has all of it, as the grouping may guess.
    var incident = IncidentNews.sample(10)
    incident.troubles[11] = Concern.sample(11).trouble.key
    #expect(servers.pass(30, [slow], [incident]) == [])
    #expect(servers.pass(600, [slow], [incident]) == ["open 10"])
    #expect(servers.pass(600, [slow, .sample(11)], [incident]) == ["open 11"])
    #expect(servers.pass(600, [dead, .sample(11)], [incident]) == ["open 10"])
    #expect(servers.pass(600, [slow], [incident]) == [])
    incident.endIndex = 20
    #expect(servers.pass(600, [], [incident]) == ["ended"])
  }

  @Test("Short, excused and earlier troubles give no message, and nor does an idle week")
  func silence() {
    var servers = Servers()
    var excused = Concern.sample(11)
    excused.isExcused = true
    var short = IncidentNews.sample(10, endIndex: 20)
    short.isNotable = false
    #expect(servers.pass(25, [.sample(10), excused]) == [])
    #expect(servers.pass(600, [excused], [short, .sample(1, endIndex: 5)]) == [])
    #expect(servers.queues.allSatisfy { $0.horizon == 20 })
    #expect(servers.pass(7 * 86_400) == [])
  }

  @Test("Planned work that overruns gives an alarm, and a later excuse gives no all-clear")
  func overrun() {
    var servers = Servers()
    var excused = Concern.sample(10)
    excused.isExcused = true
    #expect(servers.pass(600, [excused]) + servers.pass(60, [.sample(10)]) == ["open 10"])
    #expect(servers.pass(600, [excused]) == [])
    #expect(servers.pass(60) == ["ended"])
  }

  @Test("An outage that nobody could report is told afterwards, also while a trouble is open")
  func missed() {
    var servers = Servers()
    #expect(servers.pass(60, [.sample(10)], [.sample(10)]) == ["open 10"])
    #expect(
      servers.pass(600, [.sample(10)], [.sample(10), .sample(12, endIndex: 20)]) == ["ended"])
    #expect(servers.pass(600, [], [.sample(10, endIndex: 30)]) == ["ended"])
  }

  @Test("Flapping makes messages rarer, and never ends them")
  func flapping() {
    var servers = Servers()
    var concern = Concern.sample(10)
    let hours = (0..<3).map { _ in
      (0..<40).flatMap { _ in
        defer {
          concern.index += 1
          concern.occurrences += 1
        }
        return servers.pass(45, [concern]) + servers.pass(45)
      }
    }
    #expect(hours.allSatisfy { (1...4).contains($0.count) }, "\(hours)")
    #expect(servers.pass(300) == ["ended"])
  }

  @Test(
    "Whichever servers restart or cannot send, each alarm and the all-clear come once",
    arguments: [[], [0], [0, 1]] as [Set<Int>], [nil, 0, 1, 2] as [Int?])
  func takeover(cutOff: Set<Int>, restarted: Int?) {
    var servers = Servers()
    servers.cutOff = cutOff
    #expect(servers.pass(100, [.sample(10)], [.sample(10)]) == ["open 10"])
    if let restarted { servers.restart(restarted) }
    #expect(servers.pass(600, [.sample(10)], [.sample(10)]) == [])
    if let restarted { servers.restart(restarted) }
    #expect(servers.pass(600, [], [.sample(10, endIndex: 20)]) == ["ended"])
  }

  @Test("A trouble that got worse after its message is told once, whichever servers restart")
  func worseAfterRecord() {
    let (slow, dead) = (Concern.sample(10, fitness: .slow), Concern.sample(10, fitness: .silent))
    var incident = IncidentNews.sample(10)
    incident.troubles[15] = dead.trouble.key
    for restarted in [[], [0], [0, 1, 2]] {
      var servers = Servers()
      #expect(servers.pass(35, [slow], [.sample(10)]) == ["open 10"])
      for server in restarted { servers.restart(server) }
      #expect(servers.pass(600, [dead], [incident]) == ["open 10"])
      for server in restarted { servers.restart(server) }
      #expect(servers.pass(600, [dead], [incident]) == [])
    }
  }

  @Test("An incident that release 0.7.0 has announced gets no all-clear before its end")
  func inheritedIncident() {
    var servers = Servers()
    var rest = Concern.sample(11)
    rest.isExcused = true
    var incident = IncidentNews.sample(10)
    incident.troubles[11] = rest.trouble.key
    servers.records = [DeliveryRecord(.url, through: 5, open: [10])]
    #expect(servers.pass(600, [rest], [incident]) == [])
    incident.endIndex = 20
    #expect(servers.pass(600, [], [incident]) == ["ended"])
  }

  @Test("An old incident that release 0.7.0 has left out gives no message after the upgrade")
  func oldIncident() {
    var incident = IncidentNews.sample(10, endIndex: 20)
    incident.age = .seconds(86_400)
    var upgraded = Servers()
    #expect(upgraded.pass(600, [], [incident]) == [])

    var waiting = Servers(cutOff: [0, 1, 2])
    #expect(waiting.pass(600, [], [.sample(10, endIndex: 20)]) == [])
    waiting.cutOff = []
    #expect(waiting.pass(600, [], [incident]) == ["ended"], "it has only waited for the receiver")
  }

  @Test("A leader of release 0.7.0 does not make another server repeat its alarm")
  func olderLeader() {
    var servers = Servers(cutOff: [0])
    #expect(servers.pass(100, [.sample(11)]) == ["open 11"])
    servers.records.append(DeliveryRecord(.url, through: 20))
    #expect(servers.pass(600, [.sample(11)]) == [])
    #expect(servers.pass(600) == ["ended"])
  }
}
