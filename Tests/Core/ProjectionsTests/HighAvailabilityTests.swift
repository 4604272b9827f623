import Basics
import Membership
import Projections
import TestSupport
import Testing

@Suite struct HighAvailabilityTests {
  private func seen(_ healthy: Set<NodeID>, hasLeader: Bool = true) -> ObservedHealth {
    ObservedHealth(observer: NodeID(1), hasLeader: hasLeader, fit: healthy)
  }

  @Test("Yes needs three voters of which any may fail, in the log and as observed")
  func both() {
    var builder = ClusterBuilder(controlPlane: 3)
    func answer(_ observedHealth: ObservedHealth?) -> Bool {
      HighAvailability(builder.cluster, observedHealth: observedHealth).isHighlyAvailable
    }
    #expect(answer(nil))
    #expect(answer(seen(nodes(1, 2, 3))))
    #expect(!answer(seen(nodes(1, 2))))
    #expect(!answer(seen(nodes(1, 2, 3), hasLeader: false)))
    builder.suspect(2)
    #expect(!answer(nil))
    #expect(!answer(seen(nodes(1, 2, 3))))
    for count in 1...2 {
      let small = ClusterBuilder(controlPlane: count).cluster
      #expect(!HighAvailability(small).isHighlyAvailable)
      #expect(!HighAvailability(small, observedHealth: seen(nodes(1, 2))).isHighlyAvailable)
    }
  }

  @Test("The leader counts, whatever the log says; without a leader only the observer counts")
  func proven() {
    var builder = ClusterBuilder(controlPlane: 3)
    builder.suspect(1)
    let leader = HighAvailability(builder.cluster, observedHealth: seen(nodes(1, 2, 3)))
    #expect(leader.isHighlyAvailable && leader.uncounted.isEmpty)
    #expect(!HighAvailability(builder.cluster, observedHealth: seen(nodes(2, 3))).isHighlyAvailable)
    let alone = HighAvailability(builder.cluster, observedHealth: seen(nodes(1), hasLeader: false))
    #expect(alone.uncounted == ["n2", "n3"] && !alone.quorumHeld && alone.canLose == 0)
    builder.append(.replicaLost(ReplicaLost(node: NodeID(1), acknowledged: 9, found: 5, boot: 2)))
    #expect(
      !HighAvailability(builder.cluster, observedHealth: seen(nodes(1, 2, 3))).isHighlyAvailable)
  }

  @Test("The quorum is lost when too few nodes acknowledge, not when they were away recently")
  func weak() {
    var builder = ClusterBuilder(controlPlane: 3)
    builder.suspect(2)
    builder.suspect(3)
    let back = HighAvailability(builder.cluster, observedHealth: seen(nodes(1, 2, 3)))
    #expect(back.quorumHeld && back.canLose == 0 && back.uncounted == ["n2", "n3"])
    #expect(back.sentence == "can lose: 0 more nodes · n2 and n3 do not count now")
    #expect(back.warning?.hasPrefix("not one more node can be lost") == true)
    let one = HighAvailability(builder.cluster, observedHealth: seen(nodes(1, 2)))
    #expect(one.quorumHeld && one.critical == ["n1", "n2"])
    var behind = seen(nodes(1))
    behind.observation[NodeID(2)] = .behind
    #expect(HighAvailability(builder.cluster, observedHealth: behind).quorumHeld)
    behind.observation[NodeID(2)] = .stalled
    #expect(!HighAvailability(builder.cluster, observedHealth: behind).quorumHeld)
  }

  @Test("A voter that lost acknowledged events does not count until it has them again")
  func lostReplica() {
    var builder = ClusterBuilder(controlPlane: 3)
    builder.append(.replicaLost(ReplicaLost(node: NodeID(2), acknowledged: 9, found: 5, boot: 2)))
    let lost = HighAvailability(builder.cluster)
    #expect(!lost.isHighlyAvailable && lost.canLose == 0 && lost.uncounted == ["n2"])
    #expect(
      !HighAvailability(builder.cluster, observedHealth: seen(nodes(1, 2, 3))).isHighlyAvailable)
    builder.append(.replicaRefetched(ReplicaRefetched(node: NodeID(2), index: 9)))
    #expect(HighAvailability(builder.cluster).isHighlyAvailable)
  }

  /// Tries every possible loss. Voters are given as bit masks.
  struct LossModel {
    let halves: [Int]
    /// By mask of the voters that count: how many of them may fail, whichever they are; -1 without
    /// a quorum.
    let tolerableLosses: [Int]

    init(halves: [Int]) {
      self.halves = halves
      let all = halves.reduce(0, |)
      var bearable = Array(repeating: -1, count: 128)
      for up in 0..<128 {
        let held = halves.allSatisfy { ($0 & up).nonzeroBitCount * 2 > $0.nonzeroBitCount }
        guard held else { continue }
        let losses = (0..<7).map { 1 << $0 }.filter { $0 & up & all != 0 }
        bearable[up] = 1 + (losses.map { bearable[up & ~$0] }.min() ?? -1)
      }
      self.tolerableLosses = bearable
    }

    func critical(_ up: Int) -> [String] {
      guard tolerableLosses[up] >= 0 else { return [] }
      return (0..<7).filter { up >> $0 & 1 == 1 && tolerableLosses[up & ~(1 << $0)] < 0 }
        .map { "n\($0 + 1)" }
    }
  }

  /// Returns a cluster of seven control-plane nodes. `outgoing` are the previous voters, or 0.
  private func cluster(voters: Int, outgoing: Int, suspected: Int) -> Cluster {
    let members = (0..<7).map { at in
      Member(
        record: record(at + 1, at: "10.0.0.\(at + 1)", .controlPlane),
        joined: Timestamp(milliseconds: 0), joinIndex: UInt64(at + 1),
        datastoreRole: voters >> at & 1 == 1 ? .voter : .standby,
        suspectedSince: suspected >> at & 1 == 1 ? Timestamp(milliseconds: 0) : nil,
        endpointIndex: UInt64(at + 1))
    }
    let joint = JointConfiguration(
      outgoing: ids(outgoing).sorted(),
      attribution: .init(
        command: CommandID(high: 0, low: 1), fingerprint: 0, actor: "", reason: ""), index: 8)
    return Cluster(
      id: ClusterID(1), incarnation: 1, formed: Timestamp(milliseconds: 0), nodes: members,
      leader: NodeID(1), term: 1, joint: outgoing == 0 ? nil : joint, lastIndex: 8)
  }

  private func ids(_ mask: Int) -> Set<NodeID> {
    Set((0..<7).filter { mask >> $0 & 1 == 1 }.map { NodeID(UInt64($0 + 1)) })
  }

  @Test(
    "Status agrees with trying out every loss, for all subsets of up to seven voters",
    arguments: Search.size(short: [1, 3], full: Array(1...7)))
  func bruteForce(count: Int) {
    let voters = (1 << count) - 1
    // Only the numbers matter: how many of the current voters, and of the other nodes, voted
    // before.
    let outgoings = (0...count).flatMap { staying in
      (0...7 - count).map { (1 << staying) - 1 | ((1 << $0) - 1) << count }
    }
    for outgoing in outgoings {
      let model = LossModel(halves: outgoing == 0 ? [voters] : [voters, outgoing])
      for up in 0..<128 {
        // Some of the nodes that do not count are suspected but acknowledge; the others are
        // unreachable.
        let cluster = cluster(
          voters: voters, outgoing: outgoing, suspected: ~up & 0b101_1010)
        let agreeing = up | 0b101_1010
        let answer = HighAvailability(cluster, observedHealth: seen(ids(agreeing)))
        guard answer.quorumHeld == (model.tolerableLosses[agreeing] >= 0),
          answer.canLose == max(0, model.tolerableLosses[up]),
          answer.isHighlyAvailable == (count >= 3 && model.tolerableLosses[up] >= 1),
          answer.critical == model.critical(model.tolerableLosses[up] >= 0 ? up : agreeing)
        else {
          Issue.record("voters \(voters), outgoing \(outgoing), up \(up): \(answer)")
          return
        }
      }
    }
  }

  @Test("The sentence names the critical losses")
  func sentences() {
    func sentence(_ builder: ClusterBuilder, _ observedHealth: ObservedHealth? = nil) -> String {
      HighAvailability(builder.cluster, observedHealth: observedHealth).sentence
    }
    let three = ClusterBuilder(controlPlane: 3)
    #expect(
      sentence(three)
        == "can lose: 1 more node (any of n1 n2 n3) · losing 2 of them stops the cluster")
    #expect(
      sentence(three, seen(nodes(1, 3)))
        == "can lose: 0 more nodes · losing n1 or n3 stops the cluster · n2 does not count now")
    #expect(
      sentence(three, seen(nodes(1)))
        == "can lose: nothing, the quorum is lost: 1 of 3 voters counts, 2 needed")
    #expect(
      sentence(three, seen([], hasLeader: false)) == "can lose: unknown, no contact to a leader")
    #expect(
      sentence(ClusterBuilder(controlPlane: 1))
        == "can lose: 0 more nodes · losing n1, the only server, stops the cluster")
    #expect(
      sentence(ClusterBuilder(controlPlane: 2))
        == "can lose: 0 more nodes · losing n1, the only voter, stops the cluster; its standby n2"
        + " may lack what was in flight")
    let crowded = ClusterBuilder(controlPlane: 3, domains: ["1", "1", "2"])
    #expect(sentence(crowded).hasSuffix(" · failure domain 1 holds 2 of 3 votes"))
    let spread = ClusterBuilder(controlPlane: 3, domains: ["1", "2", "3"])
    #expect(!sentence(spread).contains("domain"))
    // Two domains have two votes each; the loss of one of them would stop the cluster.
    var four = ClusterBuilder(controlPlane: 5, domains: ["a", "a", "b", "b", "c"])
    four.assign([4: .voter, 5: .voter], cause: .shortage, joint: true, settle: true)
    #expect(
      sentence(four, seen(nodes(2, 3, 4, 5))).hasSuffix(" · failure domain b holds 2 of 5 votes"))
    var joint = ClusterBuilder(controlPlane: 4)
    joint.assign([3: .standby, 4: .voter], cause: .replaced, joint: true, settle: false)
    #expect(
      sentence(joint)
        == "can lose: 1 more node (any of n1 n2 n3 n4) · losing 2 of them may stop the cluster"
        + " · the voters are changing")
  }

  @Test("The report has both what is recorded and what is observed")
  func sides() {
    var builder = ClusterBuilder(controlPlane: 3)
    builder.suspect(3)
    let answer = HighAvailability(
      builder.cluster,
      observedHealth: ObservedHealth(
        observer: NodeID(2), hasLeader: true, fit: nodes(1, 2, 3), age: .milliseconds(7)))
    #expect(!answer.recorded.isHighlyAvailable && answer.recorded.healthy == ["n1", "n2"])
    #expect(answer.observed?.verdict.isHighlyAvailable == true)
    #expect(answer.observed?.by == "n2" && answer.observed?.age == .milliseconds(7))
    #expect(!answer.isHighlyAvailable && answer.critical == ["n1", "n2"])
  }
}
