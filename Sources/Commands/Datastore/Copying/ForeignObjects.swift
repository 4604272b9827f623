// An API server stores an object as "k8s\0" and a Protobuf envelope, whose field 2 is the object.
// The object's field 2 is its spec.

import Basics
import Datastore
package import Membership

/// Finds what in a copy of another cluster collides with the Kubernetes that muster runs.
package struct ForeignObjects {
  private static let magic = Array("k8s\0".utf8)
  private static let networkPlugins = ["calico", "canal", "cilium", "flannel", "kube-router"]

  private let cluster: Cluster
  private var serviceAddress: Host?
  private var serviceRanges: [AddressRange] = []
  private var podRanges: [AddressRange] = []
  private var strangers: [String] = []
  private var dnsDeployments: [String] = []
  private var networkDaemons: [String] = []
  private var defaultClasses: [String] = []
  private var hasForeignEncryption = false

  package init(beside cluster: Cluster) { self.cluster = cluster }

  /// Looks at one record of the copy.
  package mutating func note(key: String, value: ArraySlice<UInt8>) {
    func name(after kind: String) -> String? {
      let prefix = "/registry/\(kind)/"
      return key.hasPrefix(prefix) ? String(key.dropFirst(prefix.count)) : nil
    }
    if name(after: "services/specs") == "default/kubernetes" {
      serviceAddress = Self.texts(at: [2, 3], in: value).first.flatMap(AddressRange.host)
    } else if name(after: "servicecidrs") == "kubernetes" {
      serviceRanges += Self.ranges(at: [2, 1], in: value)
    } else if ["serviceips", "secondaryserviceips"].contains(name(after: "ranges")) {
      serviceRanges += Self.ranges(at: [2], in: value)
    } else if let node = name(after: "minions") {
      podRanges += Self.ranges(at: [2, 1], in: value) + Self.ranges(at: [2, 7], in: value)
      if cluster.node(named: node)?.isActive != true { strangers.append(node) }
    } else if let name = name(after: "deployments/kube-system"), name.hasSuffix("dns") {
      dnsDeployments.append(name)
    } else if let name = name(after: "daemonsets"),
      Self.networkPlugins.contains(where: { name.contains($0) })
    {
      networkDaemons.append(name)
    } else if let name = name(after: "storageclasses"), name != "hostpath" {
      if value.contains("is-default-class\u{12}\u{4}true".utf8) { defaultClasses.append(name) }
    } else if value.starts(with: "k8s:enc:".utf8) {
      if !value.starts(with: "k8s:enc:secretbox:v1:muster-".utf8) { hasForeignEncryption = true }
    }
  }

  /// A sentence for each collision, with its cure; none unless muster runs Kubernetes.
  package var warnings: [String] {
    guard let ranges = cluster.setup.ranges else { return [] }
    return (warnings(about: ranges) + warningsAboutAddOns).map { escapedForDisplay($0) }
  }

  private func warnings(about ranges: ClusterRanges) -> [String] {
    var sentences = [warning(aboutServices: ranges.services)].compactMap(\.self)
    let pods = AddressRange.list(ranges.pods) ?? []
    if let foreign = podRanges.first(where: { !pods.contains(where: $0.overlaps) }) {
      sentences.append(
        "a Node in it has pods in \(foreign), but this cluster's CIDR is \(ranges.pods). Load it "
          + "into a cluster that began with the old one's --cluster-cidr as its RANGE: "
          + "muster init --pod-range RANGE")
    }
    if let first = strangers.first {
      sentences.append(
        "it has Nodes that are no members here (\(shortList(strangers))), whose pods will not run. "
          + "Join these machines, or afterwards delete each: muster kubectl delete node \(first)")
    }
    return sentences
  }

  private func warning(aboutServices own: String) -> String? {
    let ranges = AddressRange.list(own) ?? []
    // The family of the Service kubernetes comes first.
    let isIPv6 = serviceAddress?.isIPv6 == true
    let theirs = [isIPv6, !isIPv6].compactMap { family in
      serviceRanges.first { $0.isIPv6 == family }
    }
    let list = theirs.isEmpty ? "RANGE" : theirs.map(\.description).joined(separator: ",")
    let cure = "Load it into a cluster that began with: muster init --service-range \(list)"
    if let address = serviceAddress, !ranges.contains(where: { $0[1] == address }) {
      return "the Service kubernetes in it has \(address), but this cluster's CIDR is \(own). "
        + "Pods will reach neither the API nor DNS. \(cure)"
    }
    return theirs.first { !ranges.contains(where: $0.overlaps) }.map {
      "it has Services in \($0), but this cluster's CIDR is \(own). \(cure)"
    }
  }

  private var warningsAboutAddOns: [String] {
    var sentences: [String] = []
    let setup = cluster.setup
    if setup.has(.dns), let name = dnsDeployments.first {
      sentences.append(
        "it has a DNS of its own (kube-system/\(name)). To keep that: muster disable dns")
    }
    if setup.has(.network), let name = networkDaemons.first {
      sentences.append("it has a network plugin (\(name)). To keep that: muster disable network")
    }
    if setup.has(.storage), let name = defaultClasses.first {
      sentences.append(
        "its default storage class is \(name), beside muster's hostpath. To keep only that: "
          + "muster disable hostpath-storage")
    }
    if hasForeignEncryption, setup[SettingKey.ownEncryption] == nil {
      sentences.append(
        "its Secrets are encrypted with keys that muster does not have, so no API server will get "
          + "ready. Decrypt them in the old cluster, and load it again")
    }
    return sentences
  }

  private static func ranges(at path: [UInt64], in value: ArraySlice<UInt8>) -> [AddressRange] {
    texts(at: path, in: value).compactMap { AddressRange($0) }
  }

  /// Returns the texts in an object's nested field; none for an object that is stored as JSON or
  /// encrypted.
  private static func texts(at path: [UInt64], in value: ArraySlice<UInt8>) -> [String] {
    guard value.starts(with: magic) else { return [] }
    var messages = [value.dropFirst(magic.count)]
    for number in [2] + path { messages = messages.flatMap { fields(number, of: $0) } }
    return messages.map { String(decoding: $0, as: UTF8.self) }
  }

  private static func fields(_ number: UInt64, of message: ArraySlice<UInt8>)
    -> [ArraySlice<UInt8>]
  {
    var reader = ProtobufReader(message)
    var found: [ArraySlice<UInt8>] = []
    // Any bytes may be loaded. What is no message has no field.
    while let field = try? reader.next() {
      if field.number == number, case .bytes(let bytes) = field.value { found.append(bytes) }
    }
    return found
  }
}

extension ExportedFile {
  /// Returns the warnings of `ForeignObjects` about all records.
  package func collisions(with cluster: Cluster) throws -> [String] {
    guard cluster.setup.ranges != nil else { return [] }
    var foreign = ForeignObjects(beside: cluster)
    for entry in index.entries.sorted(by: { $0.offset < $1.offset }) {
      let record = try record(entry)
      foreign.note(key: String(decoding: record.key, as: UTF8.self), value: record.value)
    }
    return foreign.warnings
  }
}
