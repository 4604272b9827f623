// Which claims an application needs for its data.

package import UndoFeature

extension ObjectKey {
  package var isClaim: Bool { parts.resource == "persistentvolumeclaims" }
}

extension StoredObject {
  /// Returns the names of the claims in the volumes of a pod, or of a template of pods.
  fileprivate func claimNames(as resource: String) -> [String] {
    let pod: ProtobufMessage
    switch resource {
    case "pods": pod = message
    case "deployments", "statefulsets": pod = message[2][3]
    case "daemonsets": pod = message[2][2]
    case "jobs": pod = message[2][6]
    case "cronjobs": pod = message[2][5][2][6]
    default: return []
    }
    return pod[2].all(1).map { $0[2][10].text(1) }.filter { !$0.isEmpty }
  }
}

extension UndoPlan.Facts {
  /// Returns whether an object of then is deleted, being deleted, or made anew.
  private func isLost(_ key: ObjectKey) -> Bool {
    then[key] != nil && (now[key]??.isEnding != false || now[key]??.uid != then[key]??.uid)
  }

  /// Anybody can name any UID as an owner. That draws nothing into the undo of another namespace.
  func mayHaveGone(_ dependent: ObjectKey, with owner: ObjectKey) -> Bool {
    let home = owner.parts.resource == "namespaces" ? owner.parts.name : owner.parts.namespace
    return home.isEmpty || ["", home].contains(dependent.parts.namespace)
  }

  /// Returns the lost claims that the pods of an object had.
  func lostClaims(of key: ObjectKey) -> [ObjectKey] {
    guard let object = then[key] ?? nil else { return [] }
    let parts = key.parts
    var claims = object.claimNames(as: parts.resource).map {
      ObjectKey("persistentvolumeclaims", in: parts.namespace, named: $0)
    }
    if parts.resource == "statefulsets" {
      let prefixes = object.message[2].all(4).map { "\($0[1].text(1))-\(parts.name)-" }
      claims += then.keys.filter { (claim: ObjectKey) -> Bool in
        let name = claim.parts.name
        return claim.isClaim && claim.parts.namespace == parts.namespace
          && prefixes.contains { name.hasPrefix($0) && UInt(name.dropFirst($0.count)) != nil }
      }
    }
    return claims.filter(isLost).sorted()
  }

  /// Returns the lost claims of an object and of all that it owns, as an operator's does.
  package func claims(below root: ObjectKey) -> [ObjectKey] {
    var dependents: [String: [ObjectKey]] = [:]
    // A claim that a pod owns is meant to end with it.
    for (key, object) in then where key.parts.resource != "pods" {
      for owner in object?.owners ?? [] { dependents[owner.uid, default: []].append(key) }
    }
    var found: Set = [root]
    var open = [root]
    while let key = open.popLast() {
      let owned = dependents[then[key]??.uid ?? ""] ?? []
      let next = owned.filter { mayHaveGone($0, with: key) } + lostClaims(of: key)
      open += next.filter { found.insert($0).inserted }
    }
    return found.filter { $0 != root && $0.isClaim && isLost($0) }.sorted()
  }

  /// Returns a pod that keeps a claim from going, and is not being deleted itself.
  func runningUser(of claim: ObjectKey) -> ObjectKey? {
    now.keys.sorted().first { key in
      guard key.parts.resource == "pods", key.parts.namespace == claim.parts.namespace,
        let pod = now[key] ?? nil
      else { return false }
      return !pod.isEnding && pod.claimNames(as: "pods").contains(claim.parts.name)
    }
  }
}
