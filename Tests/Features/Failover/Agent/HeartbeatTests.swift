import Basics
import Membership
import Testing
import Transport

@testable import Agent

/// A node and a server, with clocks of different origins.
private struct HeartbeatPair {
  static let cluster = "00000000000000c1"
  static let node = NodeID(7)
  static let plain = Array("00000000000000c10000000000000007".utf8)

  let server: NodeIdentity
  let serverKey: Digest
  var writer: HeartbeatWriter
  var judge: HeartbeatJudge
  var identity: NodeIdentity
  /// The node's key in the log; nil if it is no member.
  var listedKey: Digest?
  var isListedAsPlain = false
  var nodeTime = Instant.zero + .seconds(5000)
  var serverTime = Instant.zero + .seconds(900)
  var nonce: UInt64 = 0

  init(node: NodeIdentity? = nil) throws {
    server = try NodeIdentity.generate()
    identity = try node ?? NodeIdentity.generate()
    let key = Digest(bytes: server.keyDigest)
    serverKey = try #require(key)
    listedKey = Digest(bytes: identity.keyDigest)
    writer = HeartbeatWriter(cluster: Self.cluster, node: Self.node, identity: identity)
    judge = HeartbeatJudge(cluster: Self.cluster, identity: server, run: 1)
  }

  /// Returns a pair whose heartbeats count.
  static func settled() throws -> HeartbeatPair {
    var pair = try HeartbeatPair()
    let counted = pair.rounds(2)
    try #require(counted == [false, true])
    return pair
  }

  mutating func restartNode() {
    writer = HeartbeatWriter(cluster: Self.cluster, node: Self.node, identity: identity)
  }

  /// Lets a second pass, and returns the datagrams of the next heartbeat.
  mutating func write() -> [[UInt8]] {
    nodeTime += .seconds(1)
    serverTime += .seconds(1)
    nonce += 1
    return writer.beat(to: serverKey, nonce: nonce, at: nodeTime)
  }

  mutating func deliver(_ bytes: [UInt8]) -> HeartbeatJudge.Verdict {
    let (key, isPlain) = (listedKey, isListedAsPlain)
    let senders = HeartbeatJudge.Senders(
      owner: { $0 == key ? Self.node : nil }, isPlain: { $0 == Self.node && isPlain })
    return judge.judge(bytes, from: senders, at: serverTime)
  }

  mutating func counts(_ datagrams: [[UInt8]]) -> [Bool] {
    datagrams.map { deliver($0).alive != nil }
  }

  /// Returns for each of the next heartbeats whether it counts. Answers arrive.
  mutating func rounds(_ count: Int) -> [Bool] {
    (0..<count).map { _ in
      let verdicts = write().map { deliver($0) }
      for answer in verdicts.compactMap(\.answer) { writer.read(answer) }
      return verdicts.contains { $0.alive == Self.node }
    }
  }
}

/// Returns the datagram with each of its bytes changed, cut at each length, and extended.
private func alterations(of bytes: [UInt8]) -> [[UInt8]] {
  var all = [bytes + [0]]
  for place in bytes.indices {
    var changed = bytes
    changed[place] ^= 1
    all += [changed, Array(bytes[..<place])]
  }
  return all
}

@Suite("Heartbeats")
struct HeartbeatTests {
  @Test("A settled heartbeat is one datagram, which counts once and needs no answer")
  func repeated() throws {
    var pair = try HeartbeatPair.settled()
    let (first, second) = (pair.write(), pair.write())
    let counted = pair.counts(second + second + first)
    #expect(counted == [true, false, false])
    let third = pair.write()
    let verdict = pair.deliver(third[0])
    #expect(verdict.alive == HeartbeatPair.node && verdict.answer == nil)
  }

  @Test("A changed heartbeat counts for nothing, and does not spoil the genuine one")
  func changed() throws {
    var pair = try HeartbeatPair.settled()
    let beat = pair.write()
    let (altered, genuine) = (pair.counts(alterations(of: beat[0])), pair.counts(beat))
    #expect(!altered.contains(true))
    #expect(genuine == [true])
  }

  @Test("A heartbeat that was held back for two seconds counts for nothing")
  func late() throws {
    for (delay, expected) in [(1999, true), (2000, false), (3_600_000, false)] {
      var pair = try HeartbeatPair.settled()
      let beat = pair.write()
      pair.serverTime += .milliseconds(delay)
      let counted = pair.counts(beat)
      #expect(counted == [expected])
    }
  }

  @Test("A heartbeat for another server, or sealed by another node, counts for nothing")
  func foreign() throws {
    var pair = try HeartbeatPair.settled()
    // The other server has the same run and the same time.
    var other = try HeartbeatPair(node: pair.identity)
    _ = other.rounds(2)
    let (own, forOther) = (pair.write(), other.write())
    let stranger = try NodeIdentity.generate()
    let secret = try #require(HeartbeatDatagram.Secret(stranger, peer: pair.server.publicKeyDER))
    let fields = try #require(HeartbeatDatagram(own[0]))
    let posed = [fields.bytes(sealedWith: secret), fields.bytes(sealedWith: nil)]
    let counted = pair.counts(forOther + posed + own)
    #expect(counted == [false, false, false, true])
  }

  @Test("After a restart of either side, old heartbeats do not count, and the second new one does")
  func restarts() throws {
    for restartsServer in [false, true] {
      var pair = try HeartbeatPair.settled()
      let old = pair.write()
      _ = pair.counts(old)
      if restartsServer {
        pair.judge = HeartbeatJudge(cluster: HeartbeatPair.cluster, identity: pair.server, run: 2)
      } else {
        pair.restartNode()
        pair.nodeTime = .zero
      }
      let (replayed, counted) = (pair.counts(old), pair.rounds(3))
      #expect(replayed == [false])
      #expect(counted == [false, true, true])
    }
  }

  @Test("A clock that jumps ahead of the other costs one heartbeat, and one that drifts none")
  func clocks() throws {
    let clocks: [WritableKeyPath<HeartbeatPair, Instant>] = [\.nodeTime, \.serverTime]
    for clock in clocks {
      var pair = try HeartbeatPair.settled()
      pair[keyPath: clock] += .seconds(3600)
      let counted = pair.rounds(3)
      #expect(counted == [false, true, true])
      for _ in 0..<50 {
        pair[keyPath: clock] += .milliseconds(100)
        let drifting = pair.rounds(1)
        #expect(drifting == [true])
      }
    }
  }

  @Test("A heartbeat from the future does not count when its time comes")
  func early() throws {
    var pair = try HeartbeatPair.settled()
    pair.nodeTime += .seconds(60)
    let beat = pair.write()
    let first = pair.counts(beat)
    pair.serverTime += .seconds(60)
    let again = pair.counts(beat)
    #expect(first + again == [false, false])
  }

  @Test("A removed key gets neither credit nor an answer, and the node's new key counts")
  func keys() throws {
    var pair = try HeartbeatPair.settled()
    let renewed = try NodeIdentity.generate()
    for listed in [nil, Digest(bytes: renewed.keyDigest)] {
      pair.listedKey = listed
      let beat = pair.write()
      let verdict = pair.deliver(beat[0])
      #expect(verdict.alive == nil && verdict.answer == nil)
    }
    pair.identity = renewed
    pair.restartNode()
    let counted = pair.rounds(2)
    #expect(counted == [false, true])
  }

  @Test("A changed or an old answer does not mislead the sender, and none is larger than its cause")
  func answers() throws {
    var pair = try HeartbeatPair()
    let question = pair.write()[0]
    let verdict = pair.deliver(question)
    let answer = try #require(verdict.answer)
    #expect(answer.count <= question.count)
    for bytes in alterations(of: answer) + [answer] { pair.writer.read(bytes) }
    for _ in 0..<5 {
      let counted = pair.rounds(1)
      #expect(counted == [true])
      pair.writer.read(answer)
    }
  }

  @Test("A server that does not answer, as with 0.7.0, keeps getting plain heartbeats")
  func earlierServer() throws {
    var pair = try HeartbeatPair()
    for _ in 0..<3 {
      let datagrams = pair.write()
      #expect(
        datagrams.filter { $0.starts(with: HeartbeatPair.cluster.utf8) } == [HeartbeatPair.plain])
    }
  }

  @Test("Plain heartbeats count until the log or a sealed one tells of the upgrade, without a gap")
  func earlierNode() throws {
    var pair = try HeartbeatPair()
    let upgraded = pair.counts([HeartbeatPair.plain])
    #expect(upgraded == [false])
    pair.isListedAsPlain = true
    let before = pair.counts([HeartbeatPair.plain, Array("00000000000000c20000000000000007".utf8)])
    #expect(before == [true, false])
    let (during, after) = (pair.rounds(3), pair.counts([HeartbeatPair.plain]))
    #expect(during == [true, true, true])
    #expect(after == [false])
  }
}
