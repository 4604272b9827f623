import Membership
import Testing

extension ClusterHarness {
  fileprivate static func beginning(with values: [String: String]) throws -> ClusterHarness {
    var harness = formed()
    try harness.submit(.setUp(.settingsRecorded(Setting.list(values))))
    return harness
  }

  /// No node runs Kubernetes, so a rollout finishes with its first move.
  fileprivate mutating func rollOut(_ changes: [Setting]) throws {
    try submit(.setUp(.rolloutBegun(RolloutPlan(changing: changes))))
    let rollout = try #require(cluster.setup.rollout)
    try submit(.setUp(.rolloutAdvanced(rollout.advanced(in: cluster))))
  }

  fileprivate mutating func unset(_ keys: [String]) throws {
    let changes = keys.map { cluster.setup.resolved(Setting($0, nil)) }
    try rollOut(changes)
  }

  fileprivate mutating func report(_ version: String, on n: UInt64) throws {
    let endpoints = try #require(cluster.node(NodeID(n))).record.endpoints
    try submit(
      .refreshEndpoints(
        .init(node: NodeID(n), endpoints: endpoints, apiserverReady: false, version: version)))
  }

  fileprivate var values: [String?] { SettingTable.recorded.map(cluster.setup.value(of:)) }

  fileprivate var restored: ClusterHarness {
    let event = ClusterImported(
      cluster: ClusterID(99), first: record(200), source: cluster.id,
      sourceIndex: cluster.lastIndex, sourceHash: secret(1), file: nil)
    var next = self
    next.append(.clusterImported(event), term: cluster.term + 1)
    next.elect(NodeID(200))
    return next
  }

  fileprivate var renamed: ClusterHarness {
    var next = Self.formed()
    for event in cluster.setup.settingEvents(after: next.cluster.lastIndex) {
      next.append(.setup(event))
    }
    return next
  }
}

@Suite struct SettingDefaultTests {
  @Test(
    "unset returns to the cluster's first values, also after a restore or a new name",
    arguments: [
      [:], ["hardening": "on", "failover": "on", "load-balancer": "on"],
      ["network": "on", "dns": "off", "cluster-domain": "edge.internal"],
    ] as [[String: String]])
  func unsetReturns(first: [String: String]) throws {
    let changes = [
      "network": "tunnel", "dns": "on", "hardening": "off", "failover": "on",
      "load-balancer": "off", "cluster-domain": "other", "api-names": "a", "kubelet.v": "2",
    ]
    var changed = try ClusterHarness.beginning(with: first)
    let before = changed.values
    try changed.rollOut(Setting.list(changes))
    for var harness in [changed, changed.restored, changed.renamed, changed.renamed.renamed] {
      #expect(harness.cluster.setup.settings.mapValues(\.value) == changes)
      try harness.unset(Array(changes.keys))
      #expect(harness.values == before)
      #expect(harness.cluster.setup["kubelet.v"] == nil)
      #expect(harness.cluster.setup.expected(.dns) == "off", "the leader removes the objects")
    }
  }

  @Test("A removal in the log means off, and a pool turns on a load balancer that has no value")
  func earlierEvents() throws {
    var harness = try ClusterHarness.beginning(with: ["network": "on"])
    try harness.rollOut([
      Setting("network", nil), Setting("load-balancer", "off"),
      Setting("load-balancer-pool", "10.0.9.1"),
    ])
    #expect(!harness.cluster.setup.has(.network) && !harness.cluster.setup.balancesLoad)
    try harness.unset(["network", "load-balancer"])
    #expect(harness.cluster.setup.has(.network) && harness.cluster.setup.balancesLoad)
  }

  @Test("unset brings back no earlier key, programs or range")
  func unsetSparesOthers() {
    for key in ["secrets.key", SettingKey.ownEncryption, "programs", "pod-range"] {
      var harness = ClusterHarness.formed()
      harness.append(.setup(.settingsRecorded([Setting(key, "first")])))
      #expect(harness.cluster.setup.resolved(Setting(key, nil)).value == nil)
    }
  }

  @Test("A later release's setting waits for the control plane, and for the workers it restarts")
  func laterRows() throws {
    var harness = try ClusterHarness.beginning(with: [:])
    try harness.join(2, .worker)
    try harness.report("0.3.0", on: 1)
    try harness.report("0.3.0+kubelet.1.34.3", on: 2)
    for row in SettingTable.recorded where row.since != "0.3.0" {
      #expect(SettingTable.newValues(for: harness.cluster, hasPrograms: true)[row.name] == nil)
      #expect(throws: Refusal.self) { try harness.unset([row.name]) }
    }
    var row = SettingRow("later", .onOff, since: "0.10.0", help: "").definition
    #expect(row.obstacle(in: harness.cluster)?.contains("on n1.") == true)
    try harness.report("0.10.0", on: 1)
    #expect(row.obstacle(in: harness.cluster) == nil)
    row.restarts = [.kubelet]
    #expect(row.obstacle(in: harness.cluster)?.contains("on n2.") == true)
  }
}
