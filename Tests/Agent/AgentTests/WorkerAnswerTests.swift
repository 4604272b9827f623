import Basics
import Membership
import Platform
import Projections
import Testing

@testable import VolumesFeature

@Suite struct WorkerAnswerTests {
  @Test(
    "The folder of a new volume has that volume's name",
    arguments: ["/v/pvc-2", "/v/trash", "/v/pvc-1/..", "pvc-1", "/\n/pvc-1", ""])
  func directory(_ path: String) throws {
    try VolumeCalls.check("/v/pvc-1", endsIn: "pvc-1", from: "w1")
    #expect(throws: Failure.self) { try VolumeCalls.check(path, endsIn: "pvc-1", from: "w1") }
  }

  @Test("An alert names its sender, and speaks for no other node's probes")
  func alerts() throws {
    let record = NodeRecord(
      id: NodeID(2), name: "w1", role: .worker,
      endpoints: Endpoints(cluster: Address("10.0.0.2:25000")!),
      key: Digest(words: [2, 0, 0, 0]), failureDomain: "1", version: "0.5.0")
    let worker = Member(record: record, joined: .now, joinIndex: 2, endpointIndex: 2)
    let pods = "10.244.0.0/16"
    for (from, source, counts) in [
      ("w1", pods, true), ("n1", pods, false), ("w1", "0.0.0.0/0", false),
    ] {
      let sent = FailedProbe(.pods, from: from, to: "n3", source: source).alert("no answer")
      let shown = sent.reported(by: worker, podRanges: [AddressRange(pods)!])
      #expect(shown.text.hasSuffix("(reported by w1)") && (shown.probe != nil) == counts)
      #expect([sent, shown].distinct.count == 1)
    }
  }
}
