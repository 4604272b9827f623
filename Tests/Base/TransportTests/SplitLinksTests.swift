import Dispatch
import NIOCore
import NIOPosix
import Synchronization
import Testing

@testable import Transport

/// A node with two event loops. As in an agent, a frame of group 0 has its effect on the side loop
/// only after a task on each loop.
private final class SplitNode: Sendable {
  let identity: NodeIdentity
  let links: SplitLinks
  let loop: any EventLoop
  private let group = MultiThreadedEventLoopGroup(numberOfThreads: 2)
  /// The texts of all frames, in the order of their effects on the side loop.
  let texts = Recorder<String>()
  let events = Recorder<LinkEvent>()

  init(_ id: UInt64, _ members: LinkNode.Members) throws {
    let identity = try NodeIdentity.generate()
    self.identity = identity
    members.keys.withLock { $0[identity.keyDigest] = id }
    let loop = group.next()
    let sideLoop = group.next()
    let texts = texts
    let events = events
    self.loop = loop
    @Sendable func record(_ payload: [UInt8]) {
      texts.record(String(decoding: payload, as: UTF8.self))
    }
    links = try SplitLinks(
      identity: identity, loop: loop, sideLoop: sideLoop, limits: .longTimeout,
      random: SystemRandomNumberGenerator(), greeting: { [1] },
      admit: { key, _ in members.admit(key) },
      onEvent: { event in
        guard case .frames(_, let frames) = event else { return events.record(event) }
        loop.execute { sideLoop.execute { for frame in frames { record(frame.payload) } } }
      },
      onSideEvent: { event in
        guard case .frames(_, let payloads) = event else { return }
        for payload in payloads { record(payload) }
      })
  }

  func dial(_ id: UInt64, _ identity: NodeIdentity, at address: HostPort) async {
    links.setPeers([PeerTarget(id: id, address: address, keyDigest: identity.keyDigest)])
    await events.wait {
      $0.contains { if case .opened(id, .outbound) = $0 { true } else { false } }
    }
  }

  /// Sends frames of the side group until one has taken the side link.
  func useSideLink(to other: SplitNode, _ id: UInt64) async {
    while other.links.sideCounters.framesReceived == 0, !Task.isCancelled {
      let count = other.texts.facts.count
      links.sendAside([Array("hello".utf8)], to: id)
      await other.texts.wait { $0.count > count }
    }
  }

  func stop() async throws {
    await links.shutdown()
    try await group.shutdownGracefully()
  }
}

@Suite(.timeLimit(.minutes(10))) struct SplitLinksTests {
  let members = LinkNode.Members()

  @Test("Frames on the side link keep their order, and overtake no frame of the main link")
  func order() async throws {
    let one = try SplitNode(1, members)
    let two = try SplitNode(2, members)
    await one.dial(2, two.identity, at: try await two.links.listen(on: loopback))
    await one.useSideLink(to: two, 2)
    let greetings = two.texts.facts.count
    let before = two.links.sideCounters.framesReceived

    // The receiver's main loop stands still until all has arrived on the side link.
    let release = DispatchSemaphore(value: 0)
    two.loop.execute { release.wait() }
    for number in 0..<50 {
      one.links.send([frame("main \(number)")], to: 2)
      one.links.sendAside([Array("side \(number)".utf8)], to: 2)
    }
    while two.links.sideCounters.framesReceived < before + 50, !Task.isCancelled {
      await Task.yield()
    }
    release.signal()

    let texts = await two.texts.wait { $0.count == greetings + 100 }
    #expect(texts.filter { $0.hasPrefix("side") } == (0..<50).map { "side \($0)" })
    for number in 0..<50 {
      let main = try #require(texts.firstIndex(of: "main \(number)"))
      #expect(try main < #require(texts.firstIndex(of: "side \(number)")))
    }
    #expect(!two.events.facts.contains { if case .notAdmitted = $0 { true } else { false } })
    try await one.stop()
    try await two.stop()
  }

  @Test("A peer of release 0.5.0 gets neither stamps nor a side link, and is understood")
  func olderPeer() async throws {
    let new = try SplitNode(1, members)
    let old = try LinkNode(2, members)
    await new.dial(2, old.identity, at: try await old.links.listen(on: loopback))
    new.links.send([frame("a")], to: 2)
    new.links.sendAside([Array("b".utf8)], to: 2)
    await old.waitForFrames(2, from: 1)
    #expect(old.frames(1) == [frame("a"), frame("b", group: 1)])
    #expect(new.links.sideCounters.dials == 0)

    let address = try await new.links.listen(on: loopback)
    old.links.setPeers([PeerTarget(id: 1, address: address, keyDigest: new.identity.keyDigest)])
    await old.opened(1, .outbound)
    old.links.send([frame("c"), frame("d", group: 1)], to: 1)
    #expect(await new.texts.wait { $0.count == 2 } == ["c", "d"])
    await old.links.shutdown()
    try await new.stop()
  }

  @Test("A key without a main link gets no side link")
  func stranger() async throws {
    let node = try SplitNode(1, members)
    let address = try await node.links.listen(on: loopback)
    let identity = try NodeIdentity.generate()
    members.keys.withLock { $0[identity.keyDigest] = 2 }
    let events = Recorder<LinkEvent>()
    let side = try PeerLinks(
      identity: identity, group: loops, role: .side, limits: .longTimeout,
      random: SystemRandomNumberGenerator(), greeting: { [0] }, admit: { _, _ in .accept(peer: 1) },
      onEvent: { events.record($0) })
    side.setPeers([PeerTarget(id: 1, address: address, keyDigest: node.identity.keyDigest)])
    let first = await events.wait { !$0.isEmpty }.first
    #expect({ if case .refused = first { true } else { false } }())
    await side.shutdown()
    try await node.stop()
  }

  @Test("A frame waits for its stamp, and is lost once later frames have taken the main link")
  func gate() {
    var gate = StampGate()
    #expect(gate.receive([1], stamp: 7).isEmpty && gate.receive([2], stamp: 9).isEmpty)
    #expect(gate.reach(7) == [[1]] && gate.waitingBytes == 1)
    // The stamp 9 was dropped by a full queue.
    #expect(gate.reach(10) == [[2]])
    #expect(gate.receive([3], stamp: 9) == [[3]])
    gate.forgetStamps()
    #expect(gate.receive([4], stamp: 10).isEmpty && gate.receive([5], stamp: 11).isEmpty)
    #expect(gate.reach(11) == [[5]] && gate.waitingBytes == 0)
  }
}
