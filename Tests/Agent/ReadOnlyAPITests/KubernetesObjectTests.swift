// Tests of the objects' format, on which clients rely.

import Basics
import Membership
import Projections
import Replay
import Testing

@testable import Agent

@Suite("Objects of the Kubernetes API")
struct KubernetesObjectTests {
  @Test("the objects of every kind match their golden files", arguments: KubernetesKind.served)
  func golden(_ kind: KubernetesKind) throws {
    let view = KubernetesFixture.currentView(try KubernetesFixture.history().state(at: 24))
    let list = JSONValue.array(view.objects(kind).map(\.document))
    try KubernetesFixture.expect(list.json, is: "\(kind.rawValue).json")
  }

  @Test(
    "tables match their golden files, with the columns of kubectl first",
    arguments: KubernetesKind.served)
  func tables(_ kind: KubernetesKind) throws {
    let state = try KubernetesFixture.history().state(at: 24)
    let view = KubernetesFixture.currentView(state)
    let table = KubernetesTable(include: .none, kind: kind, now: state.lastTime)
      .document(view.objects(kind), metadata: .object([]))
    try KubernetesFixture.expect(table.json, is: "\(kind.rawValue)-table.json")
  }

  @Test("discovery matches its golden file")
  func discovery() throws {
    var documents: [JSONValue] = [
      KubernetesDiscovery.root, KubernetesDiscovery.coreVersions, KubernetesDiscovery.groups,
      KubernetesDiscovery.aggregated(core: true, version: "v2"),
      KubernetesDiscovery.aggregated(core: false, version: "v2beta1"),
    ]
    documents += ["", "discovery.k8s.io"].compactMap { KubernetesDiscovery.resources(group: $0) }
    documents += ["discovery.k8s.io"].compactMap { KubernetesDiscovery.group(named: $0) }
    #expect(documents.count == 8)
    try KubernetesFixture.expect(JSONValue.array(documents).json, is: "discovery.json")
    #expect(KubernetesDiscovery.resources(group: "apps") == nil)
    #expect(KubernetesDiscovery.group(named: "apps") == nil)
  }

  @Test("a node is ready only if it is a member in contact, and the reason mentions no kubelet")
  func readiness() throws {
    let history = try KubernetesFixture.history()
    let view = KubernetesFixture.currentView(try history.state(at: 26))
    let shown = try view.nodes.map { object -> String in
      let text = object.document.line
      let status = try #require(text.firstMatch(of: /"type":"Ready","status":"(\w+)"/))
      let reason = try #require(text.firstMatch(of: /"reason":"(\w+)"/))
      return "\(object.name) \(status.1) \(reason.1)"
    }
    #expect(
      shown == [
        "n1 True MembershipOnly", "n2 True MembershipOnly", "n3 Unknown Unreachable",
        "n4 False Left", "n5 True MembershipOnly",
      ])
    let past = KubernetesView(past: try history.state(at: 18))
    let worker = try #require(past.nodes.last?.document.line)
    #expect(worker.contains(#""status":"Unknown","reason":"MembershipOnly""#))
  }

  private func member(
    _ id: UInt64, api: String?, zone: String = "z", suspected: Bool = false
  ) throws -> Member {
    Member(
      record: NodeRecord(
        id: NodeID(id), name: "m\(id)", role: api == nil ? .worker : .controlPlane,
        endpoints: Endpoints(
          cluster: try Address(parsing: "10.1.0.\(id):25000"),
          apiserver: try api.map { try Address(parsing: $0) },
          extra: [try Address(parsing: "[fd00::\(id)]:25000")]),
        key: try #require(Digest(bytes: [UInt8](repeating: UInt8(id), count: 32))),
        failureDomain: zone, version: "1"),
      joined: Timestamp(milliseconds: 1000), joinIndex: id, apiserverReady: true,
      suspectedSince: suspected ? Timestamp(milliseconds: 2000) : nil, endpointIndex: id)
  }

  private func view(_ members: [Member]) -> KubernetesView {
    KubernetesView(
      past: Cluster(
        id: ClusterID(9), incarnation: 1, formed: Timestamp(milliseconds: 0), nodes: members,
        lastIndex: 50))
  }

  @Test("an endpoint slice has one address family and port; suspected servers are in none")
  func slices() throws {
    let view = view([
      try member(1, api: "10.1.0.1:16443"), try member(2, api: "10.1.0.2:6443"),
      try member(3, api: "[fd00::3]:16443"), try member(4, api: "api.example:16443"),
      try member(5, api: "10.1.0.5:16443"), try member(6, api: "10.1.0.6:16443", suspected: true),
      try member(7, api: nil),
    ])
    let slices = view.objects(.endpointSlices).map { object -> String in
      guard case .slice(let servers) = object.content else { return "" }
      return object.name + " " + servers.map(\.address.description).joined(separator: " ")
    }
    #expect(
      slices == [
        "kubernetes 10.1.0.1:16443 10.1.0.5:16443", "kubernetes-ipv4-6443 10.1.0.2:6443",
        "kubernetes-ipv6-16443 [fd00::3]:16443", "kubernetes-fqdn-16443 api.example:16443",
      ])
    let endpoints = try #require(view.objects(.endpoints).first).document.line
    #expect(endpoints.contains(#"{"ip":"fd00::3","nodeName":"m3"}"#))
    #expect(!endpoints.contains("api.example") && !endpoints.contains("10.1.0.6"))
    #expect(Set(view.objects(.endpointSlices).map(\.uid)).count == 4)
  }

  @Test("a failure domain that is no valid label value is only in an annotation")
  func labels() throws {
    let object = try #require(
      view([try member(1, api: nil, zone: "rack 7, left")]).nodes.first)
    #expect(object.labels.map(\.0) == ["kubernetes.io/hostname"])
    #expect(object.document.line.contains(#""muster/failure-domain":"rack 7, left""#))
    #expect(object.document.line.contains(#"{"type":"InternalIP","address":"fd00::1"}"#))
  }

  @Test("before the cluster is formed there are no objects")
  func nothing() {
    let view = KubernetesView(past: Cluster())
    for kind in KubernetesKind.allCases { #expect(view.objects(kind).isEmpty) }
  }

  @Test("the Status objects of errors match their golden file")
  func statuses() throws {
    let errors: [KubernetesError] = [
      .unauthorized, .unknownPath, .notFound(.endpointSlices, "x"), .badRequest("no"),
      .invalid("limit", "Forbidden: no", "FieldValueForbidden"), .notAllowed("DELETE"),
      .notAcceptable, .expired(3), .tooLarge(99, current: 5), .unavailable("starting"),
    ]
    try KubernetesFixture.expect(
      errors.map(\.document.line).joined(), is: "statuses.jsonl")
  }
}
