import Testing

@testable import Lifecycle
@testable import Membership
@testable import NodeKit

@Suite("The note before a kubelet restarts")
struct KubeletRestartTests {
  @Test("It is given if one of the kubelets forgets the readiness of its pods")
  func releases() {
    let old = KubernetesRelease("1.34.3")
    let new = KubernetesRelease("1.35.0")
    #expect(KubeletRestart.note(for: [new, old])?.contains("until their next probe") == true)
    #expect(KubeletRestart.note(for: [new, nil]) == nil)
  }

  @Test("It is given only for changes that pods outlast, and the kubelet does not")
  func changes() {
    var node = ComponentsAnswer(folder: "/opt/kubernetes")
    node.version = "1.34.3"
    let noted: [ComponentsChange] = [
      .stop, .upgrade(folder: "/new"), .restart(components: []), .restart(components: ["kubelet"]),
    ]
    for change in noted { #expect(KubeletRestart.note(before: change, of: node) != nil) }
    for change in [ComponentsChange.start, .stopPods, .restart(components: ["kube-proxy"])] {
      #expect(KubeletRestart.note(before: change, of: node) == nil)
    }
  }
}
