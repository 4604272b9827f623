import Basics
import Fakes
import FeatureKit
import Membership
import NodeKit
import NotificationsFeature
import Platform
import Rules
import Testing

@Suite("Messages to the owner")
struct NotifyTests {
  private static let url = "http://receiver.test/the-topic"

  private func bench(_ node: FakeNode) -> KeeperBench {
    KeeperBench(Notify(node).keepers(for: .controlPlane(node)), clock: node.machine.clock)
  }

  private func attempts(_ node: FakeNode) -> Int {
    node.machine.calls.value.count { $0.name.hasPrefix("curl") }
  }

  private func answer(_ text: String?, on node: FakeNode) {
    node.machine.facts.withLock { $0["receiver answers"] = text }
  }

  @Test("A 429 is obeyed, a lasting failure is a condition, and the message arrives afterwards")
  func busyReceiver() async throws {
    try await FakeNode.with { node in
      node.set("notify.to", url: Self.url)
      node.setIncident(hasEnded: true)
      answer("HTTP/1.1 429 No\r\nRetry-After: 120\r\n\r\nnot for the-topic", on: node)
      let bench = bench(node)
      await bench.pass(.seconds(80))
      #expect(bench.alerts == [])
      node.applied.advance(to: 99)
      await bench.pass(.seconds(50))
      #expect(attempts(node) == 1)
      #expect(
        bench.alerts == [
          "on n1, muster cannot send messages to notify.to: the receiver answered with the "
            + "status 429"
        ])
      #expect(node.setup.value.deliveries.isEmpty)

      answer(nil, on: node)
      await bench.pass(.seconds(300))
      #expect(attempts(node) == 2 && bench.alerts == [])
      #expect(node.setup.value.deliveries[.url]?.value == DeliveryRecord(.url, through: 20))
    }
  }

  @Test("A failure of curl is reported without the URL")
  func secret() async throws {
    try await FakeNode.with { node in
      node.set("notify.to", url: Self.url)
      node.setIncident(hasEnded: true)
      node.machine.facts.withLock { $0["curl says"] = "Could not resolve host: receiver.test" }
      let bench = bench(node)
      await bench.pass(.seconds(100))
      #expect(bench.alerts.count == 1 && bench.alerts[0].hasSuffix("resolve host: ***"))
    }
  }

  @Test("A follower sends after the leader's turn, and nothing that the log has as delivered")
  func takeover() async throws {
    try await FakeNode.with { node in
      node.set("notify.to", url: Self.url)
      node.setIncident(hasEnded: false)
      node.owner.withLock { $0.isLeading = false }
      let first = bench(node)
      await first.pass(.seconds(40))
      #expect(attempts(node) == 0)
      await first.pass(.seconds(10))
      #expect(attempts(node) == 1)
      node.owner.withLock { $0.isLeading = true }

      let second = bench(node)
      await second.pass(.seconds(300))
      #expect(attempts(node) == 1)
      node.set("notify.to", url: Self.url + "2", at: 1000)
      await second.pass(.seconds(40))
      #expect(attempts(node) == 2, "a new receiver gets the open incident")
    }
  }

  @Test("A message that some hooks have taken is recorded, and only its sender repeats the rest")
  func partialHook() async throws {
    try await FakeNode.with { node in
      func runs() -> Int { node.machine.calls.value.count { $0.name == "hook open" } }
      node.setIncident(hasEnded: false)
      node.owner.withLock { ($0.hooksStart, $0.hookError) = (1, PartialDelivery("20-sms failed")) }
      let sender = bench(node)
      await sender.pass(.seconds(200))
      #expect(node.setup.value.deliveries[.hook]?.value.open == [10])
      #expect(runs() > 2 && sender.alerts.count == 1)

      let before = runs()
      await bench(node).pass(.seconds(300))
      #expect(runs() == before, "another server leaves it alone")
      node.owner.withLock { $0.hookError = nil }
      await sender.pass(.seconds(300))
      #expect(runs() == before + 1 && sender.alerts == [])
    }
  }

  @Test("Alertmanager hears of an open incident each minute, and the log only once")
  func reminders() async throws {
    try await FakeNode.with { node in
      node.set("notify.to", url: "http://receiver.test/api/v2/alerts")
      node.setIncident(hasEnded: false)
      await bench(node).pass(.seconds(600))
      #expect((10...11).contains(attempts(node)))
      #expect(node.machine.calls.value.count { $0.name == "append" } == 1)
    }
  }

  @Test(
    "A server without a quorum sends once, unless another one has a quorum or has sent",
    arguments: [(nil, 1), ("waits", 1), ("hasSent", 0), ("hasQuorum", 0)] as [(String?, Int)])
  func noQuorum(peer: String?, messages: Int) async throws {
    try await FakeNode.with { node in
      node.set("notify.to", url: Self.url)
      node.log.admit(2)
      if let peer {
        node.answers.replace(by: [API.quorumNews.path: try JSON.encode(["url": peer])])
      }
      node.owner.withLock { $0.hasQuorum = false }
      let bench = bench(node)
      await bench.pass(.seconds(29))
      #expect(attempts(node) == 0)
      await bench.pass(.seconds(6))
      #expect(attempts(node) == messages)
      await bench.pass(.seconds(900))
      #expect(attempts(node) == messages)
      node.owner.withLock { $0.hasQuorum = true }
      await bench.pass(.seconds(60))
      #expect(attempts(node) == 2 * messages, "an alarm gets its all-clear")
    }
  }

  @Test("With messages, only an outage stops the pings", arguments: ["worker", "writes", "notify"])
  func pingBesideMessages(condition: String) async throws {
    try await FakeNode.with { node in
      for key in ["notify.to", "notify.ping"] { node.set(key, url: Self.url) }
      node.setIncident(hasEnded: false, condition: condition)
      let pings = Notify(node).keepers(for: .controlPlane(node)).filter {
        $0.condition == Ping.condition
      }
      await KeeperBench(pings, clock: node.machine.clock).pass(.seconds(50))
      #expect(attempts(node) == (condition == "worker" ? 1 : 0))
    }
  }

  @Test("The ping comes each minute, but not during an incident or without a quorum")
  func ping() async throws {
    try await FakeNode.with { node in
      node.set("notify.ping", url: Self.url)
      let bench = bench(node)
      await bench.pass(.seconds(25))
      #expect(attempts(node) == 0, "a new leader does not know its servers' disks yet")
      await bench.pass(.seconds(170))
      #expect(attempts(node) == 3)
      node.setIncident(hasEnded: false)
      await bench.pass(.seconds(170))
      node.setIncident(hasEnded: true)
      node.owner.withLock { $0.hasQuorum = false }
      await bench.pass(.seconds(170))
      #expect(attempts(node) == 3)
      node.owner.withLock { $0.hasQuorum = true }
      node.setIncident(hasEnded: false, condition: "notify-ping")
      await bench.pass(.seconds(10))
      #expect(attempts(node) == 4, "its own failure does not stop it")
    }
  }
}
