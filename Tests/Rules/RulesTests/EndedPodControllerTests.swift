import FakeKubernetes
import Testing

@testable import Rules

extension ControllerBench {
  fileprivate func addEndedPod(_ name: String, of owner: String, _ phase: String, _ reason: String)
    throws
  {
    try addPod(name, of: owner)
    try api.edit(Pod.self, "shop/" + name) {
      $0.status.phase = phase
      $0.status.reason = reason
    }
  }
}

extension ControllerCase {
  static let endedPods = ControllerCase(
    controller: EndedPodController(), request: "delete pods a",
    prepare: { bench in
      try bench.addEndedPod("a", of: "ReplicaSet", "Failed", "Terminated")
      try bench.addEndedPod("b", of: "ReplicaSet", "Succeeded", "")
    },
    isDone: { $0.isEnding("a") }, isRestDone: { $0.isEnding("b") })
}

@Suite struct EndedPodControllerTests {
  @Test("Pods that run, those of Jobs and those that tell of a problem stay")
  func others() async throws {
    let bench = try ControllerBench(.endedPods)
    try bench.addEndedPod("running", of: "ReplicaSet", "Running", "")
    try bench.addEndedPod("evicted", of: "ReplicaSet", "Failed", "Evicted")
    try bench.addEndedPod("job", of: "Job", "Failed", "Terminated")
    bench.start()
    try await bench.settle()
    #expect(["a", "b", "running", "evicted", "job"].filter(bench.isEnding) == ["a", "b"])
  }
}
