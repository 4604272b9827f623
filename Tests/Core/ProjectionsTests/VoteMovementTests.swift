import Basics
import Membership
import Testing

@testable import Projections

@Suite("The vote of a node in maintenance")
struct VoteMovementTests {
  /// Returns what is said of a node that has just entered maintenance. n1 leads.
  private func handover(of number: UInt64, among count: Int, unfit: [UInt64: Fitness] = [:]) throws
    -> VoteHandover
  {
    var builder = ClusterBuilder(controlPlane: count)
    builder.append(.maintenanceEntered(MaintenanceEntered(node: NodeID(number), until: nil)))
    var observation = Observation(recorded: builder.cluster)
    for (number, fitness) in unfit { observation[NodeID(number)] = fitness }
    return VoteHandover(
      try #require(builder.cluster.node(NodeID(number))), builder.cluster, observation)
  }

  @Test("The operator waits only if another node can take the vote or the leadership")
  func waits() throws {
    let kept = try handover(of: 3, among: 3)
    #expect(
      kept.outcome == .done && !kept.mayImprove && kept.sentence.hasPrefix("n3 keeps its vote"))
    #expect(try handover(of: 3, among: 4).outcome == .underWay)
    #expect(try handover(of: 1, among: 3).outcome == .underWay)
    let unfit = try handover(of: 3, among: 4, unfit: [4: .slow])
    #expect(unfit.outcome == .done && unfit.mayImprove)
  }

  @Test("A handover that is not finished is no success")
  func unfinished() throws {
    let moving = try handover(of: 1, among: 2)
    #expect(moving.exitCode == .timedOut && moving.sentence.hasPrefix("do not switch off n1 yet"))
  }

  @Test("A node without which no write succeeds must stay on, and the reason is named")
  func indispensable() throws {
    let ofTwo = try handover(of: 1, among: 2, unfit: [2: .slow])
    #expect(
      ofTwo.exitCode == .dangerous && ofTwo.sentence.contains("n2 has a disk that is far too slow"))
    let ofThree = try handover(of: 2, among: 3, unfit: [3: .noDatastore])
    #expect(ofThree.exitCode == .dangerous && ofThree.sentence.hasPrefix("do not switch off n2:"))
  }
}
