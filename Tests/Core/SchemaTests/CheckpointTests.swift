import Basics
import Membership
import Raft
import TestSupport
import Testing

@testable import Replication

@Suite("Stored states")
struct CheckpointTests {
  /// A state in which everything is set that can be.
  private var fullState: Cluster {
    let time = Timestamp(milliseconds: 1_760_000_000_000)
    let attribution = Attribution(
      command: Samples.command, fingerprint: 7, actor: "root@n1", reason: "drill")
    let record = NodeRecord(
      id: NodeID(0xfeed), name: "n1", role: .controlPlane,
      endpoints: Endpoints(
        cluster: Address("10.0.0.1:25000")!, datastore: Address("[fd00::1]:19001"),
        apiserver: Address("10.0.0.1:16443"), extra: [Address("192.168.1.1:25000")!]),
      key: Samples.digest(0x40), failureDomain: "rack-1", version: "0.1.0")
    var other = record
    other.id = NodeID(2)
    other.name = "n2"
    other.role = .worker
    other.endpoints = Endpoints(cluster: Address("10.0.0.2:25000")!)
    var member = Member(
      record: record, joined: time, joinIndex: 1, token: TokenID(5), datastoreRole: .voter,
      apiserverReady: true, suspectedSince: time, suspicions: [time, time], endpointIndex: 9)
    member.replicaLostSince = time
    member.maintenance = .init(index: 8, since: time, until: time)
    member.voteLentTo = NodeID(2)
    member.roleIndex = 6
    member.certificates = [.init(subject: "/CN=a", expires: time, index: 5)]
    let issued = TokenIssued(
      id: TokenID(5),
      secrets: [.init(hash: Samples.digest(0x50), roles: [.controlPlane, .worker])], uses: 3,
      expires: time)
    return Cluster(
      id: Samples.cluster, incarnation: 2, formed: time,
      nodes: [
        member,
        Member(
          record: other, joined: time, joinIndex: 3, state: .left(index: 8, time: time),
          endpointIndex: 3),
      ],
      departed: departed(at: time),
      tokens: [
        Token(
          issued: issued, index: 2, time: time, actor: "a",
          redemptions: [.init(node: NodeID(2), name: "n2", index: 3, time: time)],
          revocation: .init(index: 4, time: time, actor: "b"))
      ], leader: NodeID(0xfeed), term: 4,
      joint: JointConfiguration(outgoing: [NodeID(0xfeed)], attribution: attribution, index: 6),
      departure: Departure(
        node: NodeID(3), kind: .remove, forced: true, attribution: attribution, index: 6,
        settled: true),
      policy: Policy(
        voters: 7, standbys: 0, suspectAfter: 3000, recoverAfter: 4000, spread: false,
        datastoreLimit: 4096),
      policyIndex: 5,
      datastore: DatastoreFounding(index: 7, voters: [NodeID(2), NodeID(0xfeed)]),
      lastBackup: Timestamp(milliseconds: 1_700_000_000_123),
      recovery: RecoveryMark(incarnation: 2, index: 8), rotation: Samples.rotation,
      setup: fullSetup,
      troubles: TroubleState(
        open: [OpenTrouble(Samples.trouble, at: 9)],
        recent: [.init(Samples.trouble.key, at: time, isNewFailure: true)]),
      eventFormat: 2,
      lastIndex: 1 << 40, lastTime: time, endpointIndex: 9,
      recentCommands: RecentCommands(
        restoring: [
          .init(command: Samples.command, fingerprint: .max, first: 2, latest: 3, time: time)
        ], forgottenUntil: time))
  }

  private func departed(at time: Timestamp) -> [DepartedNode] {
    [
      DepartedNode(
        node: NodeID(3), name: "ü", key: Samples.digest(0x60), how: .removed(forced: true),
        index: 7, time: time, actor: "root@n1", reason: ""),
      DepartedNode(
        node: NodeID(4), name: "n4", key: Samples.digest(0x70), how: .clusterSuperseded,
        index: 9, time: time, actor: "root@m1", reason: "all lost"),
      DepartedNode(
        node: NodeID(5), name: "n5", key: Samples.digest(0x80), how: .replaced(by: NodeID(6)),
        index: 10, time: time, actor: "token 1f0c", reason: ""),
      DepartedNode(
        node: NodeID(7), name: "n7", key: Samples.digest(0x90), how: .lostInRecovery,
        index: 11, time: time, actor: "root@n1", reason: "fire"),
    ]
  }

  private var fullSetup: KubernetesSetup {
    var setup = KubernetesSetup()
    setup.since = 3
    setup.settings = ["a": .init("1", at: 3), "b": .init("", at: 5)]
    setup.rollout = Rollout(Samples.plan, at: 7)
    setup.rollout?.position = Samples.position
    setup.rollout?.positionIndex = 9
    setup.ownFlags = [NodeID(2): .init([Setting("kubelet.v", "0a1b2c3d")], at: 4)]
    setup.nodeRanges = [3: .init(Samples.encryptedRange, at: 5)]
    setup.users = ["deploy": .init(Samples.user, at: 6)]
    setup.failover.apply(.down(NodeID(2), since: Timestamp(milliseconds: 5)), at: 6)
    setup.failover.apply(.fenced(NodeID(2), outage: 6), at: 7)
    setup.failover.apply(.addressAssigned(Samples.holder), at: 9)
    var earlier = RoundOutcome(after: 1, time: Samples.roundStart.regular)
    earlier.saved = ["pvc-9", "pvc-2"].map { SavedData($0, at: earlier.time) }
    setup.ancestors = [Ancestor(ClusterID(.max), upTo: 1, at: earlier.time, goesOn: true)]
    let volumeEvents: [VolumeEvent] = [
      .backupEnded(earlier), .placed(Samples.placement), .backupEnded(Samples.checkedOutcome),
      .moving(Samples.groupedTransfer), .advanced(Samples.transferStep),
      .backupBegun(Samples.roundStart),
    ]
    for (index, event) in zip(2..., volumeEvents) { setup.volumes.apply(event, at: UInt64(index)) }
    setup.deliveries[.hook] = .init(DeliveryRecord(.hook, through: 2, open: [1]), at: 3)
    setup.archive.apply(.forgotten(key: "/registry/secrets/shop/key", through: 77), at: 3)
    setup.archive.apply(.undoEnded(after: 2, problem: "it ended"), at: 4)
    setup.archive.apply(.undoBegun(Samples.undo), at: 5)
    return setup
  }

  @Test("The full state has a value for every property, so that no test misses one")
  func everythingIsSet() throws {
    func unset<Value>(_ full: Value, _ empty: Value) -> [String] {
      zip(Mirror(reflecting: full).children, Mirror(reflecting: empty).children).compactMap {
        "\($0.value)" == "\($1.value)" ? $0.label : nil
      }
    }
    #expect(unset(fullState, Cluster()) == [], "CheckpointTests.swift: set these in fullState")
    #expect(unset(fullSetup, KubernetesSetup()) == [], "CheckpointTests.swift: set these, too")
    let member = try #require(fullState.nodes.first)
    let plain = Member(
      record: fullState.nodes[1].record, joined: Timestamp(milliseconds: 0), joinIndex: 0,
      endpointIndex: 0)
    // The second node of the full state has left.
    #expect(unset(member, plain) == ["state"], "CheckpointTests.swift: set these in fullState")
  }

  private func newest(_ state: Cluster) -> [UInt8] {
    StoredState.newest(state.packed(), commands: state.packedCommands())
  }

  @Test("A full state and an empty one survive a round trip")
  func roundTrip() throws {
    for state in [fullState, Cluster()] {
      #expect(try StoredState.read(newest(state), commands: true) == state)
    }
  }

  @Test("A state is read without commands if they are not stored or not requested")
  func bare() throws {
    for stored in [newest(fullState), StoredState.whole(fullState.packed())] {
      let read = try StoredState.read(stored)
      #expect(!fullState.recentCommands.all.isEmpty && read.recentCommands == RecentCommands())
      #expect(!read.remembersCommands && read == fullState.withoutCommands)
      #expect(read.nodes == fullState.nodes && read.tokens == fullState.tokens)
      #expect(read.departed == fullState.departed && read.lastIndex == fullState.lastIndex)
    }
    #expect(throws: MalformedData.self) {
      try StoredState.read(StoredState.whole(fullState.packed()), commands: true)
    }
  }

  @Test("Remembered commands with any ids, indexes and times survive a round trip")
  func sessions() throws {
    var random = SplitMix64(seed: 1)
    func number() -> UInt64 {
      [0, 1, .max, 1 << 47, .random(in: 0...(.max), using: &random)].randomElement(
        using: &random)!
    }
    for count in [0, 1, 2, 300] {
      let sessions = (0..<count).map { place in
        RecentCommands.ExecutedCommand(
          command: CommandID(high: number(), low: number() ^ UInt64(place) << 20),
          fingerprint: number(),
          first: number(), latest: number(),
          time: Timestamp(milliseconds: Int64(bitPattern: number())))
      }
      let state = Cluster(
        id: Samples.cluster, incarnation: 1, formed: Timestamp(milliseconds: 0),
        recentCommands: RecentCommands(restoring: sessions, forgottenUntil: nil))
      #expect(try StoredState.read(newest(state), commands: true).recentCommands.all == sessions)
      let bare = try StoredState.read(newest(state))
      #expect(bare == Cluster(id: state.id, incarnation: 1, formed: state.formed))
    }
  }

  @Test("A flipped bit, a missing byte or an extra byte is detected")
  func damage() {
    let base = Cluster(
      id: fullState.id, incarnation: 1, formed: fullState.formed,
      tokens: fullState.tokens, lastIndex: 9)
    let whole = StoredState.whole(base.packed())
    let difference = StoredState.difference(
      of: fullState.packed(), from: BaseState(base.packed()))
    for (bytes, commands) in [
      (newest(fullState), true), (StoredState.whole(fullState.packed()), false),
      (difference, false),
    ] {
      func isRead(_ stored: [UInt8]) -> Bool {
        (try? StoredState.read(stored, bases: [whole], commands: commands)) == fullState
          || (try? StoredState.read(stored, bases: [whole], commands: commands))
            == fullState.withoutCommands
      }
      #expect(isRead(bytes))
      for position in bytes.indices {
        for bit in 0..<8 as Range<UInt8> {
          var altered = bytes
          altered[position] ^= 1 << bit
          // The caller checks which base a difference names.
          let names = (try? StoredState.base(of: altered)) ?? nil
          if names != nil, names != 9 { continue }
          #expect(throws: MalformedData.self, "\(position).\(bit)") {
            try StoredState.read(altered, bases: [whole], commands: commands)
          }
        }
        #expect(throws: MalformedData.self) {
          try StoredState.read(Array(bytes[..<position]), bases: [whole], commands: commands)
        }
      }
      #expect(throws: MalformedData.self) {
        try StoredState.read(bytes + [0], bases: [whole], commands: commands)
      }
    }
  }

  @Test("Invalid bytes with a valid checksum never trap, whatever is read from them")
  func crafted() {
    let sound = fullState.packed()
    var read = 0
    for position in sound.bytes.indices {
      for bit: UInt8 in Search.size(short: [UInt8(position % 8)], full: Array(0..<8)) {
        var bytes = sound.bytes
        bytes[position] ^= 1 << bit
        for bytes in [bytes, Array(bytes[..<position])] {
          let stored = StoredState.whole(PackedState(index: 1, bytes: bytes, starts: [0]))
          guard let state = try? StoredState.read(stored) else { continue }
          read += 1
          for gone in state.departed { #expect(state.departed(gone.node) != nil) }
          for token in state.tokens { #expect(state.token(token.id) == token) }
          _ = state.packed()
        }
      }
    }
    #expect(read > Search.size(short: 100, full: 1000))
  }

  @Test("A difference from another state restores the state, however the two differ")
  func difference() throws {
    var random = SystemRandomNumberGenerator()
    var states = [Cluster(), fullState]
    for _ in 0..<40 {
      var tokens =
        fullState.tokens
        + (0..<6).map { number in
          Token(
            issued: TokenIssued(
              id: TokenID(UInt64(100 + number)), secrets: [], uses: 1, expires: nil),
            index: .random(in: 0...3, using: &random), time: fullState.lastTime, actor: "a")
        }
      tokens.shuffle(using: &random)
      tokens.removeLast(.random(in: 0...tokens.count, using: &random))
      states.append(
        Cluster(
          id: fullState.id, incarnation: 1, formed: fullState.formed,
          nodes: .random() ? fullState.nodes : fullState.nodes.reversed(),
          departed: .random() ? fullState.departed : [], tokens: tokens,
          lastIndex: .random(in: 1...9, using: &random)))
    }
    for state in states {
      for base in states {
        let stored = StoredState.difference(of: state.packed(), from: BaseState(base.packed()))
        #expect(try StoredState.base(of: stored) == base.lastIndex)
        let whole = StoredState.whole(base.packed())
        #expect(try StoredState.read(stored, bases: [whole]) == state.withoutCommands)
        // A difference from a difference.
        let next = try #require(states.randomElement())
        let second = StoredState.difference(of: next.packed(), from: BaseState(state.packed()))
        #expect(try StoredState.read(second, bases: [stored, whole]) == next.withoutCommands)
        #expect(throws: MalformedData.self) { try StoredState.read(second, bases: [stored]) }
      }
    }
    let same = StoredState.difference(
      of: fullState.packed(), from: BaseState(fullState.packed()))
    #expect(same.count < 32)
    // A missing or wrong base is an error.
    #expect(throws: MalformedData.self) { try StoredState.read(same) }
    #expect(throws: MalformedData.self) { try StoredState.read(same, bases: [same]) }
    #expect(throws: MalformedData.self) {
      try StoredState.read(same, bases: [StoredState.whole(Cluster().packed())])
    }
  }
}
