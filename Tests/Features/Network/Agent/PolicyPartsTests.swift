import Membership
import NodeKit
import Platform
import Rules
import Testing

@testable import NetworkFeature

@Suite struct PolicyPartsTests {
  private func policy(for pods: [Pod]) -> ClusterPolicy {
    let cluster = Cluster()
    let policies = ObjectList([NetworkPolicy(named: "closed", in: "shop")])
    return ClusterPolicy(PolicyInputs(policies: policies, pods: pods, namespaces: [], in: cluster))
  }

  @Test("A change of one pod costs one encoding, however many nodes wait for their part")
  func onePod() throws {
    let nodes = (1...24).map { "n\($0)" }
    var pods = nodes.map { node in
      var pod = Pod(named: "web-\(node)", in: "shop")
      pod.metadata.uid = node
      pod.spec.nodeName = node
      return pod
    }
    let encodings = Shared(0)
    let parts = PolicyParts { part in
      encodings.withLock { $0 += 1 }
      return try JSON.encode(part)
    }
    func versions() throws -> [String] {
      let policy = policy(for: pods)
      return try nodes.map { try parts.part(of: $0, in: policy).version }
    }
    let before = try versions()
    #expect(encodings.replace(by: 0) == 24)

    pods[0].status.addresses = ["10.244.1.2"]
    let after = try versions()
    #expect(encodings.value == 1)
    #expect(after[0] != before[0] && after.dropFirst() == before.dropFirst())
  }
}
