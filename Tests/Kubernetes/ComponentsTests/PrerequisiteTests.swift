import Fakes
import Membership
import NodeKit
import PodNetwork
import Testing

@testable import Agent
@testable import Kubernetes
@testable import Platform

@Suite("What the components wait for", .timeLimit(.minutes(5)))
struct PrerequisiteTests {
  private let clock = FakeClock.forComponents()
  private let prerequisites = Prerequisites()
  private let changes = VersionSignal()

  @Test("The cluster is asked only for a kubelet that waits, and until it allows the start")
  func comeback() async throws {
    let isAwaited = Shared(false)
    let isFenced = Shared(true)
    let reporter = StartPermitRequester(
      prerequisites: prerequisites, isAwaited: { isAwaited.value }, changes: changes,
      comeBack: { if isFenced.value { throw Failure("fenced") } }, clock: clock)
    let task = clock.start { await reporter.run() }
    defer { task.cancel() }
    try await clock.pass(seconds: 5)
    #expect(prerequisites.comeback == .unasked)
    isAwaited.replace(by: true)
    try await clock.pass { prerequisites.comeback == .refused("fenced") }
    isFenced.replace(by: false)
    try await clock.pass { clock.hasNoTasks }
    #expect(prerequisites.comeback == .allowed)
  }

  @Test("The network stays while the settings are unknown, and goes with the pods")
  func demand() {
    var records = ComponentRecords(settings: [.kubelet: ["network": "on"]])
    func isWanted() -> Bool? {
      NetworkRequirements(records: records, programDirectory: "", isManaged: false).isWanted
    }
    #expect(isWanted() == true)
    records.forgetReleaseAndSettings()
    #expect(isWanted() == nil)
    records.hasNoPods = true
    #expect(isWanted() == false)
  }
}
