import Basics
import Membership
import Testing

@testable import Rules

@Suite struct PolicyCostTests {
  private static func list(_ count: Int, _ element: (Int) -> JSONValue) -> JSONValue {
    .array((0..<count).map(element))
  }

  @Test("Peers, ports and pods add up, and do not multiply")
  func sum() throws {
    var world = PolicyWorld()
    let blocks = Self.list(100) { ["ipBlock": ["cidr": "172.20.0.\($0)/\($0 == 7 ? 28 : 32)"]] }
    let ports = Self.list(100) { (index: Int) in
      let port: Int = 2000 + 2 * index
      return ["port": .number(port)]
    }
    for number in 0..<10 {
      try world.addPod("pod\(number)", app: "\(number)")
      let others: JSONValue = [["key": "app", "operator": "NotIn", "values": ["\(number)"]]]
      try world.addPolicy([
        "podSelector": ["matchExpressions": others], "policyTypes": ["Ingress"],
        "ingress": [["from": blocks, "ports": ports]],
      ])
    }
    let part = ClusterPolicy(world.inputs).part(of: "n1")
    #expect(part.profiles.map(\.count) == [10] && part.peers.map(\.count) == [85])
    #expect(
      [2198, 2197].map { part.passes(\.ingress, of: "pod3", peer: "172.20.0.99", port: $0) } == [
        true, false,
      ])
  }

  @Test(
    "Past a limit, a policy is named and allows nothing, and all others hold",
    arguments: ["rules", "ranges", "labels", "lists"])
  func limit(_ word: String) throws {
    let values = Self.list(10_001) { "v\($0)" }
    let rules: [String: JSONValue] = [
      "rules": Self.list(2000) { _ in [:] },
      "ranges": [
        [:],
        ["from": [["ipBlock": ["cidr": "::/0", "except": Self.list(400) { "\($0)::1/128" }]]]],
      ],
      "labels": [
        [:],
        [
          "from": [
            [
              "podSelector": [
                "matchExpressions": [["key": "a", "operator": "In", "values": values]]
              ]
            ]
          ]
        ],
      ],
      "lists": Self.list(201) {
        [
          "from": [
            ["namespaceSelector": ["matchLabels": ["a": "\($0)"]]],
            ["ipBlock": ["cidr": "0.0.0.0/0"]],
          ]
        ]
      },
    ]
    var world = PolicyWorld()
    for namespace in ["a", "b"] {
      try world.addPod(namespace, in: namespace, app: "web")
      try world.addPolicy(
        in: namespace, ["policyTypes": ["Ingress"], "ingress": [["ports": [["port": 80]]]]])
    }
    try world.addPolicy([
      "policyTypes": ["Ingress", "Egress"], "ingress": try #require(rules[word]),
    ])
    let inputs = world.inputs
    let part = ClusterPolicy(inputs).part(of: "n1")
    #expect(
      inputs.faults.map(\.policy) == ["a/p2"] && inputs.faults.allSatisfy { $0.text.contains(word) }
    )
    for pod in ["a", "b"] {
      #expect(
        [80, 81].map { part.passes(\.ingress, of: pod, peer: "1.2.3.4", port: $0) } == [
          true, false,
        ])
      #expect(part.passes(\.egress, of: pod, peer: "1.2.3.4", port: 80) == (pod == "b"))
    }
  }

  @Test("A kubelet cannot give its pod an address of another node")
  func foreignAddress() throws {
    var world = PolicyWorld()
    try world.addPod("db", app: "db")
    try world.addPod("web", app: "web", on: 2)
    try world.addPolicy(["policyTypes": ["Ingress"], "ingress": [["from": [["podSelector": [:]]]]]])
    world.pods[1].spec.nodeName = world.inputs.machines[1].name
    for (address, counts) in [("10.244.2.9", true), ("10.244.1.9", false)] {
      world.pods[1].status.addresses = [address]
      let part = ClusterPolicy(world.inputs).part(of: "n1")
      #expect(part.passes(\.ingress, of: "db", peer: address, port: 80) == counts)
    }
  }

  @Test("Rules share the pods of all namespaces, also beside a peer of their own namespace")
  func sharedPeer() throws {
    var world = PolicyWorld()
    for number in 0..<50 { try world.addPod("monitor\(number)", in: "b", app: "monitor", on: 2) }
    let monitors: JSONValue = [
      "namespaceSelector": [:], "podSelector": ["matchLabels": ["app": "monitor"]],
    ]
    for number in 0..<10 {
      try world.addPod("pod\(number)", app: "\(number)")
      let own: JSONValue = ["podSelector": ["matchLabels": ["app": "\(number)"]]]
      try world.addPolicy(["policyTypes": ["Ingress"], "ingress": [["from": [own, monitors]]]])
    }
    #expect(ClusterPolicy(world.inputs).part(of: "n1").peers.joined().count == 50 + 10)
  }
}
