import Basics
import FakeKubernetes
import Membership
import Platform
import Testing

@testable import Rules

private func user(_ id: UInt64) -> String { AccessController.user(of: NodeID(id)) }

extension ControllerBench {
  /// Records a departure, and leaves the member's objects in Kubernetes.
  func depart(_ id: UInt64, _ how: DepartedNode.DepartureKind) throws {
    let record = FakeHost.member(id).record
    host.state.departed.append(
      DepartedNode(
        node: record.id, name: record.name, key: record.key, how: how, index: 1, time: .now,
        actor: "", reason: ""))
    try api.put(Node(named: record.name))
    try api.put(ClusterRole.managed(user(id)))
    try api.put(ClusterRoleBinding.managed(user(id)))
  }

  fileprivate func isBound(_ id: UInt64) -> Bool { api[ClusterRoleBinding.self, user(id)] != nil }
}

extension ControllerCase {
  static let access = ControllerCase(
    controller: AccessController(), request: "delete nodes n4",
    prepare: { try $0.depart(4, .left) },
    isDone: { $0.api[Node.self, "n4"] == nil && $0.api[ClusterRole.self, user(4)] == nil },
    isRestDone: { (1...4).map($0.isBound) == [true, true, true, false] })
}

@Suite struct AccessControllerTests {
  @Test("A former member loses its rights, and its Node unless a machine goes on under that name")
  func formerMembers() async throws {
    let bench = try ControllerBench(.access)
    try bench.depart(12, .replaced(by: NodeID(2)))
    try bench.depart(6, .clusterSuperseded)
    bench.host.state.members[2] = FakeHost.member(3, isArbiter: true)
    try bench.api.put(ClusterRole.managed(user(3)))
    // This log does not have the member 7 yet.
    try bench.api.put(ClusterRoleBinding.managed(user(7)))
    bench.start()
    try await bench.settle()
    #expect((1...12).filter(bench.isBound) == [1, 2, 7])
    #expect(try bench.api.objects(Node.all).map(\.fullName) == ["n1", "n2", "n6"])
  }

  @Test("A user has a binding for as long as the log has the user")
  func users() async throws {
    let bench = try ControllerBench(.access)
    let user = KubernetesUser(id: 5, name: "ops", role: .admin, expires: .now)
    var isBound: Bool { bench.api[ClusterRoleBinding.self, user.bindings[0].fullName] != nil }
    bench.host.state.setup.users["ops"] = .init(user, at: 1)
    bench.start()
    try await bench.wait(for: "the binding") { isBound }
    bench.host.state.setup.users = [:]
    try await bench.wait(for: "the revocation") { !isBound }
  }

  @Test("A member has a problem if its Node is not Ready, missing, without address or rights")
  func problems() throws {
    let bench = try ControllerBench(.access)
    bench.host.state.members += [5, 6].map { FakeHost.member($0) }
    bench.host.state.members.append(FakeHost.member(7, isArbiter: true))
    try bench.api.edit(Node.self, "n2") {
      $0.status.conditions.setReady("False", reason: "", message: "no network", at: "")
    }
    try bench.api.edit(Node.self, "n3") { $0.status.addresses = [] }
    var objects = CachedObjects()
    objects[Node.all] = ObjectList(try bench.api.objects(Node.all))
    #expect(objects.problems(in: bench.host.cluster()) == nil)

    objects[ClusterRole.allManaged] = ObjectList((1...6).map { .managed(user($0)) })
    objects[ClusterRoleBinding.allManaged] = ObjectList((1...5).map { .managed(user($0)) })
    let expected = [
      NodeID(2): "no network", NodeID(3): "the Node has no address",
      NodeID(5): "the Node is missing", NodeID(6): "the kubelet has no rights in Kubernetes",
    ]
    #expect(objects.problems(in: bench.host.cluster()) == expected)
    objects[Node.all]?["n1"]?.add(.leaving)
    let advice = objects.problems(in: bench.host.cluster())?[NodeID(1)]
    #expect(advice?.hasSuffix("kubectl uncordon n1") == true)
  }

  @Test("A team gets no rights in a new namespace, and no finalizer outlasts a revocation")
  func team() async throws {
    let bench = try ControllerBench(.access)
    var user = KubernetesUser(id: 5, name: "ann", role: .admin, expires: .now)
    user.namespaces = ["reused", "shop"]
    var roles: [String] {
      bench.api.all.filter { $0.key.contains("muster:user:") }.values
        .map { "\($0["metadata"]["namespace"].text) \($0["roleRef"]["name"].text)" }.sorted()
    }
    for name in user.namespaces { try bench.api.put(Namespace(named: name)) }
    var binding = try #require(user.bindings[1] as? RoleBinding)
    binding.metadata.finalizers = ["example.com/stay"]
    try bench.api.put(binding)
    bench.host.state.setup.users["ann"] = .init(user, at: 1)
    bench.start()
    try await bench.settle()
    #expect(roles == ["shop admin"])
    bench.host.state.setup.users = [:]
    try await bench.settle()
    #expect(roles == [] && bench.api.writes.contains { $0.hasPrefix("update rolebindings") })
  }
}
