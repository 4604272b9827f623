import Basics
import Membership
import Testing

@Suite("The rotation of the Kubernetes CA")
struct RotationTests {
  private func step(_ stage: CARotation.Stage, _ new: Int) -> Command {
    .rotateCA(
      .init(stage: stage, certificate: key(new), previous: key(0), expires: .init(milliseconds: 1)))
  }

  @Test("A CA signs only once it is trusted, and the previous one is retired only after that")
  func order() throws {
    var harness = ClusterHarness.formed()
    let steps: [(CARotation.Stage, Int, isAccepted: Bool)] = [
      (.signing, 1, false), (.trusted, 0, false), (.trusted, 1, true), (.finished, 1, false),
      (.trusted, 2, true), (.signing, 1, false), (.signing, 2, true), (.trusted, 3, false),
      (.finished, 1, false), (.finished, 2, true), (.signing, 2, false), (.trusted, 3, true),
    ]
    for (stage, new, isAccepted) in steps {
      let before = harness.cluster.endpointIndex
      let decision = try? harness.submit(step(stage, new))
      #expect((decision != nil) == isAccepted, "\(stage) \(new)")
      #expect((harness.cluster.endpointIndex > before) == isAccepted, "workers are told")
    }
  }

  @Test("It waits for control-plane nodes that cannot read its events")
  func oldNodes() throws {
    var harness = try ClusterHarness.controlPlane(2)
    harness.outdated = [NodeID(2)]
    #expect(throws: Refusal.versionTooOld(["n2"], format: 2)) {
      try harness.submit(step(.trusted, 1))
    }
  }
}
