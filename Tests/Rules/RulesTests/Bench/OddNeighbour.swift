import Basics
import FakeKubernetes
import Platform
import Raft

@testable import Rules

/// Fills one namespace with odd objects, many of which point to those of `shop`.
struct OddNeighbour {
  let namespace: String
  private let api: FakeAPIServer
  private var random: SplitMix64
  private var count = 0

  init(seed: UInt64, _ api: FakeAPIServer) {
    namespace = seed % 2 == 0 ? "a-team" : "team"
    self.api = api
    random = SplitMix64(seed: seed)
  }

  private mutating func pick<Value>(_ values: [Value]) -> Value {
    values.randomElement(using: &random)!
  }

  /// Returns the metadata of an object that is not its own, of some resource if there is one.
  private mutating func victim(_ resource: String) -> JSONValue {
    let all = api.all.sorted { $0.key < $1.key }.filter { !$0.key.contains(namespace) }
    let fitting = all.filter { $0.key.hasPrefix(resource + " ") }
    return pick(fitting.isEmpty ? all : fitting).value["metadata"]
  }

  private mutating func put<Object: APIObject>(_: Object.Type, _ fields: JSONValue) throws {
    let other = victim(Object.kind.resource)
    count += 1
    let long = String(repeating: "x", count: 240)
    let name = pick([other["name"].text, "\(count)", "\(long)\(count)"])
    var json: JSONValue = ["metadata": ["uid": "odd-\(count)", "labels": other["labels"]]]
    json["metadata"]["annotations"] = [
      "kubernetes.io/config.mirror": pick([.null, other["uid"]]),
      "muster/backup-command": pick([.null, "'\u{301}\u{0}\u{1b}["]),
      "muster/backup-every": pick([.null, "1m", "\u{1b}[", "99999999999999999999d"]),
      "muster/restore-after": pick([.null, "0", "-1s"]),
      "note": .string(String(repeating: #"\"]}"#, count: pick([1, 500]))),
    ]
    let owner: JSONValue = [
      "kind": pick(["ReplicaSet", "StatefulSet", "Node"]), "uid": other["uid"],
    ]
    json["metadata"]["ownerReferences"] = [owner]
    json["metadata"]["managedFields"] = [["fieldsV1": "DEEP"]]
    if pick([false, false, false, true]) {
      json["metadata"]["finalizers"] = ["example.com/never"]
      json["metadata"]["deletionTimestamp"] = "2027-01-15T08:00:30Z"
      json["metadata"]["deletionGracePeriodSeconds"] = 0
    }
    let depth = pick([1, 600, 600])
    let deep =
      String(repeating: #"{"f:a":"#, count: depth) + "{}" + String(repeating: "}", count: depth)
    let text = String(decoding: try JSON.encode(json.merged(with: fields)), as: UTF8.self)
    try api.put(Object(named: name, in: namespace), with: text.replacing(#""DEEP""#, with: deep))
  }

  /// Adds one object of each kind, and one that a later Kubernetes might write.
  /// - Parameter port: the one that its Service and its pod ask for.
  mutating func act(port: Int) throws {
    let pod = victim("pods")
    let claim = victim("persistentvolumeclaims")["name"]
    let ports: JSONValue = [["name": "http", "containerPort": 22, "hostPort": .number(port)]]
    let volume: JSONValue = [
      "persistentVolumeClaim": ["claimName": pick([claim, "../shop/\(claim.text)"])]
    ]
    try put(
      Pod.self, ["spec": ["nodeName": "n2", "containers": [["ports": ports]], "volumes": [volume]]])
    try put(
      PersistentVolumeClaim.self, ["spec": ["volumeName": victim("persistentvolumes")["name"]]])
    try put(Service.self, ["spec": ["type": "LoadBalancer", "ports": [["port": .number(port)]]]])
    let rule: JSONValue = [
      "from": [["namespaceSelector": [:]], ["ipBlock": ["cidr": "010.0.0.0/8"]]]
    ]
    try put(
      NetworkPolicy.self, ["spec": ["policyTypes": ["Ingress", "Egress"], "ingress": [rule]]])
    let target: JSONValue = ["namespace": "shop", "name": pod["name"]]
    let labels = JSONValue(
      fields: EndpointSlice.allOfPods.erased.labels.mapValues(JSONValue.string))
    try put(
      EndpointSlice.self,
      [
        "metadata": ["labels": labels],
        "endpoints": [["nodeName": "n2", "targetRef": target], ["nodeName": "n3"]],
      ])
    let host: JSONValue = "\(count).odd.example"
    let path: JSONValue = [
      "path": pick(["/", "", "/`)"]), "pathType": "Prefix", "backend": ["service": ["name": "web"]],
    ]
    let tls: JSONValue = [
      "hosts": ["shop.example"], "secretName": pick(["shop-tls", "../shop/shop-tls"]),
    ]
    try put(
      Ingress.self, ["spec": ["rules": [["host": host, "http": ["paths": [path]]]], "tls": [tls]]])
    try put(RoleBinding.self, ["metadata": ["labels": victim("clusterrolebindings")["labels"]]])
    let later: JSONValue = [
      "spec": ["nodeName": "n2", "volumes": 1, "accessModes": 1, "egress": 1]
    ]
    let kind: any APIObject.Type = pick([Pod.self, PersistentVolumeClaim.self, NetworkPolicy.self])
    try put(kind, later)
  }
}
