import Basics
import Membership
import Testing

@Suite struct SkewTests {
  private let time = Timestamp(milliseconds: 1)

  private func member(_ number: UInt64, _ suffix: String) -> Member {
    let record = NodeRecord(
      id: NodeID(number), name: "n\(number)",
      role: suffix.hasPrefix("kubelet") ? .worker : .controlPlane,
      endpoints: Endpoints(cluster: Address("10.0.0.\(number):25000")!),
      key: Digest(bytes: Array(repeating: UInt8(number), count: 32))!, failureDomain: "1",
      version: "0.2.0+" + suffix)
    return Member(record: record, joined: time, joinIndex: number, endpointIndex: number)
  }

  @Test("A node may run the releases that the skew policy allows")
  func skew() {
    func allowed(_ suffixes: [String], on node: UInt64, as role: NodeRole) -> [Int] {
      let members = zip(1..., suffixes).map(member)
      let cluster = Cluster(id: ClusterID(1), incarnation: 1, formed: time, nodes: members)
      return (25...40).compactMap { KubernetesRelease("1.\($0).0") }.filter {
        cluster.skewViolation(of: $0, on: NodeID(node), as: role) == nil
      }.map(\.minor)
    }
    let mixed = ["kubernetes.1.34.1", "kubernetes.1.33.4", "arbiter"]
    #expect(allowed(mixed, on: 1, as: .controlPlane) == [33, 34])
    #expect(allowed(mixed, on: 2, as: .controlPlane) == [33, 34])
    #expect(allowed(mixed, on: 9, as: .worker) == [31, 32, 33])
    #expect(allowed([mixed[0]], on: 1, as: .controlPlane) == [34, 35])
    #expect(allowed([mixed[0], "kubelet.1.31.0"], on: 1, as: .controlPlane) == [34])
  }
}
