import Basics
import Membership
import Platform
import Rules
package import UndoFeature

/// A kind and perhaps a name, as people type them for kubectl: `deploy/web`, `Deployment web`.
package struct ObjectName: Sendable {
  /// The built-in resources, each with its short name.
  private static let builtIn = """
    bindings certificatesigningrequests:csr clusterrolebindings clusterroles clustertrustbundles \
    configmaps:cm controllerrevisions cronjobs:cj csidrivers csinodes csistoragecapacities \
    daemonsets:ds deployments:deploy deviceclasses endpoints:ep endpointslices events:ev \
    flowschemas horizontalpodautoscalers:hpa ingressclasses ingresses:ing ipaddresses:ip jobs \
    leases limitranges:limits mutatingadmissionpolicies mutatingadmissionpolicybindings \
    mutatingwebhookconfigurations namespaces:ns networkpolicies:netpol nodes:no \
    persistentvolumeclaims:pvc persistentvolumes:pv poddisruptionbudgets:pdb pods:po podtemplates \
    priorityclasses:pc prioritylevelconfigurations replicasets:rs replicationcontrollers:rc \
    resourceclaims resourceclaimtemplates resourcequotas:quota resourceslices rolebindings roles \
    runtimeclasses secrets serviceaccounts:sa servicecidrs services:svc statefulsets:sts \
    storageclasses:sc validatingadmissionpolicies validatingadmissionpolicybindings \
    validatingwebhookconfigurations volumeattachments volumeattributesclasses:vac \
    apiservices.apiregistration.k8s.io \(ObjectKey.definitions):crd:crds
    """.split(separator: " ").map { $0.split(separator: ":").map(String.init) }

  /// The kind in lower case, without its group.
  private let kind: String
  /// What follows the kind's first dot: a group, perhaps after a version.
  private let group: String
  package let name: String?

  /// - Parameter words: one or two.
  package init(_ words: [String]) throws {
    let parts = words.flatMap {
      $0.unicodeScalars.split(separator: "/", omittingEmptySubsequences: false).map {
        Substring($0)
      }
    }
    let names = parts.first?.lowercased().split(separator: ".", maxSplits: 1) ?? []
    guard let first = names.first, parts.count <= 2, !parts.contains(""), !first.contains(",")
    else {
      throw Failure(
        "\(quoted(words.joined(separator: " "))) is not one kind, or one object like pod/web",
        .usage)
    }
    kind = String(first)
    group = names.dropFirst().joined()
    name = parts.dropFirst().first.map(String.init)
  }

  /// Parses what must name one object.
  package static func single(_ words: [String]) throws -> (ObjectName, name: String) {
    let typed = try ObjectName(words)
    guard let name = typed.name else {
      throw Failure("name one object, like \(escapedForDisplay(typed.kind))/NAME", .usage)
    }
    return (typed, name)
  }

  private var plurals: [String] {
    [kind, kind + "s", kind + "es"] + (kind.hasSuffix("y") ? [kind.dropLast() + "ies"] : [])
  }

  /// Returns the resource, as keys have it. A kind whose definition is deleted is found, too.
  package func resource(in archive: ArchiveReader) throws -> String {
    let known = Self.builtIn.first { names in
      names.dropFirst().contains(kind) || plurals.contains(String(names[0].prefix { $0 != "." }))
    }?[0]
    if kind == "all", group.isEmpty {
      throw Failure("name one kind. Without a kind, muster history shows all", .usage)
    }
    if known == "leases" {
      throw Failure("the archive leaves out Leases, which change every few seconds", .usage)
    }
    let version = group.prefix { $0 != "." }
    let hasVersion = version.first == "v" && version.dropFirst().first?.isNumber == true
    let api = hasVersion ? String(group.dropFirst(version.count + 1)) : group
    if let known, !api.contains(".") { return known }
    let defined = try definitions(in: archive).filter {
      api.isEmpty || $0.key.parts.name.drop { $0 != "." }.dropFirst().hasPrefix(api)
    }
    var found = defined.map(\.key.parts.name).filter {
      plurals.contains(String($0.prefix { $0 != "." }))
    }
    if found.isEmpty { found = try defined.filter(isNamed).map(\.key.parts.name) }
    if found.count > 1 {
      throw Failure("\(kind) can be \(joinedList(found.sorted(), "or")). Name one of them", .usage)
    }
    if let resource = found.first ?? (api.hasSuffix(".k8s.io") ? known : nil) { return resource }
    let all = Self.builtIn.map { $0[0] } + defined.map(\.key.parts.name)
    throw Failure(
      "the archive has no kind \(quoted(kind + (group.isEmpty ? "" : ".\(group)")))"
        + (nearest(kind + "s", in: all).first.map { "; the nearest is \($0)" } ?? ""), .usage)
  }

  /// The last value of each definition of a custom resource.
  private func definitions(in archive: ArchiveReader) throws -> [ObjectChange] {
    let word = SearchWord.resource(ObjectKey.definitions)
    var newest: [ObjectKey: ArchivedChange] = [:]
    func note(_ row: ArchivedChange) {
      guard row.change.action != .deleted, newest[row.change.key] == nil,
        row.change.key.parts.resource == ObjectKey.definitions
      else { return }
      newest[row.change.key] = row
    }
    try archive.forEachChange(with: [word]) {
      note($0)
      return true
    }
    for base in archive.catalog.segments.reversed() where base.isBase {
      try archive.objects(at: base.extent.end, with: [word]).forEach(note)
    }
    return try Array(newest.values).loaded()
  }

  private func isNamed(_ definition: ObjectChange) throws -> Bool {
    struct Definition: Decodable {
      struct Spec: Decodable { var names: JSONValue }
      var spec: Spec
    }
    guard StoredObject.isJSON(definition.value) else { return false }
    let names = try JSONText(definition.value).decode(Definition.self).spec.names
    let all = [names["kind"], names["singular"]] + names["shortNames"].elements
    return all.contains { $0.text.lowercased() == kind }
  }
}

extension ArchiveReader {
  /// Returns the key of an object of which the archive has a value or a change.
  /// - Parameter namespace: means nothing for a kind that has none.
  package func key(of resource: String, named name: String, in namespace: String) throws
    -> ObjectKey
  {
    let keys = [namespace, ""].map { ObjectKey(resource, in: $0, named: name) }
    let words = [SearchWord.object(resource, name)]
    var found: ObjectKey?
    try forEachChange(with: words) { row in
      if keys.contains(row.change.key) { found = row.change.key }
      return found == nil
    }
    for base in catalog.segments.reversed() where base.isBase && found == nil {
      found = try objects(at: base.extent.end, with: words, where: keys.contains).first?.change.key
    }
    guard let found else {
      throw Failure(
        "the archive has no \(keys[0].arguments). \(reach). To look in all namespaces: muster "
          + "history \(keys[0].word)", .refused)
    }
    return found
  }
}
