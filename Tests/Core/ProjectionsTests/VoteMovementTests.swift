import Membership
import Testing

@testable import Projections

@Suite("The vote of a node in maintenance")
struct VoteMovementTests {
  private func movement(_ builder: ClusterBuilder, of n: UInt64, leader: UInt64 = 1)
    -> VoteHandover?
  {
    builder.cluster.node(NodeID(n)).map {
      VoteHandover($0, builder.cluster, leader: NodeID(leader))
    }
  }

  @Test("The operator waits only if another node can take the vote or the leadership")
  func waits() {
    for (count, isDone) in [(3, true), (4, false)] {
      var builder = ClusterBuilder(controlPlane: count)
      builder.append(.maintenanceEntered(MaintenanceEntered(node: NodeID(3), until: nil)))
      #expect(movement(builder, of: 3)?.isDone == isDone, "\(count) nodes")
      #expect(movement(builder, of: 3)?.sentence.hasPrefix("n3 keeps its vote") == true)
      #expect(movement(builder, of: 3, leader: 3)?.isDone == false)
    }
    var both = ClusterBuilder(controlPlane: 4)
    for n in [3, 4] as [UInt64] {
      both.append(.maintenanceEntered(MaintenanceEntered(node: NodeID(n), until: nil)))
    }
    #expect(movement(both, of: 3)?.isDone == true)
  }
}
