import AgentAPI
import Foundation
import Membership
import NodeFiles
import Platform
import PodNetwork
import Projections
import Testing

@testable import Components

@Suite struct AddOnTests {
  private func cluster(_ ids: [UInt64], ranges: [Int: (NodeRange, UInt64)] = [:]) throws -> Cluster
  {
    var setup = KubernetesSetup()
    let values = [
      "hostpath-storage": "on", "dns": "on", "network": "on", "pod-range": "10.244.0.0/16",
    ]
    setup.settings = values.mapValues { .init($0, at: 1) }
    setup.nodeRanges = ranges.mapValues { .init($0.0, at: $0.1) }
    let members = try ids.map { id in
      let record = NodeRecord(
        id: NodeID(id), name: "n\(id % 10)", role: .worker,
        endpoints: Endpoints(cluster: try #require(Address("10.0.0.\(id):25000"))),
        key: Digest(secret: "\(id)"), failureDomain: "1", version: "0.3.0+kubelet.1.34.3")
      return Member(record: record, joined: .now, joinIndex: id, endpointIndex: id)
    }
    return Cluster(id: ClusterID(1), incarnation: 1, formed: .now, nodes: members, setup: setup)
  }

  @Test("A node that gets only the changes has the whole table, and each change has one row")
  func tableChanges() throws {
    var (ranges, known): ([Int: (NodeRange, UInt64)], RangeTable) = ([:], RangeTable())
    for index in 1...200 as ClosedRange<UInt64> {
      let number = Int(index * index % 41)
      let address = index % 3 == 0 ? "" : "10.0.0.\(index)/24"
      ranges[number] = (NodeRange(node: NodeID(index), number: number, address: address), index)
      let state = try cluster([], ranges: ranges)
      let sent = try JSON.encode(try #require(RangeTable(state, since: known.version)))
      let change = try JSON.decode(RangeTable.self, sent)
      _ = known.merge(change)
      #expect(change.ranges.count == 1 && known == RangeTable(state, since: []))
      #expect(RangeTable(state, since: known.version) == nil)
    }
  }

  @Test("DNS has an endpoint where each node's server listens")
  func dnsEndpoints() throws {
    let range = NodeRange(node: NodeID(1), number: 7, address: "10.0.0.1/24")
    let dns = AddOnObjects(try cluster([1, 2], ranges: [7: (range, 1)]))?.dns
    #expect(dns?.servers.mapValues(\.description) == ["n1": "10.244.7.0", "n2": "10.0.0.2"])
    #expect(dns?.isLocal == true && AddOnObjects(Cluster()) == nil)
  }

  private func object<Value: Decodable>(_ json: String) throws -> Value {
    try JSON.decode(Value.self, Array(json.utf8))
  }

  @Test("A volume is made once, never on a replaced machine, and is deleted only when released")
  func volumes() throws {
    let claim: LocalVolumes.Claim = try object(
      #"{"metadata": {"uid": "1", "annotations": {"volume.kubernetes.io/selected-node": "n2"}}}"#)
    var volume: LocalVolumes.Volume = try object(
      """
      {"metadata": {"name": "pvc-1",
        "annotations": {"muster/node": "n2", "muster/member": "\(NodeID(2))"}},
       "spec": {"persistentVolumeReclaimPolicy": "Delete",
        "claimRef": {"namespace": "default", "name": "data"}}}
      """)
    let (first, without, replaced) = (try cluster([2]), try cluster([1]), try cluster([12]))
    var state = LocalVolumes(claims: ["pvc-1": claim])
    #expect(state.changes(toward: first) == [.make(claim, on: first.nodes[0])])
    #expect(state.changes(toward: without) == [.reschedule(claim)])
    state.volumes["pvc-1"] = volume
    #expect(state.changes(toward: first).isEmpty && state.alerts(in: first).isEmpty)
    #expect(state.claims(on: "n2") == ["default/data"])
    #expect(state.changes(toward: without).isEmpty && state.alerts(in: without).count == 1)
    #expect(state.changes(toward: replaced) == [.verify(volume, on: replaced.nodes[0])])
    volume.status = .init(phase: "Released")
    state.volumes["pvc-1"] = volume
    #expect(state.changes(toward: first) == [.delete(volume, on: first.nodes[0])])
    state.volumes["pvc-1"]?.spec?.persistentVolumeReclaimPolicy = "Retain"
    #expect(state.changes(toward: first).isEmpty)
  }

  @Test("A deleted folder stays in the trash for a week, and no name leads elsewhere")
  func trash() async throws {
    let base = FileManager.default.temporaryDirectory.path + "/" + UUID().uuidString
    defer { try? FileManager.default.removeItem(atPath: base) }
    let (folders, now) = (VolumeFolders(DataDirectory(base + "/data")), Timestamp.now)
    #expect(throws: Failure.self) { try folders.perform(.init(.make, "pvc-1/../.."), at: now) }
    #expect(try folders.perform(.init(.find, "pvc-1"), at: now) == "")
    #expect(try folders.perform(.init(.make, "pvc-1"), at: now).hasSuffix("/data-volumes/pvc-1"))
    for _ in 0..<2 { #expect(try folders.perform(.init(.trash, "pvc-1"), at: now) == "") }
    for (days, left) in [(6, 1), (8, 0)] as [(Int64, Int)] {
      try await folders.emptyTrash(at: now.adding(seconds: days * 86_400))
      #expect(FileSystem.names(in: base + "/data-volumes/trash").count == left)
    }
  }

  @Test("Only the rules and mounts of pods are removed")
  func removal() {
    let saved = """
      *filter
      :FORWARD DROP [0:0]
      :DOCKER - [0:0]
      :KUBE-FORWARD - [0:0]
      :CNI-HOSTPORT-DNAT - [0:0]
      -A CNI-HOSTPORT-DNAT -m comment --comment "dnat name: podman" -j CNI-DN-1
      -A FORWARD -m comment --comment "a b" -j KUBE-FORWARD
      -A FORWARD -j DOCKER
      -A KUBE-FORWARD -j KUBE-FORWARD
      COMMIT
      """
    #expect(
      PodRemoval.removal(ofRulesIn: saved) == """
        *filter
        -D FORWARD -m comment --comment "a b" -j KUBE-FORWARD
        -F KUBE-FORWARD
        -X KUBE-FORWARD
        COMMIT

        """)
    let table = "a /var/lib/kubelet x\na /run/muster/a\\040b x\na /run/containerd/c x\n"
    #expect(PodRemoval.mounts(below: ["/run/muster/"], in: table) == ["/run/muster/a b"])
  }

  @Test("What containerd 1 and 2 say of themselves is read")
  func runtimeFacts() throws {
    let old = RuntimeFacts(
      configuration: "  bin_dir = \"/usr/lib/cni\"\n  SystemdCgroup = true\n",
      version: "containerd github.com/containerd/containerd 1.6.20~ds1 1.6.20~ds1-1")
    let new = RuntimeFacts(
      configuration: "bin_dir = ''\nbin_dirs = ['/a', '/b']\n# SystemdCgroup = true\n",
      version: "containerd github.com/containerd/containerd/v2 v2.2.1 dea7da5")
    #expect(old.usesSystemd && old.plugins.programs == "/usr/lib/cni")
    #expect(!new.usesSystemd && new.plugins.programs == "/a")
    let release = try #require(KubernetesRelease("1.36.0"))
    #expect(old.misfit(with: release) != nil && new.misfit(with: release) == nil)
  }

  @Test("CoreDNS never forwards to itself, and the operator's zones listen where it does")
  func corefile() {
    let node = ComponentNode(
      directory: DataDirectory("/none"), id: NodeID(7), name: "n1", role: .worker,
      address: .ipv4(0x0a00_0001), listen: .ipv4(0x0a00_0001), scope: "")
    let text = "nameserver 10.96.0.10\r\n#nameserver 1.1.1.1\nnameserver\t127.0.0.1\n"
    let plan = ComponentPlan(
      .dns, on: node, overrides: [:], machine: MachineFacts(resolvers: NodeDNS.servers(in: text)))
    let file = NodeDNS.configuration(
      plan, kubeconfig: "k", zones: "lan { # ours\r\n  hosts {\r\n  }\r\n}")
    #expect(
      file.contains("forward . 127.0.0.1\n") && file.contains("allow net 10.244.0.0/16 10.0.0.1"))
    #expect(file.hasSuffix("lan { # ours\n  import node\n  hosts {\n  }\n}\n"))
  }
}
