import FakeKubernetes
import Kubernetes
import Membership
import Testing

@testable import Rules

@Suite struct TransferCheckTests {
  @Test("No pod follows its volume away from its data in a hostPath")
  func dataLeft() throws {
    let bench = try ControllerBench(.transfers)
    try bench.addVolume("c")
    try bench.api.put(
      PersistentVolume(named: "photos"),
      with: #"{"spec": {"hostPath": {}, "claimRef": {"namespace": "shop", "name": "photos"}}}"#)
    func check(with claims: String...) throws -> TransferCheck {
      try bench.addUser("db", of: "c")
      try bench.api.edit(Pod.self, "shop/db") {
        for claim in claims { $0.spec.mount(claim: claim) }
      }
      return try TransferCheck(
        claims: ["shop/c"], in: bench.host.cluster(),
        volumes: bench.api.objects(PersistentVolume.all), nodes: bench.api.objects(Node.all),
        pods: bench.api.objects(Pod.all))
    }
    try check().requireNoDataLeft(whenGoingTo: "n1")
    let bound = try check(with: "photos")
    try bound.requireNoDataLeft(whenGoingTo: "n2")
    #expect(throws: TransferCheck.Obstacle.self) { try bound.requireNoDataLeft(whenGoingTo: "n1") }
  }
}
