import Basics
import Membership
import Testing

@testable import PodNetwork

@Suite struct EncryptionTests {
  private typealias Stage = NodeEncryption.Stage

  private static func key(_ number: Int) -> String {
    String(repeating: "\(number)", count: 42) + "A="
  }

  private func node(_ number: Int, _ stage: Stage, hasKey: Bool = true) -> NodeRange {
    NodeRange(
      node: NodeID(UInt64(number + 1)), number: number, address: "203.0.113.\(number + 1)/24",
      encryption: stage == .plain ? nil : NodeEncryption(stage, key: hasKey ? Self.key(number) : "")
    )
  }

  private func layout(_ own: NodeRange) throws -> NetworkLayout {
    let ranges = try #require(PodRanges("10.244.0.0/16,fd00:10:244::/56"))
    return try #require(NetworkLayout(own, in: ranges, alwaysTunnels: false))
  }

  private func paths(_ one: Stage, _ other: Stage) -> PeerPaths {
    PeerPaths(one, other, haveKeys: one != .plain && other != .plain)
  }

  /// Returns the states after each step that some node can take.
  private func successors(of state: [Stage], isWanted: Bool, proofsPass: Bool = true) -> [[Stage]] {
    state.indices.compactMap { own in
      let peers = state.indices.filter { $0 != own }.map { node($0, state[$0]) }
      guard let step = EncryptionStep.next(after: state[own], among: peers, isWanted: isWanted),
        step.condition == .none || step.condition == .proof && proofsPass
      else { return nil }
      var next = state
      next[own] = step.stage
      return next
    }
  }

  private func reachable(from first: [Stage], isWanted: Bool, proofsPass: Bool = true) -> Set<
    [Stage]
  > {
    var seen: Set = [first]
    var open = [first]
    while let state = open.popLast() {
      open += successors(of: state, isWanted: isWanted, proofsPass: proofsPass)
        .filter { seen.insert($0).inserted }
    }
    return seen
  }

  @Test(
    "From any stages of three nodes, and in any order, a switch ends at its goal",
    arguments: [true, false])
  func convergence(isWanted: Bool) {
    let all = Stage.allCases
    for state in all.flatMap({ a in all.flatMap { b in all.map { [a, b, $0] } } }) {
      let next = successors(of: state, isWanted: isWanted)
      #expect(next.isEmpty == state.allSatisfy { $0 == (isWanted ? .sealed : .plain) }, "\(state)")
      #expect(!next.contains { reachable(from: $0, isWanted: isWanted).contains(state) })
    }
  }

  @Test("A node that is one event behind accepts what its peer sends", arguments: [true, false])
  func noGap(isWanted: Bool) {
    let first: [Stage] = Array(repeating: isWanted ? .plain : .sealed, count: 3)
    for state in reachable(from: first, isWanted: isWanted) {
      for next in successors(of: state, isWanted: isWanted) {
        for (sender, receiver) in [(state, next), (next, state)] {
          let isAccepted =
            paths(sender[0], sender[1]).encryptsPods
            ? !receiver[...1].contains(.plain) : !paths(receiver[0], receiver[1]).isSealed
          #expect(isAccepted, "\(state) to \(next)")
        }
      }
    }
  }

  @Test("Without a proof, the pods stay on their way", arguments: [true, false])
  func noProof(isWanted: Bool) {
    let first: [Stage] = Array(repeating: isWanted ? .plain : .sealed, count: 3)
    let states = reachable(from: first, isWanted: isWanted, proofsPass: false)
    #expect(states.allSatisfy { paths($0[0], $0[1]).encryptsPods != isWanted })
    #expect(states.contains { paths($0[0], $0[1]).encryptsProbes == isWanted })
  }

  @Test(
    "With a sealed node there is no plain way, even if a key is missing",
    arguments: NodeEncryption.Stage.allCases)
  func neverPlain(stage: NodeEncryption.Stage) throws {
    for hasKey in [true, false] {
      let (sealed, other) = (node(0, .sealed, hasKey: hasKey), node(1, stage))
      for (own, peer) in [(sealed, other), (other, sealed)] {
        let layout = try layout(own)
        let routes = layout.ranges[peer.number ?? 0].map(NetworkEntry.encrypted)
        #expect(layout.entries(for: peer) == (hasKey && stage != .plain ? routes : []))
      }
    }
  }

  @Test("On trial, only the probes' addresses take the new way")
  func trial() throws {
    func encrypted(_ stage: Stage) throws -> [String] {
      try layout(node(0, stage)).entries(for: node(1, stage)).compactMap {
        if case .encrypted(let range) = $0 { range.description } else { nil }
      }
    }
    #expect(try encrypted(.testing).first == "10.244.1.255/32")
    #expect(try encrypted(.opening) == ["10.244.1.0/24", "fd00:10:244:1::/64"])
    #expect(try encrypted(.opened) == [] && encrypted(.plain) == [])
  }

  @Test("Connections are forgotten in the one step that moves a direct route to WireGuard")
  func strandedRanges() throws {
    func entries(_ stage: Stage) throws -> Set<NetworkEntry> {
      Set(try layout(node(0, stage)).entries(for: node(1, stage)))
    }
    let stages: [Stage] = [.plain, .testing, .sending, .sealed, .opening, .opened, .plain]
    for (old, new) in zip(stages, stages.dropFirst()) {
      let ranges = StrandedConnections.ranges(from: try entries(old), to: try entries(new))
      let expected: [String] = new == .sending ? ["10.244.1.0/24"] : []
      #expect(ranges.map(\.description) == expected, "\(old) to \(new)")
    }
  }

  @Test("Only the connections that the pods of those ranges answer are forgotten")
  func strandedConnections() throws {
    let listing = """
      udp 17 99 src=10.0.0.9 dst=10.0.0.2 sport=1 dport=53 src=10.244.1.2 dst=10.0.0.2 mark=0
      tcp 6 99 ESTABLISHED src=10.0.0.2 dst=10.244.1.3 src=10.244.1.3 dst=10.0.0.2 [ASSURED]
      udp 17 99 src=10.0.0.2 dst=10.244.0.2 [UNREPLIED] src=10.244.0.2 dst=10.0.0.2 mark=0
      udp 17 99 src=10.244.1.4 dst=192.0.2.1 src=192.0.2.1 dst=10.0.0.2 mark=0
      a notice
      """
    let range = try #require(AddressRange("10.244.1.0/24"))
    let found = StrandedConnections.destinations(in: listing, within: [range])
    #expect(found.map(\.description).sorted() == ["10.244.1.2", "10.244.1.3"])
  }

  @Test("Only what differs is written to the device, and a peer that is gone is removed")
  func device() throws {
    let peers = try layout(node(0, .sealed))
      .wireGuardPeers(among: [node(0, .sealed), node(1, .sealed), node(2, .plain)])
    func changes(key: Int, at host: String) throws -> [String] {
      let dump = """
        secret\t\(Self.key(0))\t8474\toff
        \(Self.key(key))\t(none)\t\(host):8474\t10.244.1.0/24,fd00:10:244:1::/64\t7\t0\t0\t25
        """
      let state = try #require(WireGuardState(dump: dump))
      #expect(state.handshakes == [Self.key(key): 7] && "\(state)".firstRange(of: "secret") == nil)
      return state.changes(toHave: peers).map { $0.joined(separator: " ") }
    }
    let peer = "peer \(Self.key(1)) endpoint 203.0.113.2:8474 persistent-keepalive 25"
    #expect(try changes(key: 1, at: "203.0.113.2") == [])
    #expect(try changes(key: 1, at: "203.0.113.9") == [peer])
    #expect(
      try changes(key: 5, at: "203.0.113.2") == [
        "\(peer) allowed-ips 10.244.1.0/24,fd00:10:244:1::/64", "peer \(Self.key(5)) remove",
      ])
    #expect(WireGuardState(dump: "") == nil)
  }

  @Test("A peer is silent without a first handshake or a new one, whatever their dates are")
  func handshakes() {
    var detector = StaleHandshakeDetector()
    func silent(at seconds: Int, _ handshakes: [String: Int]) -> Set<String> {
      detector.silentPeers(in: handshakes, at: Instant.zero + .seconds(seconds))
    }
    #expect(silent(at: 0, ["new": 0, "dead": 900, "back": 900]) == [])
    #expect(silent(at: 130, ["new": 0, "dead": 900, "back": 5]) == ["new"])
    #expect(silent(at: 200, ["new": 9, "dead": 900, "back": 5]) == ["dead"])
    #expect(silent(at: 201, ["dead": 0]) == ["dead"])
  }

  @Test("Pods make room for WireGuard, and VXLAN's device stays as it is")
  func packetSizes() {
    let usual = PacketSizes(fitting: 1450, path: nil, chosen: nil, encrypting: 1420)
    #expect([usual.pods, usual.encrypted, usual.tunnel, usual.routes] == [1420, 1420, 1450, nil])
    let narrow = PacketSizes(fitting: 1450, path: 1300, chosen: nil, encrypting: 1420)
    #expect([narrow.pods, narrow.encrypted, narrow.routes] == [1300, 1300, 1300])
  }

  @Test("The default encrypts if any address is public")
  func publicAddresses() throws {
    func applies(_ texts: String...) throws -> Bool {
      EncryptionMode.auto.applies(to: try texts.map { try Host(parsing: $0) })
    }
    #expect(
      try !applies(
        "10.0.0.1", "172.31.0.1", "192.168.1.1", "100.64.0.1", "127.0.0.1", "fd00::1", "fe80::1"))
    for text in ["203.0.113.1", "172.32.0.1", "100.128.0.1", "2001:db8::1"] {
      #expect(try applies("10.0.0.1", text))
    }
  }
}
