import NIOCore
import NIOPosix
import NIOSSL
import Synchronization
import Testing

@testable import Transport

/// A node with links. It admits peers by a table of keys, and its greeting is its own number.
final class LinkNode: Sendable {
  let id: UInt64
  let identity: NodeIdentity
  let links: PeerLinks
  let events = Recorder<LinkEvent>()
  let members: Members

  /// The keys that may connect; shared by all nodes of a test.
  final class Members: Sendable {
    let keys = Mutex<[[UInt8]: UInt64]>([:])

    func admit(_ key: [UInt8]) -> PeerAdmission {
      keys.withLock { keys in
        if let peer = keys[key] { return .accept(peer: peer) }
        return .refuse(reply: Array("you were removed at 1043".utf8), reason: "not a member")
      }
    }
  }

  init(
    _ id: UInt64, _ members: Members, identity: NodeIdentity? = nil,
    limits: LinkLimits = LinkLimits.longTimeout, group: any EventLoopGroup = loops
  ) throws {
    self.id = id
    let identity = try identity ?? NodeIdentity.generate()
    self.identity = identity
    self.members = members
    members.keys.withLock { $0[identity.keyDigest] = id }
    let events = events
    links = try PeerLinks(
      identity: identity, group: group, limits: limits, random: SystemRandomNumberGenerator(),
      greeting: { Array("node \(id)".utf8) },
      admit: { key, _ in members.admit(key) },
      onEvent: { events.record($0) })
  }

  func target(_ address: HostPort) -> PeerTarget {
    PeerTarget(id: id, address: address, keyDigest: identity.keyDigest)
  }

  func opened(_ peer: UInt64, _ direction: LinkDirection, times: Int = 1) async {
    await events.wait { facts in
      facts.count {
        if case .opened(peer, direction) = $0 { true } else { false }
      } >= times
    }
  }

  func closed(_ peer: UInt64, _ direction: LinkDirection) async throws -> LinkCloseReason {
    try await events.first {
      if case .closed(peer, direction, let reason) = $0 { reason } else { nil }
    }
  }

  /// Returns all frames received from a peer so far.
  func frames(_ peer: UInt64) -> [LinkFrame] {
    events.facts.flatMap { event -> [LinkFrame] in
      if case .frames(peer, let frames) = event { frames } else { [] }
    }
  }

  func waitForFrames(_ count: Int, from peer: UInt64) async {
    await events.wait { facts in
      var seen = 0
      for case .frames(peer, let frames) in facts { seen += frames.count }
      return seen >= count
    }
  }
}

let loopback = HostPort("127.0.0.1", 0)

func frame(_ text: String, group: UInt8 = 0) -> LinkFrame {
  LinkFrame(group: group, payload: Array(text.utf8))
}

@Suite(.timeLimit(.minutes(10))) struct PeerLinksTests {
  let members = LinkNode.Members()

  @Test("two members greet each other, and each sends frames on a connection of its own")
  func bothWays() async throws {
    let one = try LinkNode(1, members)
    let two = try LinkNode(2, members)
    let oneAddress = try await one.links.listen(on: loopback)
    let twoAddress = try await two.links.listen(on: HostPort("::1", 0))
    one.links.setPeers([two.target(twoAddress)])
    two.links.setPeers([one.target(oneAddress)])
    await one.opened(2, .outbound)
    await two.opened(1, .outbound)
    one.links.send([frame("a", group: 0), frame("b", group: 7)], to: 2)
    two.links.send(frame("c", group: 253), to: 1)
    await two.waitForFrames(2, from: 1)
    await one.waitForFrames(1, from: 2)
    #expect(two.frames(1) == [frame("a", group: 0), frame("b", group: 7)])
    #expect(one.frames(2) == [frame("c", group: 253)])
    await one.links.shutdown()
    #expect(try await two.closed(1, .inbound) == .endOfStream)
    #expect(try await two.closed(1, .outbound) == .endOfStream)
    #expect(try await one.closed(2, .inbound) == .shutdown)
    await two.links.shutdown()
  }

  @Test("many frames arrive whole, each group's in order, small ones and ones near the limit")
  func order() async throws {
    let one = try LinkNode(1, members)
    let two = try LinkNode(2, members)
    one.links.setPeers([two.target(try await two.links.listen(on: loopback))])
    await one.opened(2, .outbound)
    var sent: [LinkFrame] = []
    for number in 0..<2000 {
      let size = number % 97 == 0 ? 300_000 : number % 50 + 1
      let payload = [UInt8](repeating: UInt8(number & 255), count: size)
      sent.append(LinkFrame(group: UInt8(number % 254), payload: payload))
    }
    for start in stride(from: 0, to: sent.count, by: 13) {
      one.links.send(Array(sent[start..<min(start + 13, sent.count)]), to: 2)
    }
    let large = LinkFrame(payload: [UInt8](repeating: 9, count: 16 << 20))
    one.links.send(large, to: 2)
    await two.waitForFrames(sent.count + 1, from: 1)
    // Compared outside #expect, which would print every byte.
    let received = two.frames(1)
    let membershipIsIntact =
      received.filter { $0.group == 0 } == (sent + [large]).filter { $0.group == 0 }
    let restIsIntact = received.filter { $0.group > 0 } == sent.filter { $0.group > 0 }
    #expect(membershipIsIntact && restIsIntact)
    #expect(one.links.counters.framesSent == UInt64(sent.count + 1))
    #expect(two.links.counters.framesReceived == UInt64(sent.count + 1))
    await one.links.shutdown()
    await two.links.shutdown()
  }

  @Test(
    "after a lost connection the link reopens by itself, and no older frame follows a newer one")
  func reconnects() async throws {
    let one = try LinkNode(1, members)
    let two = try LinkNode(2, members)
    one.links.setPeers([two.target(try await two.links.listen(on: loopback))])
    var number = 0
    for round in 1...5 {
      await one.opened(2, .outbound, times: round)
      await two.opened(1, .inbound, times: round)
      let before = two.frames(1).count
      for _ in 0..<100 {
        one.links.send(frame("\(number)"), to: 2)
        number += 1
      }
      await two.waitForFrames(before + 1, from: 1)
      two.links.close(1)
    }
    await one.opened(2, .outbound, times: 6)
    let numbers = two.frames(1).compactMap { Int(String(decoding: $0.payload, as: UTF8.self)) }
    #expect(numbers == numbers.sorted())
    #expect(Set(numbers).count == numbers.count)
    await one.links.shutdown()
    await two.links.shutdown()
  }

  @Test("a peer that starts later is reached without another setPeers")
  func lateStart() async throws {
    let one = try LinkNode(1, members)
    let two = try LinkNode(2, members)
    let address = try await deadAddress()
    one.links.setPeers([two.target(address)])
    // A busy machine may add attempts that time out.
    await one.events.wait { facts in
      facts.count {
        if case .unreachable(2, let reason, _) = $0 { reason.label == "refused" } else { false }
      } >= 3
    }
    try await two.links.listen(on: address)
    await one.opened(2, .outbound)
    await one.links.shutdown()
    await two.links.shutdown()
  }

  @Test("a server with another key than the pinned one gets no link")
  func wrongKey() async throws {
    let one = try LinkNode(1, members)
    let impostor = try LinkNode(3, members)
    let two = try LinkNode(2, members)
    one.links.setPeers([two.target(try await impostor.links.listen(on: loopback))])
    let reason = try await one.events.first {
      if case .unreachable(2, let reason, _) = $0 { reason } else { nil }
    }
    #expect(reason.label == "unexpectedKey")
    let turnedAway = try await impostor.events.first {
      if case .notAdmitted(_, let reason) = $0 { reason } else { nil }
    }
    #expect(turnedAway.label != "no-greeting")
    await one.links.shutdown()
    await impostor.links.shutdown()
  }

  @Test("a node that its peer does not admit gets a reply and no link")
  func refused() async throws {
    let one = try LinkNode(1, members)
    let two = try LinkNode(2, members)
    members.keys.withLock { $0[one.identity.keyDigest] = nil }
    one.links.setPeers([two.target(try await two.links.listen(on: loopback))])
    let reply = try await one.events.first {
      if case .refused(2, let reply) = $0 { reply } else { nil }
    }
    #expect(String(decoding: reply, as: UTF8.self) == "you were removed at 1043")
    let reason = try await two.events.first {
      if case .notAdmitted(_, let reason) = $0 { reason } else { nil }
    }
    #expect(reason == .refusedPeer("not a member"))
    #expect(one.links.counters.opened == 0)
    #expect(two.links.counters.opened == 0)
    members.keys.withLock { $0[one.identity.keyDigest] = 1 }
    await one.opened(2, .outbound)
    await one.links.shutdown()
    await two.links.shutdown()
  }

  @Test("connections of a removed key are closed after queued frames are sent")
  func revalidate() async throws {
    let one = try LinkNode(1, members)
    let two = try LinkNode(2, members)
    let oneAddress = try await one.links.listen(on: loopback)
    one.links.setPeers([two.target(try await two.links.listen(on: loopback))])
    two.links.setPeers([one.target(oneAddress)])
    await one.opened(2, .outbound)
    await one.opened(2, .inbound)
    await two.opened(1, .inbound)
    let departed = two.identity.keyDigest
    _ = members.keys.withLock { $0.removeValue(forKey: departed) }
    let parting = (0..<200).map { frame("last words \($0)") }
    one.links.send(parting, to: 2)
    one.links.revalidate { $0 != departed }
    #expect(try await one.closed(2, .outbound) == .keyNotAllowed)
    #expect(try await one.closed(2, .inbound) == .keyNotAllowed)
    await two.waitForFrames(parting.count, from: 1)
    #expect(two.frames(1) == parting)
    #expect(try await two.closed(1, .inbound) == .endOfStream)
    _ = try await two.events.first {
      if case .refused(1, let reply) = $0 { reply } else { nil }
    }
    await one.links.shutdown()
    await two.links.shutdown()
  }

  @Test(
    "frames without a link or room are dropped and reported, and those queued before still arrive")
  func bounds() async throws {
    var limits = LinkLimits.longTimeout
    limits.queueFrames = 10
    let one = try LinkNode(1, members, limits: limits)
    let two = try LinkNode(2, members)
    one.links.send(frame("nobody"), to: 9)
    let unknown = try await one.events.first { if case .dropped(9, let n) = $0 { n } else { nil } }
    #expect(unknown == 1)
    one.links.setPeers([two.target(try await two.links.listen(on: loopback))])
    await one.opened(2, .outbound)
    // One call is queued as a whole, so nothing is sent while it is counted.
    let batch = (0..<25).map { frame("\($0)") }
    one.links.send(batch, to: 2)
    let dropped = try await one.events.first { if case .dropped(2, let n) = $0 { n } else { nil } }
    #expect(dropped == 15)
    await two.waitForFrames(10, from: 1)
    #expect(two.frames(1) == Array(batch[..<10]))
    #expect(one.links.counters.framesDropped == 1 + 15)
    await one.links.shutdown()
    await two.links.shutdown()
  }

  @Test("only frames that are too large, empty or of a reserved group are dropped and reported")
  func unsendable() async throws {
    var limits = LinkLimits.longTimeout
    limits.frameBytes = 500
    let one = try LinkNode(1, members, limits: limits)
    let two = try LinkNode(2, members, limits: limits)
    one.links.setPeers([two.target(try await two.links.listen(on: loopback))])
    await one.opened(2, .outbound)
    let largest = LinkFrame(group: 253, payload: [UInt8](repeating: 1, count: 500))
    one.links.send(
      [
        LinkFrame(payload: [UInt8](repeating: 1, count: 501)), LinkFrame(payload: []),
        LinkFrame(group: 254, payload: [1]), LinkFrame(group: 255, payload: [1]), largest,
      ], to: 2)
    let dropped = try await one.events.first { if case .dropped(2, let n) = $0 { n } else { nil } }
    #expect(dropped == 4)
    await two.waitForFrames(1, from: 1)
    #expect(two.frames(1) == [largest])
    await one.links.shutdown()
    await two.links.shutdown()
  }

  @Test("a removed peer gets its queued frames before its link is closed")
  func dismissed() async throws {
    // On one thread nothing is read while frames are sent, and they are more than the kernel
    // buffers. So most of them are still queued when the peer is removed.
    let thread = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    let one = try LinkNode(1, members, group: thread)
    let two = try LinkNode(2, members, group: thread)
    one.links.setPeers([two.target(try await two.links.listen(on: loopback))])
    await one.opened(2, .outbound)
    let parting = (0..<50).map { LinkFrame(payload: [UInt8](repeating: UInt8($0), count: 1 << 20)) }
    one.links.send(parting, to: 2)
    one.links.setPeers([])
    #expect(try await one.closed(2, .outbound) == .closedByOwner)
    await two.waitForFrames(parting.count, from: 1)
    let intact = two.frames(1) == parting
    #expect(intact)
    #expect(try await two.closed(1, .inbound) == .endOfStream)
    await one.links.shutdown()
    await two.links.shutdown()
    try await thread.shutdownGracefully()
  }

  @Test("a second connection of one peer replaces the first")
  func replaced() async throws {
    let one = try LinkNode(1, members)
    let again = try LinkNode(1, members, identity: one.identity)
    let two = try LinkNode(2, members)
    let target = two.target(try await two.links.listen(on: loopback))
    one.links.setPeers([target])
    await two.opened(1, .inbound)
    again.links.setPeers([target])
    #expect(try await two.closed(1, .inbound) == .replaced)
    await one.links.shutdown()
    await again.links.shutdown()
    await two.links.shutdown()
  }
}

extension LinkLimits {
  /// Limits that a busy machine can keep.
  static var longTimeout: LinkLimits {
    var limits = LinkLimits()
    limits.greetingTimeout = .seconds(60)
    return limits
  }
}
