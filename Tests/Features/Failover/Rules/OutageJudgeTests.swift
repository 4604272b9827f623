import Basics
import Membership
import Rules
import Testing

@Suite struct OutageJudgeTests {
  private func member(_ id: UInt64) throws -> Member {
    let record = NodeRecord(
      id: NodeID(id), name: "n\(id)", role: id <= 3 ? .controlPlane : .worker,
      endpoints: Endpoints(cluster: try #require(Address("10.0.0.\(id):25000"))),
      key: Digest(words: [id, 0, 0, 0]), failureDomain: "1", version: "0.7.0+kubelet.1.34.3")
    return Member(
      record: record, joined: Timestamp(milliseconds: 0), joinIndex: id,
      datastoreRole: id <= 3 ? .voter : nil,
      endpointIndex: id)
  }

  /// Returns the nodes that are found down within half a minute in which some are silent.
  private func down(
    silent: [UInt64], away: UInt64 = 0, witnesses: UInt64 = 3, isReachable: Bool = true
  )
    throws -> [UInt64]
  {
    var members = try (1...8).map(member)
    if away > 0 {
      members[Int(away) - 1].maintenance = .init(
        index: 1, since: Timestamp(milliseconds: 0), until: nil)
    }
    let cluster = Cluster(
      id: ClusterID(1), incarnation: 1, formed: Timestamp(milliseconds: 0), nodes: members)
    var outages = OutageJudge()
    var signs = LastContacts(at: .zero)
    var found = Set<NodeID>()
    if isReachable { signs.reachable = Set(members.map(\.id)) }
    for now in (0..<30).map({ Instant.zero + .seconds($0) }) {
      for id in members.map(\.id) where !silent.contains(id.rawValue) || now == .zero {
        signs.hear(id, at: now)
      }
      let suspects = outages.suspects(among: members.map(\.id), FailoverState(), signs, at: now)
      let answers = Dictionary((1...witnesses).map { (NodeID($0), [NodeID: Instant]()) }) { $1 }
      found.formUnion(
        outages.judge(suspects, answers, &signs, in: cluster, unready: [], from: now, to: now))
    }
    return found.map(\.rawValue).sorted()
  }

  @Test("muster holds back in maintenance, without all witnesses, behind NAT, and if most vanish")
  func holdsBack() throws {
    #expect(try down(silent: [5, 6, 7, 8]) == [5, 6, 7, 8])
    #expect(try down(silent: [4, 5, 6, 7, 8]) == [])
    #expect(try down(silent: [5, 6], away: 5) == [6])
    #expect(try down(silent: [5], witnesses: 2) == [])
    #expect(try down(silent: [5], isReachable: false) == [])
  }

  @Test("A machine that nobody has found counts as vanished until its agent is heard")
  func vanishing() throws {
    let members = try (1...5).map(member)
    let cluster = Cluster(
      id: ClusterID(1), incarnation: 1, formed: Timestamp(milliseconds: 0), nodes: members)
    let (answering, silent) = (NodeID(4), NodeID(5))
    let now = Instant.zero + .seconds(5)
    let answers = [NodeID(1): [answering: now], NodeID(2): [:], NodeID(3): [:]]
    var outages = OutageJudge()
    var signs = LastContacts(at: .zero)
    _ = outages.judge(
      [answering, silent], answers, &signs, in: cluster, unready: [], from: now, to: now)
    signs.note(silent, at: now + .seconds(60))
    #expect(signs.vanished == [silent])
    signs.hear(silent, at: now + .seconds(90))
    #expect(signs.vanished.isEmpty)
  }

  @Test("Each false alarm doubles the silence that makes a machine missing, for ten minutes")
  func flapping() {
    let node = NodeID(5)
    var signs = LastContacts(at: .zero)
    /// Returns the seconds of silence until it is missing. Then it is heard again.
    func secondsUntilMissing(from start: Int) -> Int? {
      let seconds = (1...8).first { silence in
        let now = Instant.zero + .seconds(start + silence)
        signs.missing.miss(
          node, since: Instant.zero + .seconds(start + 1), silence: .seconds(silence), at: now)
        return signs.missing.all(at: now) == [node]
      }
      signs.hear(node, at: Instant.zero + .seconds(start + 8))
      #expect(signs.missing.all(at: Instant.zero + .seconds(start + 8)).isEmpty)
      return seconds
    }
    #expect([0, 60, 120, 180, 800].map(secondsUntilMissing) == [2, 4, 8, nil, 2])
  }
}
