// A pure function of the objects then and now. It only ever adds keys that are absent.

package import Basics
import Membership
import Platform
package import UndoFeature

/// The objects that come back, and those that cannot.
package struct UndoPlan: Sendable {
  /// What the plan follows from.
  package struct Facts: Sendable {
    /// Nil for a value that cannot be read.
    package var then: [ObjectKey: StoredObject?] = [:]
    package var now: [ObjectKey: StoredObject?] = [:]
    /// Why some values cannot be written back.
    package var unusable: [ObjectKey: String] = [:]
    /// Like `apps/v1`.
    package var servedVersions: Set<String> = []
    /// The volumes whose directories no member has, each with a sentence about that.
    package var lostVolumes: [String: String] = [:]
    /// The addresses that only one Service can have.
    package var floatingAddresses: Set<String> = []
    /// The full names of the bindings of muster's users. That of a revoked user stays deleted.
    package var userBindings: Set<String> = []
    package var hasBackups: Bool = false
    package var time: Timestamp = .init(milliseconds: 0)

    package init() {}
  }

  /// In the order in which they are written: owners before their dependents.
  package private(set) var keys: [ObjectKey] = []
  /// What stays deleted, and why.
  package private(set) var missing: [ObjectKey: String] = [:]
  /// The objects that were created again. They stay as they are.
  package private(set) var replaced: [ObjectKey] = []
  /// For a namespace: the cluster-wide objects that were deleted since, and stay so.
  private(set) var outside: [ObjectKey] = []
  /// muster's volumes among `keys`, each with the node that its object names.
  package var volumes: [String: String] = [:]

  private let root: ObjectKey
  private let facts: Facts
  /// The UIDs of what exists.
  private let living: Set<String>
  /// The UIDs of what exists, or is planned.
  private var alive: Set<String>
  private var planned: Set<ObjectKey> = []
  private var usedAddresses: [String: ObjectKey] = [:]

  /// - Parameter onlyClaims: whether it is for the undo of an edit, which may have deleted claims.
  /// - Throws: `Failure` if the object itself cannot come back, or not yet.
  package init(for root: ObjectKey, _ facts: Facts, onlyClaims: Bool = false) throws {
    self.root = root
    self.facts = facts
    living = Set(facts.now.values.compactMap { $0?.isEnding == false ? $0?.uid : nil })
    alive = living
    for case (let key, let service?) in facts.now where key.parts.resource == "services" {
      for address in addresses(of: service) { usedAddresses[address] = key }
    }
    var waiting =
      onlyClaims
      ? facts.claims(below: root)
      : Self.scope(of: root, in: facts).filter { $0 == root || !isRemade($0) }
    let spent = Set(waiting.filter { $0 != root && isSpent($0) })
    waiting.removeAll(where: spent.contains)
    try requireEnded(waiting)
    replaced = waiting.filter { key in
      guard let now = facts.now[key] ?? nil, let old = facts.then[key] ?? nil else { return false }
      return now.uid != old.uid
    }
    for claim in replaced where claim != root && volume(of: claim) != nil {
      if facts.now[claim]??.metadata.annotations?["muster/restored-from"] != nil { continue }
      missing[claim] =
        "a new PVC has its name, without its data. Delete that with all that uses it, and "
        + "undo again with --at; or for its backups: muster volume list "
        + "\(claim.parts.namespace)/\(claim.parts.name)"
    }
    waiting.removeAll { facts.now[$0] != nil }
    while case let ready = waiting.filter(canFollow), !ready.isEmpty {
      for key in ready.sorted(by: { (Self.rank($0), $0) < (Self.rank($1), $1) }) { add(key) }
      waiting.removeAll { planned.contains($0) || missing[$0] != nil }
    }
    let pods = facts.then.keys.filter { $0.parts.resource == "pods" && isRemade($0) }
    let passing = Set((pods + spent).compactMap { facts.then[$0]??.uid })
    for key in waiting where key == root || !ends(key, with: passing) {
      if key == root || !isOfController(key) { missing[key] = absenceReason(of: key) }
    }
    if root.parts.resource == "namespaces", !onlyClaims {
      outside = facts.then.keys.filter(isLeftOutside).sorted()
    }
    if let reason = missing[root] {
      throw Failure("\(root.arguments) cannot come back: \(reason)", .refused)
    }
  }

  /// Returns the object, all that Kubernetes deletes with it, and the claims of their pods.
  package static func scope(of root: ObjectKey, in facts: Facts) -> [ObjectKey] {
    var dependents: [String: [ObjectKey]] = [:]
    var contents: [ObjectKey: [ObjectKey]] = [:]
    for (key, object) in facts.then where object?.isEnding != true || key.isClaim {
      for owner in object?.owners ?? [] { dependents[owner.uid, default: []].append(key) }
      for holder in holders(of: key) { contents[holder, default: []].append(key) }
      if let home = releaseNamespace(of: key, object) { contents[home, default: []].append(key) }
    }
    var found: Set = [root]
    var open = [root]
    while let key = open.popLast() {
      let uid = facts.then[key]??.uid ?? ""
      // What an object lost while it stayed has not gone with it.
      if key != root, facts.now[key] != nil { continue }
      let owned = (dependents[uid] ?? []).filter { facts.mayHaveGone($0, with: key) }
      let next = owned + (contents[key] ?? []) + facts.lostClaims(of: key)
      open += next.filter { found.insert($0).inserted }
    }
    return found.sorted()
  }

  /// Returns the namespace of the Helm release to which an object of the whole cluster belongs. A
  /// namespace or a definition has a content, and a volume has data, so each needs its own undo.
  private static func releaseNamespace(of key: ObjectKey, _ object: StoredObject?) -> ObjectKey? {
    let parts = key.parts
    guard parts.namespace.isEmpty,
      !["namespaces", "persistentvolumes", ObjectKey.definitions].contains(parts.resource),
      let name = object?.helmRelease?.namespace
    else { return nil }
    return ObjectKey("namespaces", named: name)
  }

  /// Returns whether a deleted object is worth an undo of its own, since this one leaves it out.
  func isLeftOut(_ key: ObjectKey) -> Bool {
    let isPassing = ["persistentvolumes", "certificatesigningrequests"].contains(key.parts.resource)
    let hasOwner = facts.then[key]??.owners.isEmpty == false
    return !exists(key) && missing[key] == nil && !isPassing && !hasOwner && !isRemade(key)
      && !isSpent(key)
  }

  private func isLeftOutside(_ key: ObjectKey) -> Bool {
    key.parts.namespace.isEmpty && key.parts.resource != "namespaces" && isLeftOut(key)
      && Self.holders(of: key).allSatisfy(exists)
  }

  /// Whether it is a revision or a run, of which a controller makes and keeps as many as it needs.
  private func isOfController(_ key: ObjectKey) -> Bool {
    ["controllerrevisions", "replicasets", "jobs"].contains(key.parts.resource)
      && facts.then[key]??.hasController == true
  }

  /// Whether Kubernetes or Helm has dropped it, and would do so again or be misled by it.
  private func isSpent(_ key: ObjectKey) -> Bool {
    guard facts.now[key] == nil, let object = facts.then[key] ?? nil else { return false }
    if let release = key.helmRecord?.release {
      return facts.now.keys.contains {
        $0.helmRecord?.release == release && $0.parts.namespace == key.parts.namespace
      }
    }
    if root.parts.resource == "namespaces", isOfController(key),
      object.owners.contains(where: { $0.controller == true && living.contains($0.uid) })
    {
      return true
    }
    return key.parts.resource == "jobs" && object.hasExpired(at: facts.time)
  }

  /// The records that would come back in the middle of Helm's uninstall.
  package var uninstallingRecords: [ObjectKey] {
    keys.filter { $0.helmRecord != nil && facts.then[$0]??.isUninstalling == true }
  }

  /// The objects about which an API server can be asked beforehand. It admits nothing whose
  /// namespace or definition is missing.
  var keysForAdmission: [ObjectKey] {
    keys.filter {
      $0.parts.resource != "ipaddresses" && !Self.holders(of: $0).contains(where: planned.contains)
    }
  }

  /// The objects that quotas have to count. A deleted namespace brings its quotas as they were.
  var keysForQuotas: [ObjectKey] {
    keys.filter { facts.now[ObjectKey("namespaces", named: $0.parts.namespace)] != nil }
  }

  /// The namespace and the definition that an object cannot be without.
  private static func holders(of key: ObjectKey) -> [ObjectKey] {
    let parts = key.parts
    let isCustom =
      parts.resource.contains(".") && parts.resource != ObjectKey.definitions
      && parts.resource != "apiservices.apiregistration.k8s.io"
    return (parts.namespace.isEmpty ? [] : [ObjectKey("namespaces", named: parts.namespace)])
      + (isCustom ? [ObjectKey(ObjectKey.definitions, named: parts.resource)] : [])
  }

  /// What pods and operators look for comes before them. Otherwise they might make it anew.
  private static func rank(_ key: ObjectKey) -> Int {
    ObjectKey.foundations.firstIndex(of: key.parts.resource) ?? .max
  }

  /// Whether Kubernetes or muster makes it again, if it is still needed.
  private func isRemade(_ key: ObjectKey) -> Bool {
    let object = facts.then[key] ?? nil
    switch key.parts.resource {
    case "events", "nodes", "csinodes", "ipaddresses", "volumeattachments": return true
    case "pods", "endpointslices": return object?.hasController == true
    case "clusterrolebindings": return key.parts.name.hasPrefix("muster:")
    case "rolebindings":
      return key.parts.name.hasPrefix("muster:user:")
        && !facts.userBindings.contains("\(key.parts.namespace)/\(key.parts.name)")
    case "endpoints":
      let service = ObjectKey("services", in: key.parts.namespace, named: key.parts.name)
      return facts.then[service]??.message[2].all(2).isEmpty == false
    default: return false
    }
  }

  /// Whether it would not have outlived some owners, like the objects in which an operator's pod
  /// reports its state. A claim is always worth naming, since it had data.
  private func ends(_ key: ObjectKey, with uids: Set<String>) -> Bool {
    let owners = facts.then[key]??.owners ?? []
    return !key.isClaim && !owners.isEmpty && owners.allSatisfy { uids.contains($0.uid) }
  }

  private func requireEnded(_ keys: [ObjectKey]) throws {
    let volumes = keys.filter { facts.now[$0] == nil }.compactMap(volume)
    let around = keys + volumes + Self.holders(of: root)
    guard let key = around.first(where: { isEnding($0, isVolume: volumes.contains($0)) }) else {
      return
    }
    if key.isClaim, let pod = facts.runningUser(of: key) {
      throw Failure(
        "\(key.arguments) is still being deleted, and keeps its data while \(pod) "
          + "runs. Do not delete "
          + "that pod: its successor may get an empty PVC. Scale its application to zero, and "
          + "then repeat the command", .timedOut)
    }
    var holders = (facts.now[key]??.metadata.finalizers ?? []).map { "the finalizer \($0)" }
    holders += facts.now.keys.filter { Self.holders(of: $0).contains(key) }.sorted()
      .map(\.description)
    if holders.isEmpty, key.parts.resource == "namespaces" {
      let conditions = facts.now[key]??.message[3].all(2).filter { $0.text(2) == "True" } ?? []
      holders = conditions.prefix(1).map {
        "the end of this: \(escapedForDisplay($0.text(6), upTo: 400))"
      }
    }
    throw Failure(
      "\(key.arguments) is still being deleted"
        + (holders.isEmpty ? "" : ", and waits for \(shortList(holders))")
        + ". Nothing was changed. Repeat the command once it is gone", .timedOut)
  }

  private func isEnding(_ key: ObjectKey, isVolume: Bool) -> Bool {
    guard let object = facts.now[key] ?? nil else { return false }
    return object.isEnding || isVolume && object.message[2].text(5) == "Delete"
  }

  // MARK: One object

  private func exists(_ key: ObjectKey) -> Bool { facts.now[key] != nil || planned.contains(key) }

  /// The garbage collector deletes an object of which no owner is left.
  private func canFollow(_ key: ObjectKey) -> Bool {
    let owners = facts.then[key]??.owners ?? []
    return Self.holders(of: key).allSatisfy(exists)
      && (owners.isEmpty || owners.contains { alive.contains($0.uid) })
  }

  private func absenceReason(of key: ObjectKey) -> String {
    if let holder = Self.holders(of: key).first(where: { !exists($0) }) {
      return "\(holder) is deleted. To bring that back: muster undo \(holder.arguments)"
    }
    let owners = (facts.then[key]??.owners ?? []).map { "\($0.kind.lowercased())/\($0.name)" }
    return "it belongs to \(joinedList(owners, "and")), which is gone or was made anew"
  }

  private func volume(of claim: ObjectKey) -> ObjectKey? {
    guard claim.parts.resource == "persistentvolumeclaims",
      let name = facts.then[claim]??.volumeName,
      !name.isEmpty
    else { return nil }
    return ObjectKey("persistentvolumes", named: name)
  }

  private func addresses(of service: StoredObject) -> [String] {
    (service.clusterIPs + service.loadBalancerIPs.filter(facts.floatingAddresses.contains))
      .map { "address \($0)" } + service.nodePorts.sorted().map { "node port \($0)" }
  }

  private mutating func add(_ key: ObjectKey) {
    guard let object = facts.then[key] ?? nil, facts.unusable[key] == nil else {
      missing[key] = facts.unusable[key] ?? "its value cannot be read"
      return
    }
    if let reason = obstacle(to: key, object) {
      missing[key] = reason
      return
    }
    var group = [key]
    if key.parts.resource == "services" {
      group += object.clusterIPs.map { ObjectKey("ipaddresses", named: $0) }
        .filter { facts.then[$0] != nil && facts.now[$0] == nil }
    }
    if let volume = volume(of: key), facts.now[volume] == nil {
      group.append(volume)
      volumes[volume.parts.name] = facts.then[volume]??.metadata.annotations?["muster/node"]
    }
    keys += group
    planned.formUnion(group)
    alive.insert(object.uid)
  }

  private func obstacle(to key: ObjectKey, _ object: StoredObject) -> String? {
    if isRemade(key) { return "Kubernetes or muster makes such an object, if it is needed" }
    if key.parts.resource == "jobs", object.hasExpired(at: facts.time) {
      return "it has finished and its time to live is over, so Kubernetes would delete it again"
    }
    if object.isEnding { return "it was being deleted then. Choose an earlier moment with --at" }
    let hasNewDefinition = Self.holders(of: key).contains {
      $0.parts.resource == ObjectKey.definitions && planned.contains($0)
    }
    guard hasNewDefinition || facts.servedVersions.contains(object.apiVersion) else {
      return "the API servers no longer serve \(object.apiVersion)"
    }
    if key.parts.resource == "services",
      let address = addresses(of: object).first(where: { usedAddresses[$0] != nil })
    {
      return "its \(address) now belongs to \(usedAddresses[address]?.arguments ?? "")"
    }
    if key.parts.resource == "persistentvolumes", !object.claimUID.isEmpty {
      return "a volume comes back with its PVC, pvc/\(object.message[2][4].text(3))"
    }
    // A StatefulSet that came back without its claims would make empty ones.
    for claim in facts.lostClaims(of: key)
    where key.parts.resource == "statefulsets" && facts.now[claim] == nil {
      let old = facts.then[claim] ?? nil
      guard let reason = old.map({ obstacle(to: claim, $0) }) ?? "its value cannot be read" else {
        continue
      }
      return "it would start with an empty volume in place of \(claim) (\(reason)). If you want "
        + "that, create a PVC of that name first"
    }
    return volume(of: key).flatMap { obstacle(toVolume: $0, of: object) }
  }

  /// A claim never comes back without its data.
  private func obstacle(toVolume key: ObjectKey, of claim: StoredObject) -> String? {
    if let present = facts.now[key] {
      return [claim.uid, ""].contains(present?.claimUID) ? nil : "another PVC has its volume"
    }
    guard let volume = facts.then[key] ?? nil, !volume.isEnding else {
      return "its volume was being deleted before it. Choose an earlier moment with --at"
    }
    guard volume.metadata.annotations?["muster/node"] != nil else {
      return volume.onlyNamesStorage
        ? nil : "its volume is deleted, and only those of the class hostpath go to a trash"
    }
    let name = "\(volume.message[2][4].text(2))/\(volume.message[2][4].text(3))"
    return facts.lostVolumes[key.parts.name].map {
      $0 + (facts.hasBackups ? ". For its backup: muster volume restore \(name)" : "")
    }
  }
}

extension StoredObject {
  /// Whether a PersistentVolume was created manually and is retained, so that its deletion has left
  /// the data alone.
  fileprivate var onlyNamesStorage: Bool {
    // Nothing says which node has the directory of a hostPath without a node affinity.
    let isAnywhere = message[2][2].has(3) && !message[2].has(9)
    return metadata.annotations?["pv.kubernetes.io/provisioned-by"] == nil
      && message[2].text(5) == "Retain" && !isAnywhere
  }

  /// Returns whether a Job has finished, and its `ttlSecondsAfterFinished` are over.
  fileprivate func hasExpired(at time: Timestamp) -> Bool {
    let end = message[3].all(1).first {
      ["Complete", "Failed"].contains($0.text(1)) && $0.text(2) == "True"
    }
    guard let end, message[2].has(8) else { return false }
    let seconds = Double(end[4].number(1) ?? 0) + Double(message[2].number(8) ?? 0)
    return seconds * 1000 <= Double(time.milliseconds)
  }
}
