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
    if let event = cluster.setup.settingsEvent { next.append(.setup(event)) }
    return next
  }
}

@Suite struct SettingDefaultTests {
  /// What clusters of earlier releases began with.
  private static let beginnings: [[String: String]] = [
    [:], ["hardening": "on", "failover": "on", "load-balancer": "on"],
    ["network": "on", "dns": "off", "history": "off", "load-balancer-pool": "10.0.9.1"],
    SettingTable.defaults,
  ]

  @Test(
    "unset gives every cluster the same default, also after a restore or a new name",
    arguments: beginnings)
  func unsetReturns(first: [String: String]) throws {
    let changes = [
      "network": "tunnel", "dns": "off", "hardening": "off", "ingress": "on",
      "load-balancer": "off", "cluster-domain": "other", "api-names": "a", "kubelet.v": "2",
    ]
    var changed = try ClusterHarness.beginning(with: first)
    try changed.rollOut(Setting.list(changes))
    for var harness in [changed, changed.restored, changed.renamed, changed.renamed.renamed] {
      #expect(harness.values == changed.values)
      try harness.unset(Array(changes.keys))
      for key in changes.keys {
        #expect(harness.cluster.setup[key] == SettingTable.definition(of: key)?.defaultValue)
      }
    }
  }

  @Test(
    "One rollout brings the defaults. It changes nothing that is set, and starts no rival",
    arguments: beginnings)
  func missingDefaults(first: [String: String]) throws {
    var harness = try ClusterHarness.beginning(with: first)
    try harness.report("0.8.0", on: 1)
    let before = harness.cluster.setup
    if !before.missingDefaults.isEmpty { try harness.rollOut(before.missingDefaults) }
    let after = harness.cluster.setup
    #expect(after.missingDefaults == [])
    for (key, usual) in SettingTable.defaults {
      let row = try #require(SettingTable.definition(of: key))
      let isKept = SettingTable.jobsOfOthers.contains(key)
      #expect(after[key] == first[key] ?? (isKept ? before.value(of: row) : usual), "\(key)")
    }
  }

  @Test(
    "A default flag comes neither beside an operator's partner flag, nor again after its removal")
  func defaultFlags() throws {
    let (high, low) = ("kubelet.image-gc-high-threshold", "kubelet.image-gc-low-threshold")
    var harness = try ClusterHarness.beginning(with: [high: "60"])
    #expect(!harness.cluster.setup.missingDefaults.contains { $0.key == low })
    for own in [high, "kubelet.config", "kubelet.config-dir"] {
      harness = try ClusterHarness.beginning(with: [:])
      try harness.submit(.setUp(.flagsReported(NodeID(1), [Setting(own, "0a1b")])))
      #expect(!harness.cluster.setup.missingDefaults.contains { [high, low].contains($0.key) })
    }
    harness = try ClusterHarness.beginning(with: SettingTable.defaults)
    try harness.rollOut([Setting(high, nil), Setting(low, nil)])
    #expect(harness.cluster.setup.missingDefaults == [])
    let ofLastRelease = SettingTable.defaults.filter {
      ![high, low, "disk-reserve"].contains($0.key)
    }
    harness = try ClusterHarness.beginning(with: ofLastRelease)
    #expect(harness.cluster.setup.missingDefaults.map(\.key) == ["disk-reserve"])
  }

  @Test("unset gives a flag muster's default, unless that would override the operator's file")
  func unsetFlag() throws {
    let (high, other) = ("kubelet.image-gc-high-threshold", "kubelet.max-pods")
    var harness = try ClusterHarness.beginning(with: [high: "60", other: "50"])
    try harness.unset([high, other])
    #expect(harness.cluster.setup[high] == "75" && harness.cluster.setup[other] == nil)
    try harness.submit(.setUp(.flagsReported(NodeID(1), [Setting("kubelet.config", "0a1b")])))
    try harness.unset([high])
    #expect(harness.cluster.setup[high] == nil)
  }

  @Test("A setting that is gone does not disturb an old log, and cannot be set")
  func removed() throws {
    for key in SettingTable.removed.keys {
      var harness = ClusterHarness.formed()
      try harness.report("0.8.0", on: 1)
      harness.append(.setup(.settingsRecorded([Setting(key, "off")])))
      try harness.rollOut(harness.cluster.setup.missingDefaults)
      #expect(harness.renamed.values == harness.values)
      #expect(throws: Refusal.self) { try harness.rollOut([Setting(key, "on")]) }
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
    try harness.report("0.7.0", on: 1)
    try harness.report("0.7.0+kubelet.1.34.3", on: 2)
    var row = SettingRow("later", .onOff, since: "0.10.0", help: "").definition
    #expect(row.obstacle(in: harness.cluster)?.contains("on n1.") == true)
    try harness.report("0.10.0", on: 1)
    #expect(row.obstacle(in: harness.cluster) == nil)
    #expect(!harness.cluster.isUpgraded(to: "0.10.0"))
    row.restarts = [.kubelet]
    #expect(row.obstacle(in: harness.cluster)?.contains("on n2.") == true)
  }
}
