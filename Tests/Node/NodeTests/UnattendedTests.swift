import Basics
import Membership
import NodeKit
import Platform
import Testing
import Transport

@Suite struct UnattendedTests {
  @Test("Only a server that knows the invitation can vouch for a certificate")
  func proof() {
    let proof = InvitationProof(Digest(secret: "ours"))
    let answer = proof.answer(check: "CHECK")
    #expect(proof.check(in: answer) == "CHECK")
    let foreign = InvitationProof(Digest(secret: "theirs")).answer(check: "CHECK")
    for wrong in [foreign, answer.replacing("CHECK", with: "OTHER"), "CHECK \(proof.id)", ""] {
      #expect(proof.check(in: wrong) == nil)
    }
  }

  @Test("A label or a taint that would end the kubelet is refused")
  func marks() throws {
    try NodeMarks(
      labels: ["a=b,node-role.kubernetes.io/edge", "topology.kubernetes.io/zone=a"],
      taints: ["gpu:NoExecute"]
    ).validate()
    for label in [
      "", "=b", "a=b c", "a/b/c", "kubernetes.io/role=a", "node-role.kubernetes.io/control-plane",
    ] {
      #expect(throws: Failure.self, "\(label)") { try NodeMarks(labels: [label]).validate() }
    }
    for taint in ["a=b", ":NoSchedule", "a:noschedule", "a=b:NoSchedule,a=c:NoSchedule"] {
      #expect(throws: Failure.self, "\(taint)") { try NodeMarks(taints: [taint]).validate() }
    }
  }

  @Test("A worker believes a notice only from the server that it names, and by its own CA")
  func notice() throws {
    let directory = DataDirectory("/tmp/muster-notice-\(Random.number())")
    defer { try? directory.removeTree(directory.path) }
    let own = try KubernetesFiles(directory).ca()
    let other = try KubernetesFiles(DataDirectory(directory.path + "/other")).ca()
    let key = Digest(secret: "n2")
    let server = EndpointsAnswer.ListedServer(
      node: "2", name: "n2", cluster: "n2:25000", key: key.description)
    let list = EndpointsAnswer(cluster: "c", incarnation: 1, index: 9, servers: [server])
    let notice = try ServerNotice(list, from: key, ca: own)
    #expect(notice.isProven(for: key, by: own.certificatePEM))
    #expect(!notice.isProven(for: key, by: other.certificatePEM))
    #expect(!notice.isProven(for: Digest(secret: "n3"), by: own.certificatePEM))
  }
}
