import Platform
import Testing

@testable import Rules

@Suite struct PodPlacementTests {
  private static func object<Object: APIObject>(_ json: String) throws -> Object {
    try JSON.decode(Object.self, Array(json.utf8))
  }

  /// Returns a ready pod of a Deployment on n1.
  private func pod(_ name: String = "web", _ spec: String = "") throws -> Pod {
    var pod: Pod = try Self.object(#"{"spec": {\#(spec)}}"#)
    pod.metadata = Pod(named: name, in: "shop").metadata
    pod.metadata.ownerReferences = [.init(kind: "ReplicaSet")]
    pod.metadata.labels = ["app": name]
    pod.spec.nodeName = "n1"
    pod.status.conditions.setReady("True", reason: "", at: "")
    return pod
  }

  /// Has the ready Nodes n1 and n2. The latter has the label `disks=2`.
  private func placement(_ editOther: (inout Node) -> Void = { _ in }) -> PodPlacement {
    var nodes = ["n1", "n2"].map { Node(named: $0) }
    for place in nodes.indices {
      nodes[place].status.conditions.setReady("True", reason: "", at: "")
    }
    nodes[1].metadata.labels["disks"] = "2"
    editOther(&nodes[1])
    return PodPlacement(nodes: ObjectList(nodes), claims: ObjectList(), volumes: ObjectList())
  }

  @Test(
    "A pod moves only if its image was pulled, or the other node has it",
    arguments: [
      ("docker.io/library/mine@sha256:1", true), ("sha256:1", false),
      ("docker.io/library/import-2027-01-01@sha256:1", false),
      ("docker.io/library/min@sha256:1", false),
    ], [true, false])
  func images(origin: (id: String, wasPulled: Bool), isOnOther: Bool) throws {
    let name = "docker.io/library/mine:1"
    var pod = try pod("web", #""containers": [{"name": "c", "image": "mine:1"}]"#)
    pod.status.containerStatuses = [.init(containerID: "1", name: "c", imageID: origin.id)]
    let placement = placement { $0.status.images = [.init(names: [isOnOther ? name : "other:1"])] }
    #expect(placement.hasOtherPlace(for: pod) == (origin.wasPulled || isOnOther))
  }

  private static func affinity(_ term: String) -> String {
    #""affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": "#
      + #"{"nodeSelectorTerms": [{\#(term)}]}}}"#
  }

  private static func disks(_ comparison: String, _ value: String) -> String {
    affinity(
      #""matchExpressions": [{"key": "disks", "operator": "\#(comparison)", "#
        + #""values": ["\#(value)"]}]"#)
  }

  private static func hostPath(_ path: String = "/v", type: String = "", isReadOnly: Bool = false)
    -> String
  {
    #""volumes": [{"name": "v", "hostPath": {"path": "\#(path)", "type": "\#(type)"}}], "#
      + #""containers": [{"volumeMounts": [{"name": "v", "readOnly": \#(isReadOnly)}]}]"#
  }

  private static let rules: [(String, PodFailoverRule)] = [
    ("", .isReplaced),
    (#""nodeSelector": {"disks": "2"}"#, .isReplaced),
    (#""nodeSelector": {"disks": "3"}"#, .stays(.noOtherNode)),
    (disks("In", "2"), .isReplaced), (disks("NotIn", "2"), .stays(.noOtherNode)),
    (disks("Gt", "1"), .isReplaced), (disks("Lt", "2"), .stays(.noOtherNode)),
    (affinity(""), .stays(.noOtherNode)),
    (
      affinity(#""matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n1"]}]"#),
      .stays(.noOtherNode)
    ),
    (hostPath(isReadOnly: true), .isReplaced), (hostPath(), .stays(.hostPath)),
    (#""volumes": [{"name": "v", "emptyDir": {}}]"#, .isReplaced),
    (#""volumes": [{"name": "v", "iscsi": {"lun": 0}}]"#, .waitsForFence),
    (#""volumes": [{"persistentVolumeClaim": {"claimName": "unknown"}}]"#, .waitsForFence),
  ]

  @Test(
    "A file, socket or device of the machine is no data, but a disk and a file that is created are",
    arguments: [
      ("/etc/localtime", "", false), ("/srv/a.conf", "File", false), ("/srv/a", "Socket", false),
      ("/var/run/docker.sock", "", false), ("/dev/dri/", "", false), ("/a", "CharDevice", false),
      ("/dev/sdb", "BlockDevice", true), ("/srv/acme.json", "FileOrCreate", true),
      ("/devices", "", true), ("/etc/pihole", "Directory", true), ("/run/media/disk", "", true),
    ])
  func filesOfMachine(path: String, type: String, isData: Bool) throws {
    let pod = try pod("web", Self.hostPath(path, type: type))
    #expect(placement().failover(of: pod) == (isData ? .stays(.hostPath) : .isReplaced))
    #expect(placement().leavesDataBehind(pod) == isData)
  }

  @Test("A pod leaves its data behind if any node may take it some day, and no successor runs yet")
  func dataLeftBehind() throws {
    var writing = try pod("web", Self.hostPath())
    #expect(placement { $0.spec.unschedulable = true }.leavesDataBehind(writing))
    let tied = try pod("web", Self.hostPath() + #", "nodeSelector": {"disks": "1"}"#)
    #expect(!placement().leavesDataBehind(tied))
    writing.metadata.deletionTimestamp = "2027-01-01T00:00:00Z"
    #expect(!placement().leavesDataBehind(writing))
    writing.metadata.ownerReferences = [.init(kind: "StatefulSet")]
    #expect(placement().leavesDataBehind(writing))
  }

  @Test("A pod moves only where it may run, and only if a second copy does no harm")
  func failover() throws {
    for (spec, rule) in Self.rules {
      #expect(try placement().failover(of: pod("web", spec)) == rule, "\(spec)")
    }
  }

  @Test("A node that is cordoned, not Ready or tainted is no place")
  func closedNodes() throws {
    let web = try pod()
    #expect(!placement { $0.spec.unschedulable = true }.hasOtherPlace(for: web))
    #expect(!placement { $0.status.conditions = [] }.hasOtherPlace(for: web))
    let tainted = placement { $0.add(Taint(key: "gpu", value: "big", effect: "NoSchedule")) }
    #expect(!tainted.hasOtherPlace(for: web))
    for (value, fits) in [("big", true), ("small", false)] {
      let tolerant = try pod("web", #""tolerations": [{"key": "gpu", "value": "\#(value)"}]"#)
      #expect(tainted.hasOtherPlace(for: tolerant) == fits)
    }
  }

  @Test("Neither a failover nor a rollout takes a pod away from its data in a hostPath")
  func dataOnMachine() throws {
    var claim = PersistentVolumeClaim(named: "data", in: "shop")
    claim.spec.volumeName = "disk"
    var node = Node(named: "n2")
    node.status.conditions.setReady("True", reason: "", at: "")
    let claiming = try pod("web", #""volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]"#)
    let writing = try pod("web", Self.hostPath())
    let cases: [(pod: Pod, source: String, mode: String, moves: Bool)] = [
      (writing, "nfs", "ReadWriteMany", false), (claiming, "hostPath", "ReadWriteOnce", false),
      (claiming, "hostPath", "ReadWriteMany", false), (claiming, "nfs", "ReadWriteMany", true),
    ]
    for (user, source, mode, moves) in cases {
      claim.spec.accessModes = [mode]
      let volume: PersistentVolume = try Self.object(
        #"{"metadata": {"name": "disk"}, "spec": {"\#(source)": {"path": "/v"}}}"#)
      let places = PodPlacement(
        nodes: ObjectList([node]), claims: ObjectList([claim]), volumes: ObjectList([volume]))
      let rule: PodFailoverRule = moves ? .isReplaced : .stays(.hostPath)
      #expect(places.failover(of: user) == rule, "\(source), \(mode)")
      let turn = DrainPlan(of: "n1", for: .turn, pods: [user], places)
      #expect(turn.evicted.isEmpty != moves, "\(source), \(mode)")
      let pause = DrainPlan(of: "n1", for: .pause, pods: [user], places)
      #expect(pause.evicted.count == 1 && pause.uprooted.isEmpty == moves)
    }
  }

  @Test("The plan of a drain names what stops, what is lost, and the budget that forbids it")
  func plan() throws {
    var bare = try pod("bare")
    bare.metadata.ownerReferences = []
    let pods = [
      bare, try pod("web"), try pod("pinned", #""nodeSelector": {"disks": "3"}"#),
      try pod("cache", #""volumes": [{"name": "v", "emptyDir": {}}]"#),
    ]
    let budget: PodDisruptionBudget = try Self.object(
      #"{"metadata": {"name": "keep", "namespace": "shop"}, "status": {"disruptionsAllowed": 0}, "#
        + #""spec": {"selector": {"matchLabels": {"app": "web"}}}}"#)
    let departure = DrainPlan(of: "n1", for: .departure, pods: pods, placement())
    #expect(
      departure.warnings(under: [budget]) == [
        "no other node can take shop/pinned. Such pods stop with the drain of n1",
        "the drain of n1 deletes shop/bare for good: no controller starts that again",
        "the drain of n1 deletes the files in the emptyDir of shop/cache",
        "the disruption budget shop/keep forbids the eviction of shop/web from n1",
      ])
    #expect(departure.lostPods.map(\.fullName) == ["shop/bare"])
    #expect(departure.lostEmptyDirs.map(\.fullName) == ["shop/cache"])
    #expect(departure.forbidding(among: [budget]).count == 1)
    var evicted = try pod("web")
    evicted.metadata.deletionTimestamp = "2027-01-01T00:00:00Z"
    let ending = DrainPlan(of: "n1", for: .departure, pods: [evicted], placement())
    #expect(ending.forbidding(among: [budget]).isEmpty)
    let turn = DrainPlan(of: "n1", for: .turn, pods: pods, placement())
    #expect(turn.evicted.map(\.fullName) == ["shop/web", "shop/cache"] && turn.lostPods.isEmpty)
  }
}
