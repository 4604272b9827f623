import AgentAPI
import Membership
import Platform
import Replication
import Testing

@testable import Components

@Suite struct FailoverRuleTests {
  private func member(_ id: UInt64) throws -> Member {
    let record = NodeRecord(
      id: NodeID(id), name: "n\(id)", role: id <= 3 ? .controlPlane : .worker,
      endpoints: Endpoints(cluster: try #require(Address("10.0.0.\(id):25000"))),
      key: Digest(secret: "\(id)"), failureDomain: "1", version: "0.3.0+kubelet.1.34.3")
    return Member(
      record: record, joined: .now, joinIndex: id, datastoreRole: id <= 3 ? .voter : nil,
      endpointIndex: id)
  }

  /// Returns the nodes that are found down within half a minute in which some are silent.
  private func down(
    silent: [UInt64], away: UInt64 = 0, witnesses: UInt64 = 3, isReachable: Bool = true
  )
    throws -> [UInt64]
  {
    var members = try (1...8).map(member)
    if away > 0 { members[Int(away) - 1].maintenance = .init(index: 1, since: .now, until: nil) }
    let cluster = Cluster(id: ClusterID(1), incarnation: 1, formed: .now, nodes: members)
    var (watch, signs, found) = (OutageWatch(), SignsOfLife(at: .zero), Set<NodeID>())
    if isReachable { signs.reachable = Set(members.map(\.id)) }
    for now in (0..<30).map({ Duration.seconds($0) }) {
      for id in members.map(\.id) where !silent.contains(id.rawValue) || now == .zero {
        signs.hear(id, at: now)
      }
      let suspects = watch.suspects(among: members.map(\.id), FailoverState(), signs, at: now)
      let answers = Dictionary((1...witnesses).map { (NodeID($0), [NodeID: Duration]()) }) { $1 }
      found.formUnion(
        watch.judge(suspects, answers, &signs, in: cluster, unready: [], from: now, to: now))
    }
    return found.map(\.rawValue).sorted()
  }

  @Test("muster holds back in maintenance, without all witnesses, behind NAT, and if most vanish")
  func holdsBack() throws {
    #expect(try down(silent: [5, 6, 7, 8]) == [5, 6, 7, 8])
    #expect(try down(silent: [4, 5, 6, 7, 8]) == [])
    #expect(try down(silent: [5, 6], away: 5) == [6])
    #expect(try down(silent: [5], witnesses: 2) == [])
    #expect(try down(silent: [5], isReachable: false) == [])
  }

  private func object<Value: Decodable>(_ json: String) throws -> Value {
    try JSON.decode(Value.self, Array(json.utf8))
  }

  @Test("Without a fence, only pods of Deployments move, and none with a toleration of its own")
  func pods() throws {
    func pod(_ owner: String, _ toleration: String) throws -> StrandedPod {
      try object(
        #"{"metadata": {"ownerReferences": [{"kind": "\#(owner)"}]}, "#
          + #""spec": {"tolerations": [{\#(toleration)}]}}"#)
    }
    let key = #""key": "node.kubernetes.io/unreachable""#
    let usual = key + #", "effect": "NoExecute", "tolerationSeconds": 300"#
    #expect(try pod("ReplicaSet", usual).isReplaceable)
    for own in [key, key + #", "tolerationSeconds": 600"#, #""operator": "Exists""#] {
      #expect(try !pod("ReplicaSet", own).isReplaceable)
    }
    let stateful = try pod("StatefulSet", usual)
    #expect(!stateful.isReplaceable && stateful.waitsForFence && stateful.endsWithFence)
    #expect(try !pod("StatefulSet", #""operator": "Exists""#).endsWithFence)
  }

  private func service(_ name: String, port: Int = 80, has ip: String = "", wish: String? = nil)
    throws -> BalancedService
  {
    let more = wish.map { #", "loadBalancerIP": "\#($0)""# } ?? ""
    return try object(
      #"{"metadata": {"name": "\#(name)"}, "spec": {"ports": [{"port": \#(port)}]\#(more)}, "#
        + #""status": {"loadBalancer": {"ingress": [{"ip": "\#(ip)"}]}}}"#)
  }

  @Test("A Service keeps its address of the pool, and no two have the same")
  func pool() throws {
    let pool = try #require(AddressPool("10.0.0.200/31,10.0.0.7-10.0.0.9"))
    let plan = LoadBalancers(
      try [
        service("new"), service("old", has: "10.0.0.200"), service("twin", has: "10.0.0.200"),
        service("picky", wish: "10.0.0.201"), service("late"),
      ], pool: pool, unusable: [pool.hosts[2]])
    #expect(
      plan.addresses.mapValues(\.description) == [
        "/old": "[10.0.0.200]", "/picky": "[10.0.0.201]", "/new": "[10.0.0.8]",
        "/twin": "[10.0.0.9]",
      ])
    #expect(Array(plan.problems.keys) == ["/late"])
    let bad = [
      "", "n1", "10.0.0.9-10.0.0.1", "10.0.0.0/23", "::/0", "10.0.0.1,10.0.0.1", "127.0.0.1",
      "10.0.0.1-fd00::1", "10.0.0.0/24,10.0.1.1", "10.0.0.1-", "fd00::1-ffff::1",
    ]
    #expect(bad.filter { AddressPool($0) != nil } == [])
  }

  @Test("Without a pool, no Service gets a port that the host or an older Service uses")
  func ports() throws {
    let machines = [
      LoadBalancers.Machine(try member(1), ports: ["TCP/80"]), .init(try member(2), ports: []),
    ]
    let plan = LoadBalancers(
      try [service("a"), service("b"), service("ssh", port: 22), service("local", port: 81)],
      on: machines, nodes: ["/local": ["n1"]])
    #expect(
      plan.addresses.mapValues(\.description)
        == ["/a": "[10.0.0.2]", "/b": "[]", "/ssh": "[]", "/local": "[10.0.0.1]"])
    #expect(plan.problems.keys.sorted() == ["/b", "/ssh"])
  }
}
