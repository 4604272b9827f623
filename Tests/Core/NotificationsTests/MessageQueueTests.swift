import Basics
import Membership
import Notifications
import Testing

extension IncidentNews {
  /// An incident that began at second `id`.
  static func sample(_ id: UInt64, lasting seconds: Int64? = nil, endIndex: UInt64 = 0) -> Self {
    let began = Timestamp(seconds: 1_800_000_000 + Int64(id))
    var incident = Self(id: id, began: began, impact: "no writes", cause: "n2 did not respond")
    incident.end = seconds.map {
      End(index: endIndex, time: began + .seconds($0), reason: "it did")
    }
    return incident
  }
}

@Suite("Which messages are due")
struct MessageQueueTests {
  private static func queue() -> MessageQueue {
    MessageQueue(DeliveryRecord(.url, through: 5), ownCondition: "notify")
  }

  /// Delivers all that is due at a second, and returns it.
  private func drain(_ queue: inout MessageQueue, _ incidents: [IncidentNews], at second: Int)
    -> [OwnerMessage.News]
  {
    let now = Instant.zero + .seconds(second)
    queue.observe(incidents, at: now)
    var sent: [OwnerMessage.News] = []
    while let news = queue.next(at: now), sent.count < 100 {
      queue.noteDelivery(of: news)
      sent.append(news)
    }
    return sent
  }

  @Test("An incident gives one message after 30 s, and one when its end is final")
  func beginningAndEnd() {
    var queue = Self.queue()
    let open = IncidentNews.sample(10)
    let ended = IncidentNews.sample(10, lasting: 90, endIndex: 20)
    var settling = ended
    settling.end?.isFinal = false
    #expect(drain(&queue, [open], at: 0) + drain(&queue, [open], at: 29) == [])
    #expect(drain(&queue, [open], at: 30) == [.began(open)])
    #expect(drain(&queue, [settling], at: 90) + drain(&queue, [open], at: 95) == [])
    #expect(drain(&queue, [ended], at: 120) == [.ended(ended)])
    #expect(drain(&queue, [ended], at: 125) == [])
    #expect(queue.record == DeliveryRecord(.url, through: 20))
  }

  @Test("Short, planned and earlier incidents give none, and nor does the channel's open failure")
  func silence() {
    var queue = Self.queue()
    var planned = [IncidentNews.sample(11), .sample(12, lasting: 300, endIndex: 21)]
    for place in planned.indices { planned[place].isPlanned = true }
    var own = IncidentNews.sample(13)
    own.condition = "notify"
    let all =
      planned + [own, .sample(10, lasting: 29, endIndex: 20), .sample(1, lasting: 99, endIndex: 5)]
    #expect(drain(&queue, all, at: 0) + drain(&queue, all, at: 999) == [])
    #expect(queue.record.through == 21)
  }

  @Test("Planned work that overruns gives a message, and then also one for its end")
  func overrun() {
    var queue = Self.queue()
    var incident = IncidentNews.sample(10)
    incident.isPlanned = true
    #expect(drain(&queue, [incident], at: 0) == [])
    incident.isPlanned = false
    #expect(drain(&queue, [incident], at: 600) == [])
    #expect(drain(&queue, [incident], at: 630) == [.began(incident)])
    incident = .sample(10, lasting: 700, endIndex: 20)
    incident.isPlanned = true
    #expect(drain(&queue, [incident], at: 730) == [.ended(incident)])
  }

  @Test("Symptoms that fade after their cause has ended give no alarm, but those that stay do")
  func abating() {
    var queue = Self.queue()
    var incident = IncidentNews.sample(10)
    incident.isAbating = true
    #expect(drain(&queue, [incident], at: 0) + drain(&queue, [incident], at: 100) == [])
    incident.isAbating = false
    #expect(drain(&queue, [incident], at: 125) == [.began(incident)])
  }

  @Test(
    "No message is lost, and only a change of leader repeats one",
    arguments: 1...40 as ClosedRange<UInt64>)
  func atLeastOnce(seed: UInt64) {
    var state = seed
    func random(below limit: UInt64) -> UInt64 {
      state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
      return (state >> 33) % limit
    }
    // Seconds are indexes here. Several incidents end with one event.
    let plans = (1...8 as ClosedRange<UInt64>).map {
      (id: $0 * 10, end: 100 + 50 * random(below: 4))
    }
    var servers = [Self.queue(), Self.queue()]
    var recorded = servers[0].record
    var leader = 0
    var changes = 0
    var received: [String] = []
    for second in stride(from: 0, through: 600 as UInt64, by: 5) {
      let now = Instant.zero + .seconds(second)
      let incidents = plans.filter { $0.id <= second }.map { id, end in
        var incident = IncidentNews.sample(
          id, lasting: end <= second ? Int64(end - id) : nil, endIndex: end)
        incident.end?.isFinal = second >= end + 20
        return incident
      }
      for place in servers.indices {
        servers[place].adopt(recorded)
        servers[place].observe(incidents, at: now)
      }
      guard let news = servers[leader].next(at: now), second > 400 || random(below: 3) > 0 else {
        continue
      }
      let message = OwnerMessage(news, cluster: "c", sender: "n1")
      received.append("\(message.state) \(message.incident?.id ?? 0)")
      if seed.isMultiple(of: 2), second < 400, random(below: 5) == 0 {
        servers[leader] = Self.queue()
        leader = 1 - leader
        changes += 1
      } else {
        servers[leader].noteDelivery(of: news)
        recorded = servers[leader].record
      }
    }
    for (id, end) in plans where end - id >= 30 {
      let last = received.last { $0.hasSuffix(" \(id)") }
      #expect(last == "ended \(id)")
    }
    #expect(changes > 0 || Set(received).count == received.count)
    #expect(recorded.open == [])
  }
}
