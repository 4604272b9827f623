import Basics
import Membership
import Raft
import Testing

@testable import Rules

/// Draws the parts of policies.
private struct PolicyDice {
  var generator: SplitMix64

  mutating func pick<Value>(_ values: [Value]) -> Value {
    values[Int.random(in: values.indices, using: &generator)]
  }

  mutating func some(_ values: [JSONValue]) -> JSONValue {
    .array((0..<pick([0, 1, 1, 2])).map { _ in pick(values) })
  }

  mutating func spec() -> JSONValue {
    let web: JSONValue = ["matchLabels": ["app": "web"]]
    let others: JSONValue = [
      "matchExpressions": [["key": "app", "operator": "NotIn", "values": ["web"]]]
    ]
    let peers: [JSONValue] = [
      ["podSelector": [:]], ["podSelector": web], ["namespaceSelector": [:]],
      ["namespaceSelector": ["matchLabels": ["name": "b"]], "podSelector": others],
      ["ipBlock": ["cidr": "10.244.1.0/24"]],
      ["ipBlock": ["cidr": "0.0.0.0/0", "except": ["10.244.2.0/23", "10.244.1.4/31"]]],
    ]
    let ports: [JSONValue] = [
      ["port": 80], ["port": "http"], ["protocol": "UDP"], ["port": 81, "endPort": 90],
    ]
    func rules(_ key: String) -> JSONValue {
      .array(
        (0..<pick([0, 1, 2])).map { _ in
          JSONValue(fields: [key: some(peers), "ports": some(ports)])
        })
    }
    return [
      "podSelector": pick([[:], web, others]), "ingress": rules("from"), "egress": rules("to"),
      "policyTypes": pick([["Ingress"], ["Egress"], ["Ingress", "Egress"]]),
    ]
  }
}

@Suite struct PolicyTests {
  @Test("The nodes' rules let pass exactly what `muster why` reads from the policies")
  func rulesAgreeWithVerdicts() throws {
    var outcomes: Set<Bool> = []
    for seed in UInt64(1)...40 {
      var dice = PolicyDice(generator: SplitMix64(seed: seed))
      var world = PolicyWorld()
      for number in 0..<5 {
        try world.addPod(
          "pod\(number)", in: dice.pick(["a", "b"]), app: dice.pick(["web", "db"]),
          on: dice.pick([1, 2]), http: dice.pick([80, 85]))
      }
      for _ in 0..<3 { try world.addPolicy(in: dice.pick(["a", "b"]), dice.spec()) }
      let inputs = world.inputs
      let parts = [
        "n1": ClusterPolicy(inputs).part(of: "n1"), "n2": ClusterPolicy(inputs).part(of: "n2"),
      ]
      let ports: [(UInt16, PortRange.Transport)] = [(80, .tcp), (85, .tcp), (80, .udp)]
      for from in world.pods {
        for to in world.pods where to != from {
          for (port, transport) in ports {
            let target = "\(to.fullName):\(port)/\(transport.rawValue)"
            let verdict = try PolicyVerdict(from: from.fullName, to: target, in: inputs)
            let leaves = parts[from.spec.nodeName]?.passes(
              \.egress, of: from.localUID, peer: to.status.addresses[0], port: port, transport)
            let enters = parts[to.spec.nodeName]?.passes(
              \.ingress, of: to.localUID, peer: from.status.addresses[0], port: port, transport)
            let isSame = leaves == verdict.egress.isOpen && enters == verdict.ingress.isOpen
            #expect(isSame, "seed \(seed): \(verdict.text)")
            outcomes.insert(verdict.isAllowed)
          }
        }
      }
    }
    #expect(outcomes == [true, false])
  }

  @Test("A pod has its rules before it has an address, and a finished one has no rights")
  func lifeOfPod() throws {
    var world = PolicyWorld()
    try world.addPod("db", app: "db", hasAddress: false)
    try world.addPod("job", app: "web", on: 2)
    try world.addPolicy(["policyTypes": ["Ingress"], "ingress": [["from": [["podSelector": [:]]]]]])
    func admitsJob() -> Bool {
      ClusterPolicy(world.inputs).part(of: "n1").passes(
        \.ingress, of: "db", peer: "10.244.2.3", port: 80)
    }
    #expect(admitsJob())
    world.pods[1].status.phase = "Succeeded"
    #expect(!admitsJob())
  }

  @Test(
    "The usual rules for DNS reach muster's servers, and others do not",
    arguments: [
      (["ports": [["port": 53, "protocol": "UDP"]]], true),
      (
        [
          "to": [
            ["namespaceSelector": [:], "podSelector": ["matchLabels": ["k8s-app": "kube-dns"]]]
          ]
        ], true
      ),
      (["to": [["namespaceSelector": [:]]], "ports": [["port": "dns", "protocol": "UDP"]]], true),
      (["ports": [["port": 53]]], false), (["to": [["podSelector": [:]]]], false),
    ] as [(JSONValue, Bool)])
  func dns(rule: JSONValue, isAllowed: Bool) throws {
    var world = PolicyWorld()
    try world.addPod("web", app: "web")
    try world.addPolicy(["policyTypes": ["Egress"], "egress": [rule]])
    let part = ClusterPolicy(world.inputs).part(of: "n1")
    #expect(part.passes(\.egress, of: "web", peer: "10.244.1.0", port: 1053, .udp) == isAllowed)
    #expect(!part.passes(\.egress, of: "web", peer: "10.244.1.0", port: 22))
    let verdict = try PolicyVerdict(
      from: "a/web", to: "kube-system/kube-dns:53/udp", in: world.inputs)
    #expect(verdict.isAllowed == isAllowed)
    #expect(try PolicyVerdict(from: "a/web", to: "10.96.0.10:53/udp", in: world.inputs) == verdict)
  }

  @Test("A block treats a node alike over a direct route and through the tunnel")
  func tunnel() throws {
    for (cidr, except) in [("10.0.0.2/32", []), ("0.0.0.0/0", ["10.0.0.1/32"])]
      as [(JSONValue, JSONValue)]
    {
      var world = PolicyWorld()
      try world.addPod("db", app: "db")
      let block: JSONValue = ["ipBlock": ["cidr": cidr, "except": except]]
      try world.addPolicy(["policyTypes": ["Ingress"], "ingress": [["from": [block]]]])
      let part = ClusterPolicy(world.inputs).part(of: "n1")
      let passed = ["10.0.0.1", "10.244.1.0", "10.0.0.2", "10.244.2.0"].map {
        part.passes(\.ingress, of: "db", peer: $0, port: 80)
      }
      #expect(passed == [false, false, true, true])
    }
  }

  @Test("A node corrects the address of a new pod, and takes it from a pod that has lost it")
  func corrections() throws {
    var world = PolicyWorld()
    try world.addPod("old", app: "db")
    try world.addPod("new", app: "web", hasAddress: false)
    try world.addPolicy(["policyTypes": ["Ingress"]])
    let address = try #require(AddressRange.host(in: "10.244.1.2"))
    let pod = try #require(
      LocalPod(sandbox: "s", uid: "new", device: "veth1", addresses: [address]))
    var part = ClusterPolicy(world.inputs).part(of: "n1")
    let corrections = part.corrections(for: [pod], starting: ["s"])
    #expect(corrections.map(\.addresses) == [pod.addresses, []])
    for correction in corrections {
      #expect(!part.knows(pod))
      part.pods[correction.uid] = correction
    }
    #expect(part.knows(pod) && part.corrections(for: [pod], starting: ["s"]).isEmpty)
    #expect(LocalPod(sandbox: "s", uid: "new", device: "a\" accept", addresses: []) == nil)
  }

  @Test(
    "An unclear question is refused",
    arguments: ["a/web", "a/web:0", "a/web:80/icmp", "a/wob:80", ":", "10.96.0.1:443"])
  func unclear(target: String) throws {
    var world = PolicyWorld()
    try world.addPod("web", app: "web")
    #expect(throws: PolicyVerdict.QuestionError.self) {
      try PolicyVerdict(from: "10.0.0.9", to: target, in: world.inputs)
    }
  }
}
