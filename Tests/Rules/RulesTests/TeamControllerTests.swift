import Basics
import FakeKubernetes
import Membership
import Testing

@testable import Rules

private let label = "pod-security.kubernetes.io/enforce"

extension ControllerBench {
  fileprivate func addUser(_ role: KubernetesUser.Role, in name: String, level: String? = nil)
    throws
  {
    var namespace = Namespace(named: name)
    namespace.metadata.labels[label] = level
    try api.put(namespace)
    var user = KubernetesUser(id: 1, name: name, role: role, expires: Timestamp(seconds: 1))
    user.namespaces = [name]
    host.state.setup.users[name] = .init(user, at: 1)
  }

  fileprivate func level(of name: String) -> String? {
    api[Namespace.self, name]?.metadata.labels[label]
  }

  /// The namespaces in which the policy judges Services.
  fileprivate var judged: [String]? {
    api[Manifest<Kinds.AdmissionPolicy>.self, "muster-teams"]?.body["spec"]["matchConstraints"][
      "namespaceSelector"]["matchExpressions"].elements.flatMap {
        $0["values"].elements.map(\.text)
      }
  }
}

extension ControllerCase {
  static let teams = ControllerCase(
    controller: TeamController(), request: "update namespaces shop",
    prepare: { try $0.addUser(.edit, in: "shop") },
    isDone: { $0.level(of: "shop") == "baseline" }, isRestDone: { $0.judged == ["shop"] })
}

@Suite struct TeamControllerTests {
  @Test("Only a namespace in which a team writes is confined, and an operator's level stays")
  func confinement() async throws {
    let bench = try ControllerBench(.teams)
    try bench.addUser(.view, in: "read")
    try bench.addUser(.admin, in: "own", level: "privileged")
    try bench.addUser(.edit, in: "kube-system")
    bench.start()
    try await bench.settle()
    let levels = ["shop", "read", "own", "kube-system"].map(bench.level)
    #expect(levels == ["baseline", nil, "privileged", nil])
    #expect(bench.judged == ["kube-system", "own", "shop"])

    bench.host.state.setup.users = [:]
    try await bench.settle()
    #expect(bench.judged == nil && bench.level(of: "shop") == "baseline")
  }
}
