import Basics
import Kubernetes
import Membership
import NodeKit
import Platform
import Replay
import Rules
import UndoFeature

/// Gathers the facts from which the plan of an undo follows.
struct UndoSurvey {
  private let agent: LocalAgent
  private let archive: ArchiveReader
  private let target: UndoTarget
  private let decoder: ObjectDecoder

  init(_ agent: LocalAgent, _ archive: ArchiveReader, _ target: UndoTarget) throws {
    self.agent = agent
    self.archive = archive
    self.target = target
    decoder = try ObjectDecoder(agent.directory)
  }

  private func wayToContent(of key: ObjectKey) -> String {
    guard key.parts.resource == "namespaces" else { return "" }
    let option = agent.directory.option
    return ". To bring back its content: muster kubectl\(option) create namespace \(key.parts.name)"
      + " && muster undo \(key.arguments) --at revision:\(target.then.revision)\(option)"
  }

  /// - Parameter onlyClaims: whether it is for the undo of an edit.
  func plan(onlyClaims: Bool) async throws -> UndoPlan {
    let then = try target.objects(at: target.then, in: archive).loaded()
    let now = try target.objects(at: target.now, in: archive).loaded()
    var facts = UndoPlan.Facts()
    facts.time = .now
    for object in then { facts.then.updateValue(StoredObject(object.value), forKey: object.key) }
    for object in now { facts.now.updateValue(StoredObject(object.value), forKey: object.key) }
    if onlyClaims, facts.claims(below: target.key).isEmpty {
      return try UndoPlan(for: target.key, facts, onlyClaims: true)
    }
    let encryptions = Set(now.compactMap { StoredObject.encryption(of: $0.value) })
    try await addEncrypted(then.filter { facts.now[$0.key] == nil }, encryptions, to: &facts)
    let kubectl = try await LiveKubectl(agent.directory, programs: decoder.programs)
    facts.servedVersions = try await kubectl.servedVersions()
    // Kubernetes stores some kinds in a version that it does not serve.
    facts.servedVersions.formUnion(facts.now.values.compactMap { $0?.apiVersion })
    facts.servedVersions.formUnion([
      "apiextensions.k8s.io/v1beta1", "apiregistration.k8s.io/v1beta1",
    ])
    let log = try await HistoryReader.open(agent.directory, file: nil, precheck: .none).history
    let cluster = try log.state(at: log.head)
    facts.floatingAddresses = Set(cluster.setup[\.pool]?.hosts.map(\.description) ?? [])
    facts.userBindings = cluster.setup.userBindings
    facts.hasBackups = cluster.setup[\.backupTarget] != nil
    var plan = try UndoPlan(for: target.key, facts, onlyClaims: onlyClaims)
    var places: [String: String] = [:]
    for (volume, node) in plan.volumes {
      let route = API.volumeTrace.with(.volume, volume).with(.node, node)
      places[volume] = try await agent.client.call(route)
      guard places[volume] == "" else { continue }
      let home = cluster.setup.volumes.placements[volume]?.value.node ?? node
      facts.lostVolumes[volume] =
        cluster.node(named: home)?.isActive == true
        ? "no node has its data in the trash any more"
        : "its data may be in the trash on \(home), which has to join the cluster again first"
    }
    plan = try UndoPlan(for: target.key, facts, onlyClaims: onlyClaims)
    plan.volumes = places.filter { plan.volumes[$0.key] != nil }
    return plan
  }

  /// Reads the owners of deleted Secrets, and finds those that API servers could not read any more.
  /// - Parameter inUse: the providers and keys with which objects are encrypted now.
  private func addEncrypted(
    _ deleted: [ObjectChange], _ inUse: Set<String>, to facts: inout UndoPlan.Facts
  ) async throws {
    let opaque = deleted.filter { facts.then[$0.key]??.uid == nil }
    let current = decoder.settings.currentEncryption.map { [$0] } ?? inUse
    for (object, decoded) in zip(opaque, try await decoder.decode(opaque)) {
      guard let decoded else {
        facts.unusable[object.key] = decoder.whyUnreadable(object) + wayToContent(of: object.key)
        continue
      }
      facts.then[object.key] = StoredObject(try JSON.encode(decoded)[...])
      guard StoredObject.encryption(of: object.value).map(current.contains) == false else {
        continue
      }
      let kubectl = "muster kubectl\(agent.directory.option)"
      facts.unusable[object.key] =
        "it is encrypted with a retired key. To make it anew: \(kubectl) --at "
        + "revision:\(target.then.revision) get \(object.key.arguments) -o yaml"
        + " | \(kubectl) create -f -"
    }
  }
}

extension UndoTarget {
  /// Returns the objects that can matter to the plan, by key. For an object in a namespace, it
  /// reads no block that has only objects of other namespaces, unless they are Services.
  func objects(at position: ArchivePosition, in archive: ArchiveReader) throws -> [ArchivedChange] {
    let home = key.parts.resource == "namespaces" ? key.parts.name : key.parts.namespace
    guard !home.isEmpty else { return try archive.objects(at: position, where: concerns) }
    let near = try [home, ""].flatMap { namespace in
      try archive.objects(at: position, with: [.namespace(namespace)]) {
        $0.isIn(namespace) && concerns($0)
      }
    }
    let far = try archive.objects(at: position, with: [.resource("services")]) {
      let parts = $0.parts
      return parts.resource == "services" && ![home, ""].contains(parts.namespace)
    }
    return (near + far).sorted { $0.change.key < $1.change.key }
  }
}
