import Membership
import Platform
import PodNetwork
import Testing

@Suite struct RangeTableTests {
  @Test("A node that gets only the changes has the whole table, and each change has one row")
  func tableChanges() throws {
    var setup = KubernetesSetup()
    var known = RangeTable()
    for index in 1...200 as ClosedRange<UInt64> {
      let number = Int(index * index % 41)
      let address = index % 3 == 0 ? "" : "10.0.0.\(index)/24"
      let range = NodeRange(
        node: NodeID(index), number: number, address: address,
        encryption: index % 3 == 1 ? NodeEncryption(.sealed, key: "\(index)") : nil)
      setup.nodeRanges[number] = .init(range, at: index)
      let state = Cluster(id: ClusterID(1), incarnation: 1, formed: .now, nodes: [], setup: setup)
      let sent = try JSON.encode(try #require(RangeTable(state, since: known.version)))
      let change = try JSON.decode(RangeTable.self, sent)
      _ = known.merge(change)
      #expect(change.ranges.count == 1 && known == RangeTable(state, since: []))
      #expect(RangeTable(state, since: known.version) == nil)
    }
  }
}
