import Testing

@testable import Raft

/// Random sequences of configuration changes.
@Suite struct ConfigurationChangeTests {
  private func steps(_ random: inout SplitMix64) -> [ConfigurationChange.Step] {
    (0..<Int.random(in: 0...3, using: &random)).map { _ in
      let id = PeerID.random(in: 1...5, using: &random)
      switch Int.random(in: 0..<8, using: &random) {
      case 0...2: return .addVoter(id)
      case 3, 4: return .addLearner(id)
      case 5, 6: return .remove(id)
      default: return .update(id)
      }
    }
  }

  private func majorities(_ voters: [PeerID]) -> [Set<PeerID>] {
    (0..<(1 << voters.count)).compactMap { mask in
      let chosen = voters.indices.filter { mask >> $0 & 1 == 1 }.map { voters[$0] }
      return chosen.count * 2 > voters.count ? Set(chosen) : nil
    }
  }

  /// Returns whether every majority of one configuration overlaps with every majority of the other.
  private func overlap(_ old: Configuration, _ new: Configuration) -> Bool {
    let halves = { (c: Configuration) in c.isJoint ? [c.voters, c.outgoing] : [c.voters] }
    return halves(old).contains { left in
      halves(new).contains { right in
        majorities(left).allSatisfy { one in
          majorities(right).allSatisfy { !one.isDisjoint(with: $0) }
        }
      }
    }
  }

  @Test(
    "every accepted change leads to a legal configuration whose quorums overlap with the old",
    arguments: 0..<40 as Range<UInt64>)
  func walk(seed: UInt64) {
    var random = SplitMix64(seed: seed)
    var group = TrackedGroup(Configuration(voters: [1]), leader: 1, lastIndex: 5)
    var taken = 0
    for _ in 0..<150 {
      let transitions: [ConfigurationChange.Transition] = [
        .automatic, .jointImplicit, .jointExplicit,
      ]
      let change = ConfigurationChange(
        transition: transitions.randomElement(using: &random) ?? .automatic,
        steps: steps(&random))
      let old = group.configuration
      guard let new = try? old.applying(change) else { continue }
      group.adopt(new, of: change.steps, lastIndex: 5)
      let members = group.progress(under: Machine.Options(id: 1, seed: seed))
      taken += 1
      #expect(new.inconsistency == nil, "\(change) of \(old)")
      #expect(members.map(\.id) == new.members)
      for member in members {
        #expect(member.isLearner == new.learners.contains(member.id))
      }
      #expect(overlap(old, new), "\(old) to \(new)")
      if old.isJoint {
        #expect(!new.isJoint && change.leavesJoint)
      }
    }
    #expect(taken > 10)
  }

  @Test("a voter that becomes a learner votes until the joint configuration is left")
  func demotion() throws {
    let start = Configuration(voters: [1, 2, 3])
    let joint = try start.applying(
      ConfigurationChange(transition: .jointExplicit, steps: [.addLearner(3)]))
    #expect(joint == Configuration(voters: [1, 2], outgoing: [1, 2, 3], learnersNext: [3]))
    let left = try joint.applying(ConfigurationChange())
    #expect(left == Configuration(voters: [1, 2], learners: [3]))
  }

  @Test("the first voter may be added to an empty configuration")
  func genesis() throws {
    let start = Configuration()
    let first = try start.applying(ConfigurationChange(steps: [.addVoter(1)]))
    #expect(first == Configuration(voters: [1]))
  }
}
