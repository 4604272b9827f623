import Basics
import Testing

@testable import Datastore
@testable import Membership
@testable import muster

@Suite("Another cluster's objects, beside the Kubernetes that muster runs")
struct ForeignObjectsTests {
  private static let settings = [
    SettingKey.podRange: "10.244.0.0/16", SettingKey.serviceRange: "10.96.0.0/16",
    "dns": "on", "network": "on", "hostpath-storage": "on",
  ]

  /// Returns an object as an API server stores it, with one text in a nested field.
  private static func object(_ text: String, at path: UInt64...) -> [UInt8] {
    var message = Array(text.utf8)
    for number in ([2] + path).reversed() {
      var writer = ProtobufWriter()
      writer.addMessage(number, encoded: message[...])
      message = writer.bytes
    }
    return Array("k8s\0".utf8) + message
  }

  private func warnings(about objects: [String: [UInt8]], settings: [String: String] = settings)
    -> [String]
  {
    let address = Address("10.0.0.1:25000")!
    let first = NodeRecord(
      id: NodeID(1), name: "n1", role: .controlPlane,
      endpoints: Endpoints(cluster: address, datastore: Address("10.0.0.1:19001")),
      key: Digest(words: [1, 0, 0, 0]), failureDomain: "1", version: "0.4.0")
    var events = [Event.clusterFormed(ClusterFormed(cluster: ClusterID(7), first: first))]
    if !settings.isEmpty { events.append(.setup(.settingsRecorded(Setting.list(settings)))) }
    var cluster = Cluster()
    for event in events {
      let index = cluster.lastIndex + 1
      let envelope = Envelope(
        time: Timestamp(milliseconds: 0), command: CommandID(high: 1, low: index), fingerprint: 0,
        actor: "n1", event: event)
      #expect(cluster.evolve(RecordedEvent(index: index, term: 1, envelope: envelope)) == nil)
    }
    var foreign = ForeignObjects(beside: cluster)
    for (key, value) in objects { foreign.note(key: "/registry/" + key, value: value[...]) }
    return foreign.warnings
  }

  private let k3s = [
    "services/specs/default/kubernetes": object("10.43.0.1", at: 2, 3),
    "ranges/serviceips": object("10.43.0.0/16", at: 2),
    "minions/old": object("10.42.0.0/24", at: 2, 1),
    "deployments/kube-system/coredns": [],
    "daemonsets/kube-system/calico-node": [],
    "storageclasses/local-path": Array("io/is-default-class\u{12}\u{4}true".utf8),
    "secrets/default/a": Array("k8s:enc:aescbc:v1:key:".utf8),
  ]

  @Test("Each collision is named with its cure")
  func collisions() {
    let cures = [
      "muster init --service-range 10.43.0.0/16", "muster init --pod-range RANGE",
      "muster kubectl delete node old", "muster disable dns", "muster disable network",
      "muster disable hostpath-storage", "load it again",
    ]
    let found = warnings(about: k3s)
    #expect(found.count == cures.count && zip(found, cures).allSatisfy { $0.hasSuffix($1) })
  }

  @Test("The second family of a dual-stack cluster is named, too")
  func dualStack() {
    let found = warnings(about: [
      "services/specs/default/kubernetes": Self.object("10.96.0.1", at: 2, 3),
      "ranges/serviceips": Self.object("10.96.0.0/16", at: 2),
      "ranges/secondaryserviceips": Self.object("fd43::/112", at: 2),
      "minions/n1": Self.object("fd42::/64", at: 2, 7),
    ])
    #expect(found.contains { $0.hasSuffix("--service-range 10.96.0.0/16,fd43::/112") })
    #expect(found.contains { $0.contains("has pods in fd42::/64") })
  }

  @Test("Nothing collides with the cluster's own objects, or where muster runs no Kubernetes")
  func noCollision() {
    let own = [
      "services/specs/default/kubernetes": Self.object("10.96.0.1", at: 2, 3),
      "minions/n1": Self.object("10.244.0.0/24", at: 2, 1),
      "storageclasses/hostpath": Array("io/is-default-class\u{12}\u{4}true".utf8),
      "secrets/default/a": Array("k8s:enc:secretbox:v1:muster-0123456789abcdef:".utf8),
    ]
    #expect(warnings(about: own) == [])
    #expect(warnings(about: k3s, settings: [:]) == [])
  }

  @Test("An object that is cut short anywhere is no collision")
  func damaged() {
    let service = Self.object("10.43.0.1", at: 2, 3)
    for count in 0..<service.count {
      let objects = ["services/specs/default/kubernetes": Array(service.prefix(count))]
      #expect(warnings(about: objects) == [])
    }
  }
}
