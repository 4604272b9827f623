// Kubernetes judges each object of a dry run alone, and tells nobody what it would have used. So
// its rules for quotas are repeated here, to add the objects up.

import Basics
import Platform
import UndoFeature

/// What one object takes from the quotas of its namespace.
struct QuotaUsage: Sendable {
  let namespace: String
  /// By the names that a quota has for them, like `requests.storage`.
  private(set) var amounts: [String: Quantity] = [:]
  /// The scopes that the object is in. Those of a class have the name of the class as their value.
  private var scopes: [String: String] = [:]

  init(of object: JSONValue, at key: ObjectKey) {
    namespace = key.parts.namespace
    let resource = String(key.parts.resource.prefix { $0 != "." })
    let group = object["apiVersion"].text.split(separator: "/").dropLast().map { ".\($0)" }.joined()
    amounts["count/\(resource)\(group)"] = Quantity(1)
    guard group.isEmpty else { return }
    switch resource {
    case "pods": add(pod: object)
    case "services": add(service: object["spec"])
    case "persistentvolumeclaims": add(claim: object["spec"])
    default: amounts[resource] = Quantity(1)
    }
  }

  /// Returns whether a ResourceQuota counts the object.
  func counts(for quota: JSONValue) -> Bool {
    let spec = quota["spec"]
    guard quota["metadata"]["namespace"].text == namespace,
      spec["scopes"].elements.allSatisfy({ scopes[$0.text] != nil })
    else { return false }
    return spec["scopeSelector"]["matchExpressions"].elements.allSatisfy { expression in
      guard let value = scopes[expression["scopeName"].text] else { return false }
      let isListed = expression["values"].elements.contains(.string(value))
      switch expression["operator"].text {
      case "In": return isListed
      case "NotIn": return !isListed
      case "DoesNotExist": return value.isEmpty
      default: return !value.isEmpty
      }
    }
  }

  private mutating func add(service spec: JSONValue) {
    amounts["services"] = Quantity(1)
    let ports = spec["ports"].elements.count { $0["nodePort"] != .null }
    amounts["services.nodeports"] = Quantity(ports)
    amounts["services.loadbalancers"] = Quantity(spec["type"] == "LoadBalancer" ? 1 : 0)
  }

  private mutating func add(claim spec: JSONValue) {
    for prefix in ["", spec["storageClassName"].text + ".storageclass.storage.k8s.io/"] {
      amounts[prefix + "persistentvolumeclaims"] = Quantity(1)
      amounts[prefix + "requests.storage"] = Quantity(spec["resources"]["requests"]["storage"])
    }
    scopes["VolumeAttributesClass"] = spec["volumeAttributesClassName"].text
  }

  private mutating func add(pod: JSONValue) {
    let spec = pod["spec"]
    scopes[spec["activeDeadlineSeconds"] == .null ? "NotTerminating" : "Terminating"] = "yes"
    scopes[pod["status"]["qosClass"] == "BestEffort" ? "BestEffort" : "NotBestEffort"] = "yes"
    scopes["PriorityClass"] = spec["priorityClassName"].text
    if Self.namesNamespaces(spec["affinity"]) { scopes["CrossNamespacePodAffinity"] = "yes" }
    guard !["Succeeded", "Failed"].contains(pod["status"]["phase"].text) else { return }
    amounts["pods"] = Quantity(1)
    for (name, amount) in Self.total("requests", of: spec) {
      amounts[name] = amount
      amounts["requests.\(name)"] = amount
    }
    for (name, amount) in Self.total("limits", of: spec) { amounts["limits.\(name)"] = amount }
  }

  private static func namesNamespaces(_ affinity: JSONValue) -> Bool {
    affinity["namespaces"] != .null || affinity["namespaceSelector"] != .null
      || (affinity.elements + affinity.fields.values).contains(where: namesNamespaces)
  }

  /// Returns the most that a pod's containers request, or may use, at one time.
  private static func total(_ kind: String, of spec: JSONValue) -> [String: Quantity] {
    func amounts(_ holder: JSONValue) -> [String: Quantity] {
      holder["resources"][kind].fields.mapValues { Quantity($0) }
    }
    var running: [String: Quantity] = [:]
    var peak: [String: Quantity] = [:]
    for container in spec["initContainers"].elements {
      let together = running.merging(amounts(container), uniquingKeysWith: +)
      peak.merge(together, uniquingKeysWith: max)
      if container["restartPolicy"] == "Always" { running = together }
    }
    for container in spec["containers"].elements {
      running.merge(amounts(container), uniquingKeysWith: +)
    }
    peak.merge(running, uniquingKeysWith: max)
    peak.merge(amounts(spec)) { _, ofPod in ofPod }
    return peak.merging(spec["overhead"].fields.mapValues { Quantity($0) }, uniquingKeysWith: +)
  }
}

extension [QuotaUsage] {
  /// Returns a ResourceQuota whose status counts these objects, too; nil if it counts none of them.
  /// - Throws: `Failure` if they exceed it.
  func charged(to quota: JSONValue) throws -> JSONValue? {
    let counted = filter { $0.counts(for: quota) }
    var charged = quota
    // The status leaves out the names that Kubernetes does not count.
    for (name, earlier) in quota["status"]["used"].fields.sorted(by: { $0.key < $1.key }) {
      let limit = quota["spec"]["hard"][name]
      let sum = counted.compactMap { $0.amounts[name] }.reduce(Quantity(0), +)
      guard limit != .null, sum > Quantity(0) else { continue }
      let used = Quantity(earlier) + sum
      guard used <= Quantity(limit) else {
        let metadata = quota["metadata"]
        throw Failure(
          "nothing was changed: together, the objects exceed \(name)=\(limit.text) of the quota "
            + "\(metadata["namespace"].text)/\(metadata["name"].text)", .refused)
      }
      charged["status"]["used"][name] = used.json
    }
    return charged == quota ? nil : charged
  }
}
