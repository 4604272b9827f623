import Basics
import FakeKubernetes
import Foundation
import Kubernetes
import Membership
import Testing

@testable import Rules

extension ControllerCase {
  fileprivate static let enforcedPolicy = ControllerCase(
    controller: NetworkPolicyController(), request: "list pods",
    prepare: { bench in
      bench.host.state.settings["network"] = "on"
      bench.host.state.settings["network-policy"] = "on"
      try bench.addPod("a", of: "ReplicaSet")
      let rule = #"{"to": [{"podSelector": {}}], "ports": [{"port": "http"}, {"port": 80}]}"#
      try bench.api.put(
        NetworkPolicy(named: "closed", in: "shop"),
        with: #"{"spec": {"policyTypes": ["Egress"], "egress": [\#(rule)]}}"#)
    },
    isDone: { $0.group.controller(NetworkPolicyController.self)?.policy != nil })

  fileprivate static let missingNode = ControllerCase(
    controller: FailoverController(), request: "list endpointslices",
    prepare: { bench in
      bench.host.state.settings["failover"] = "on"
      bench.host.state.missing = [NodeID(2)]
      try bench.addPod("a", of: "ReplicaSet")
    },
    isDone: { $0.api.requests.contains("watch endpointslices") })
}

extension ControllerBench {
  fileprivate func finish(_ example: ControllerCase) async throws {
    try await wait(for: "the work") { example.isDone(self) && example.isRestDone(self) }
    try await settle()
  }

  /// Returns the objects, the pods' rules and the backups, except those of one namespace.
  fileprivate func outcome(besides namespace: String) -> [String: JSONValue] {
    var all = api.all.filter { $0.value["metadata"]["namespace"].text != namespace }.mapValues {
      $0.merged(with: ["metadata": ["uid": .null, "resourceVersion": .null]])
    }
    // The record of an order has a digest of a UID.
    all = all.filter { !$0.key.contains("/muster-acme-") }
    // Two lists have entries of all namespaces, of which only the others' count.
    let sites = "configmaps kube-system/muster-sites"
    let served = all[sites]?["data"]["served"].text.split(separator: "\n") ?? []
    all[sites] = "\(served.filter { $0.split(separator: " ")[1] != namespace })"
    let admission = "validatingadmissionpolicies muster-ingress-guard"
    all[admission] = all[admission].map { policy in
      let variables = policy["spec"]["variables"].elements.map {
        $0["expression"].text.replacing(/, '\d+\.odd\.example': '[^']*'/, with: "")
      }
      return policy["spec"].merged(with: ["variables": "\(variables)"])
    }
    all["backups"] = "\(host.state.setup.volumes.saved.keys.sorted())"
    guard let part = group.controller(NetworkPolicyController.self)?.policy?.part(of: "n2") else {
      return all
    }
    for (key, pod) in part.pods where pod.namespace != namespace {
      let rules = [pod.ingress, pod.egress].map { profile in
        profile.map { part.profiles[$0].map { ($0.peers.map { part.peers[$0] }, $0.ports) } }
      }
      all["rules of \(key)"] = "\(rules)"
    }
    return all
  }
}

/// The sixth law of all controllers.
@Suite struct NeighbourLawTests {
  private static let firstSeed =
    ProcessInfo.processInfo.environment["SEED"].flatMap { UInt64($0) } ?? 1

  @Test(
    "Odd objects in one namespace change nothing for any other",
    arguments: ControllerCase.all + [.enforcedPolicy, .missingNode], [firstSeed, firstSeed + 1])
  func neighbour(_ example: ControllerCase, seed: UInt64) async throws {
    let alone = try ControllerBench(example)
    alone.start()
    try await alone.finish(example)

    let bench = try ControllerBench(example)
    var neighbour = OddNeighbour(seed: seed, bench.api)
    // The first objects come with the lists, and the others by the watches.
    try neighbour.act(port: 9000)
    bench.start()
    try await bench.finish(example)
    try neighbour.act(port: 80)
    try await bench.settle()

    let expected = alone.outcome(besides: neighbour.namespace)
    let found = bench.outcome(besides: neighbour.namespace)
    for name in Set(expected.keys).union(found.keys) {
      #expect(found[name] == expected[name], "\(name)")
    }
    #expect(bench.loop.lastingFailures.isEmpty)
  }

  @Test("A pod or a policy that cannot be read is named, and fails closed")
  func unreadable() async throws {
    let bench = try ControllerBench(.enforcedPolicy)
    var part: NodePolicy? {
      bench.group.controller(NetworkPolicyController.self)?.policy?.part(of: "n2")
    }
    try bench.api.put(
      Pod(named: "odd", in: "shop"), with: #"{"spec": {"nodeName": "n2", "volumes": 1}}"#)
    bench.start()
    try await bench.settle()
    try bench.api.put(NetworkPolicy(named: "closed", in: "shop"), with: #"{"spec": {"egress": 1}}"#)
    try await bench.settle()
    #expect(
      part?.pods.values.map { [$0.ingress, $0.egress] } == [[0, 0]] && part?.profiles == [[]])
    #expect(
      bench.alerts == [
        #"muster cannot read the NetworkPolicy "shop/closed""#,
        #"muster cannot read the Pod "shop/odd""#,
      ])
    bench.api.remove(NetworkPolicy.self, "shop/closed")
    try await bench.wait(for: "the end of the alerts") { bench.alerts.isEmpty }
  }
}
