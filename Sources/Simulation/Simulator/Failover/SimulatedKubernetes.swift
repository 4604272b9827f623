import Rules

/// The Nodes and pods in a simulated API server.
struct SimulatedKubernetes {
  /// After this time without a word from its kubelet, Kubernetes takes a Node for not Ready.
  static let nodeGrace = 50 * second
  /// The name of a claim whose volume any node can mount, but only one at a time.
  static let claim = "files"

  /// What a cache that is up to date has.
  private(set) var objects = CachedObjects()
  private(set) var pods = ObjectList<Pod>()
  private(set) var version = 0

  init() {
    objects[Node.all] = ObjectList()
    objects[PersistentVolume.allManaged] = ObjectList()
    objects[PersistentVolume.all] = ObjectList()
    var claim = PersistentVolumeClaim(named: Self.claim, in: "default")
    claim.spec.accessModes = ["ReadWriteOnce"]
    objects[PersistentVolumeClaim.all] = ObjectList([claim])
    objects[EndpointSlice.allOfPods] = ObjectList()
  }

  var nodes: ObjectList<Node> { objects[Node.all] ?? ObjectList() }

  /// Returns whether an object is still as it was read.
  func isCurrent(_ object: any APIObject) -> Bool {
    let stored = nodes[object.fullName]?.metadata ?? pods[object.fullName]?.metadata
    return stored?.resourceVersion == object.metadata.resourceVersion
  }

  mutating func store(_ object: any APIObject) {
    var object = object
    version += 1
    object.metadata.resourceVersion = String(version)
    if let node = object as? Node {
      objects[Node.all]?[node.fullName] = node
      let query = Pod.on(node: node.fullName)
      objects[query] = objects[query] ?? ObjectList()
    } else if let pod = object as? Pod {
      deletePod(named: pod.fullName)
      pods[pod.fullName] = pod
      objects[Pod.on(node: pod.spec.nodeName)]?[pod.fullName] = pod
    }
  }

  mutating func deletePod(named name: String) {
    guard let pod = pods[name] else { return }
    pods[name] = nil
    objects[Pod.on(node: pod.spec.nodeName)]?[name] = nil
  }
}
