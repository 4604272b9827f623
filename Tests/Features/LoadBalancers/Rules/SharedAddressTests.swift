import Basics
import FakeKubernetes
import Membership
import Testing

@testable import Rules

private let policyName = "muster-shared-addresses"

extension ControllerBench {
  fileprivate var addressRule: String? {
    api[Manifest<Kinds.AdmissionPolicy>.self, policyName]?.body["spec"]["validations"].elements
      .first?["expression"].text
  }
}

extension ControllerCase {
  static let sharedAddresses = ControllerCase(
    controller: SharedAddressController(),
    request: "create validatingadmissionpolicies \(policyName)",
    prepare: { bench in
      bench.host.state.settings[SettingKey.loadBalancer] = "on"
      var user = KubernetesUser(id: 1, name: "ann", role: .edit, expires: Timestamp(seconds: 1))
      user.namespaces = ["shop"]
      bench.host.state.setup.users["ann"] = .init(user, at: 1)
    },
    isDone: { $0.addressRule != nil },
    isRestDone: { $0.api[Manifest<Kinds.AdmissionPolicyBinding>.self, policyName] != nil })
}

/// `test_neighbours` tries the policy on the real API server.
@Suite struct SharedAddressTests {
  @Test("A team may add ports only at the pool's addresses that no other namespace has")
  func unshared() async throws {
    let bench = try ControllerBench(.sharedAddresses)
    for (name, namespace, last) in [("a", "shop", 0), ("b", "blog", 0), ("c", "shop", 1)] {
      var service = Service(named: name, in: namespace)
      service.spec.type = "LoadBalancer"
      service.status.loadBalancer.ingress = [.init(ip: "10.0.0.20\(last)")]
      try bench.api.put(service)
    }
    bench.start()
    try await bench.settle()
    #expect(bench.addressRule?.contains("address.ip in []") == true)
    bench.host.state.settings[SettingKey.pool] = "10.0.0.200-10.0.0.202"
    try await bench.settle()
    #expect(bench.addressRule?.contains("address.ip in ['10.0.0.201', '10.0.0.202']") == true)
    bench.host.state.settings[SettingKey.loadBalancer] = "off"
    try await bench.settle()
    #expect(bench.addressRule == nil)
  }
}
