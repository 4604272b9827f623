import Membership
import Testing

@testable import Lifecycle

@Suite("What commands say about settings") struct SettingNoteTests {
  private func setup(_ values: [String: String]) -> KubernetesSetup {
    var setup = KubernetesSetup()
    setup.settings = values.mapValues { .init($0, at: 1) }
    return setup
  }

  private func notes(_ key: String, _ value: String, with more: [String: String] = [:]) -> [String]
  {
    let values = ["network": "on", "pod-range": "10.244.0.0/16"].merging(more) { $1 }
    return VoidFlags.notes(about: [Setting(key, value)], in: setup(values))
  }

  @Test("More pods than addresses have no effect")
  func maxPods() {
    #expect(notes("kubelet.max-pods", "253") == [])
    #expect(notes("kubelet.max-pods", "254").joined().contains("no effect above 253"))
  }

  @Test("The flags of Kubernetes's allocator have no effect only with muster's network")
  func allocator() {
    let key = "kube-controller-manager.node-cidr-mask-size"
    #expect(notes(key, "23").joined().hasPrefix("note: \(key) has no effect"))
    #expect(notes(key, "23", with: ["network": "off"]) == [])
  }

  @Test("A reset names what an operator has set, and not what a new cluster gets again")
  func reset() {
    let first = [
      "network": "off", "pod-range": "10.244.0.0/16", "cluster-domain": "shop.local",
      "registry.restored.example": "http://mirror",
    ]
    var changed = setup(SettingTable.defaults.merging(first) { $1 })
    changed.since = 1
    for (key, value) in ["dns": "off", "api-names": "k8s.example"] {
      changed.settings[key] = .init(value, at: 2)
    }
    #expect(
      LeaveRules.settingsLostInReset(changed, options: ["cluster-domain": "shop.local"])
        == ["api-names", "dns", "registry.restored.example"])
  }
}
