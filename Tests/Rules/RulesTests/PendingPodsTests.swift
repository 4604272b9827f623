import Basics
import Fakes
import Membership
import Projections
import Testing

@testable import Rules

@Suite("Pods that wait for the cluster")
struct PendingPodsTests {
  private let now = Timestamp(milliseconds: 1_800_000_000_000)
  private let host = FakeHost(clock: FakeClock(isWallStopped: true))

  private func text(
    claim: PersistentVolumeClaim? = nil, age: Int64 = 20, _ change: (inout Pod) -> Void
  ) -> String? {
    var pod = Pod()
    pod.metadata.namespace = "shop"
    pod.metadata.name = "a"
    pod.metadata.creationTimestamp = (now - .seconds(age)).rfc3339
    pod.spec.schedulerName = "default-scheduler"
    change(&pod)
    let claims = claim.map { ["shop/data": $0] } ?? [:]
    return PendingPods(among: [pod], at: now).alert(in: host.cluster(), claims: claims)?.text
  }

  private func condition(_ type: String, _ message: String? = nil) -> [ObjectCondition] {
    [ObjectCondition(type: type, status: "False", message: message)]
  }

  @Test("A kubelet is named until it has reported anything of its pod")
  func kubelet() {
    #expect(text { $0.spec.nodeName = "n2" }?.hasPrefix("the kubelet of n2 has not") == true)
    #expect(text(age: 5) { $0.spec.nodeName = "n2" } == nil)
    let pulling = text {
      $0.spec.nodeName = "n2"
      $0.status.conditions = condition("Ready")
    }
    #expect(pulling == nil)
  }

  @Test("A maintenance is named if a pod that came after its beginning finds no place")
  func maintenance() {
    func displace(_ pod: inout Pod) {
      pod.status.conditions = condition("PodScheduled", "1 node(s) were unschedulable")
    }
    #expect(text(displace) == nil)
    host.state.members[1].maintenance = .init(index: 9, since: now - .seconds(30), until: nil)
    #expect(text(displace) == "the pod shop/a has no place while n2 is in maintenance")
    #expect(text(age: 60, displace) == nil)
  }

  @Test("The scheduler is named unless it has a true reason, or the pod is another one's")
  func scheduler() {
    #expect(text { _ in } == "kube-scheduler has not taken up the pod shop/a yet")
    #expect(text { $0.spec.schedulerName = "own" } == nil)
    #expect(text { $0.status.conditions = condition("PodScheduled", "Insufficient cpu") } == nil)
    func missesClaim(_ pod: inout Pod) {
      pod.spec.mount(claim: "data")
      pod.status.conditions = condition("PodScheduled", #"persistentvolumeclaim "data" not found"#)
    }
    var claim = PersistentVolumeClaim()
    #expect(text(missesClaim) == nil)
    #expect(text(claim: claim, missesClaim) != nil)
    claim.metadata.annotations[PersistentVolumeClaim.nodeAnnotation] = "n2"
    #expect(text(claim: claim) { $0.spec.mount(claim: "data") } == nil)
  }
}
