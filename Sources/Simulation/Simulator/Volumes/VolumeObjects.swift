import Rules

/// The API server and the scheduler of a `VolumeWorld`.
struct VolumeObjects {
  private var nodes = ObjectList<Node>()
  private var volumes = ObjectList<PersistentVolume>()
  private var claims = ObjectList<PersistentVolumeClaim>()
  private var classes = ObjectList<StorageClass>()
  private var leases = ObjectList<Lease>()
  private(set) var pods = ObjectList<Pod>()
  /// The pods that wait because the node of their volumes is fenced, by their names.
  private var pending: [String: Pod] = [:]
  /// The resource version of each object.
  private var versions: [String: String] = [:]
  private var revision = 0

  var cached: CachedObjects {
    var objects = CachedObjects()
    objects[Node.all] = nodes
    objects[PersistentVolume.allManaged] = volumes
    objects[PersistentVolume.all] = volumes
    objects[PersistentVolumeClaim.all] = claims
    objects[Lease.named("muster-backups", in: "kube-system")] = leases
    objects[StorageClass.named("hostpath")] = classes
    objects[ObjectQuery<Pod>(namespace: "shop")] =
      pending.isEmpty ? pods : ObjectList(Array(pods) + pending.values)
    objects[ObjectQuery<StatefulSet>(namespace: "shop")] = ObjectList()
    for name in nodes.names {
      objects[Pod.on(node: name)] = ObjectList(pods.filter { $0.spec.nodeName == name })
    }
    return objects
  }

  var volumeNames: Set<String> { Set(volumes.names) }

  mutating func store(_ object: any APIObject) {
    var object = object
    revision += 1
    object.metadata.resourceVersion = String(revision)
    versions[object.fullName] = String(revision)
    if let node = object as? Node { nodes[node.fullName] = node }
    if let volume = object as? PersistentVolume { volumes[volume.fullName] = volume }
    if let claim = object as? PersistentVolumeClaim { claims[claim.fullName] = claim }
    if let storageClass = object as? StorageClass { classes[storageClass.fullName] = storageClass }
    if let lease = object as? Lease { leases[lease.fullName] = lease }
    if let pod = object as? Pod { pods[pod.fullName] = pod }
  }

  mutating func remove(_ pod: Pod) {
    pods[pod.fullName] = nil
    versions[pod.fullName] = nil
  }

  mutating func perform(_ write: ObjectWrite) -> WriteOutcome {
    var object = write.object
    guard versions[object.fullName] ?? "" == object.metadata.resourceVersion else {
      return .outdated
    }
    if case .deleteByForce = write.verb, let pod = object as? Pod {
      remove(pod)
      return .done
    }
    if case .delete = write.verb, object is Lease {
      leases[object.fullName] = nil
      versions[object.fullName] = nil
      return .done
    }
    if case .delete = write.verb { object.metadata.deletionTimestamp = "now" }
    store(object)
    return .done
  }

  /// - Parameter claimName: nil for the name of the volume.
  mutating func addVolume(_ name: String, of claimName: String? = nil, on node: String) {
    var claim = PersistentVolumeClaim(named: claimName ?? name, in: "shop")
    claim.spec.volumeName = name
    var volume = PersistentVolume.made(for: claim, named: name, on: node)
    volume.followLabel(at: "/" + name)
    store(claim)
    store(volume)
  }

  /// Deletes a volume with its claim.
  mutating func removeVolume(_ name: String) {
    guard let claim = volumes[name]?.claim else { return }
    claims[claim] = nil
    volumes[name] = nil
    versions[claim] = nil
    versions[name] = nil
  }

  /// Turns the backups of a volume off, or on again.
  mutating func toggleBackups(of name: String) {
    guard let volume = volumes[name], var claim = claims[volume.claim] else { return }
    claim.metadata.annotations["muster/backup"] = claim.isOptedOut ? nil : "off"
    store(claim)
  }

  mutating func annotateClaim(of name: String, with annotations: [String: String]) {
    guard let volume = volumes[name], var claim = claims[volume.claim] else { return }
    claim.metadata.annotations.merge(annotations) { $1 }
    store(claim)
  }

  /// Makes a pod, if a Node has the labels of all its volumes.
  mutating func schedule(_ application: VolumeWorld.Application, except fenced: [String] = []) {
    let own = application.volumes.compactMap { volumes[$0] }
    guard let node = nodes.first(where: { node in own.allSatisfy { $0.isAvailable(on: node) } })
    else { return }
    var pod = Pod(named: application.name, in: "shop")
    pod.metadata.uid = String(revision)
    pod.metadata.ownerReferences = [.init(kind: "StatefulSet")]
    for volume in own { pod.spec.mount(claim: volume.spec.claimRef.name) }
    guard !fenced.contains(node.fullName) else { return pending[application.name] = pod }
    pending[application.name] = nil
    pod.spec.nodeName = node.fullName
    store(pod)
  }
}
