import Basics
import Foundation
import Testing

@testable import Datastore
@testable import Platform
@testable import Rules
@testable import UndoFeature
@testable import muster

@Suite("Undo")
struct UndoTests {
  private static let shop: [String: ArraySlice<UInt8>] = [
    "namespaces/shop": object("shop"), "deployments/shop/web": object("web"),
    "replicasets/shop/a": object("set", owner: "web"), "pods/shop/a": object("pod", owner: "set"),
    "configmaps/shop/owned": object("owned", owner: "set"), "events/shop/e": object("e"),
    "services/specs/shop/web": service("service", ip: "10.96.0.5", port: 30009),
    "ipaddresses/10.96.0.5": object("ip"),
    "persistentvolumeclaims/shop/data": object("claim") { $0.add(3, "pvc-1") },
    "persistentvolumes/pvc-1": object("volume", annotations: ["muster/node": "n2"]),
  ]

  private func plan(
    _ root: String = "namespaces/shop", now: [String: ArraySlice<UInt8>] = [:],
    _ edit: (inout UndoPlan.Facts) -> Void = { _ in }
  ) throws -> UndoPlan {
    var facts = UndoPlan.Facts()
    for (path, value) in Self.shop { facts.then[key(path)] = StoredObject(value) }
    for (path, value) in now { facts.now[key(path)] = StoredObject(value) }
    facts.servedVersions = ["v1"]
    edit(&facts)
    return try UndoPlan(for: key(root), facts)
  }

  private func refusal(_ body: () throws -> some Any) -> String {
    #expect(throws: Failure.self) { try body() }?.message ?? ""
  }

  @Test("A namespace brings all that went with it, owners first, and no pod of a controller")
  func namespace() throws {
    #expect(
      try plan().keys.map(\.description) == [
        "namespaces/shop", "services/web", "ipaddresses/10.96.0.5", "persistentvolumeclaims/data",
        "persistentvolumes/pvc-1", "deployments/web", "replicasets/a", "configmaps/owned",
      ])
    #expect(try plan().volumes == ["pvc-1": "n2"])
    let alone = try plan("deployments/shop/web", now: ["namespaces/shop": object("shop")])
    #expect(alone.keys.map(\.parts.name) == ["web", "a", "owned"])
  }

  @Test("Kubernetes is asked about all objects whose namespace exists")
  func admission() throws {
    #expect(try plan().keysForAdmission.map(\.parts.name) == ["shop", "pvc-1"])
    let content = try plan(now: ["namespaces/shop": object("shop")])
    #expect(content.keysForAdmission == content.keys.filter { $0 != key("ipaddresses/10.96.0.5") })
    #expect(content.keysForAdmission.count == 6)
    #expect(try plan().keysForQuotas == [])
    #expect(content.keysForQuotas == content.keys.filter { $0.parts.namespace == "shop" })
  }

  @Test("What belongs to a pod that its controller replaces is not missed, except for a claim")
  func belongingsOfPods() throws {
    func add(to facts: inout UndoPlan.Facts) {
      for path in ["configmaps/shop/report", "persistentvolumeclaims/shop/scratch"] {
        facts.then[key(path)] = StoredObject(object(path, owner: "pod"))
      }
    }
    let whole = try plan { add(to: &$0) }
    #expect(try whole.keys == plan().keys)
    #expect(whole.missing.keys.map(\.parts.name) == ["scratch"])
    let now = ["namespaces/shop": object("shop")]
    #expect(refusal { try plan("configmaps/shop/report", now: now, add) }.contains("owner/pod"))
  }

  @Test("What was made since stays, and what cannot come back is named beforehand")
  func obstacles() throws {
    let now = [
      "namespaces/shop": object("new"), "deployments/shop/web": object("another"),
      "services/specs/other/thief": service("thief", ip: "10.96.0.9", port: 30009),
    ]
    let later = try plan(now: now) { $0.lostVolumes = ["pvc-1": "no node has its data"] }
    #expect(later.keys.isEmpty && later.volumes.isEmpty)
    #expect(later.replaced.map(\.parts.name) == ["web", "shop"])
    let text = later.lines.joined(separator: "\n")
    for words in [
      "30009 now belongs to services/thief -n other", "no node has its data", "owner/set",
    ] {
      #expect(text.contains(words))
    }
    #expect(refusal { try plan { $0.servedVersions = [] } }.contains("no longer serve v1"))
    #expect(refusal { try plan("deployments/shop/web") }.contains("muster undo namespaces/shop"))
    let ending = ["namespaces/shop": object("shop", isEnding: true), "pods/shop/a": object("pod")]
    #expect(refusal { try plan(now: ending) }.contains("waits for pods/a"))
  }

  @Test(
    "A claim comes back with another volume than muster's only if nothing has deleted its data",
    arguments: ["Retain", "Delete"], [false, true])
  func foreignVolume(policy: String, isProvisioned: Bool) throws {
    let annotations = isProvisioned ? ["pv.kubernetes.io/provisioned-by": "nfs.csi.k8s.io"] : [:]
    let value = object("volume", annotations: annotations) { $0.add(5, policy) }
    let volume = key("persistentvolumes/pvc-1")
    let claim = key("persistentvolumeclaims/shop/data")
    let result = try plan { $0.then[volume] = StoredObject(value) }
    let hasData = policy == "Retain" && !isProvisioned
    #expect(result.keys.contains(claim) == hasData)
    #expect(result.keys.contains(volume) == hasData)
    #expect((result.missing[claim] == nil) == hasData)
    #expect(result.volumes.isEmpty)
  }

  @Test("A StatefulSet comes back with its claims, and never to an empty volume")
  func statefulSet() throws {
    func add(to facts: inout UndoPlan.Facts) {
      let set = object("db") { $0.addMessage(4) { $0.addMessage(1) { $0.add(1, "data") } } }
      facts.then[key("statefulsets/shop/db")] = StoredObject(set)
      for name in ["data-db-0", "data-db-other-0"] {
        facts.then[key("persistentvolumeclaims/shop/" + name)] = StoredObject(
          object(name) { $0.add(3, "pvc-1") })
      }
    }
    var now = ["namespaces/shop": object("shop")]
    let names = try plan("statefulsets/shop/db", now: now, add).keys.map(\.parts.name)
    #expect(names == ["data-db-0", "pvc-1", "db"])
    func withoutData() throws -> UndoPlan {
      try plan("statefulsets/shop/db", now: now) {
        add(to: &$0)
        $0.lostVolumes = ["pvc-1": "it is on n2"]
      }
    }
    #expect(refusal(withoutData).contains("in place of persistentvolumeclaims/data-db-0 (it is on"))
    now["persistentvolumeclaims/shop/data-db-0"] = object("new")
    #expect(try withoutData().keys.map(\.parts.name) == ["db"])
    #expect(try withoutData().missing.keys.map(\.parts.name) == ["data-db-0"])
  }

  @Test(
    "A Deployment or an edit brings the claims of its pods, and a claim in use is to be freed first"
  )
  func claimsOfPods() throws {
    func mount(_ spec: inout ProtobufWriter) {
      spec.addMessage(1) { $0.addMessage(2) { $0.addMessage(10) { $0.add(1, "data") } } }
    }
    let web = key("deployments/shop/web")
    var facts = UndoPlan.Facts()
    let whole = try plan("deployments/shop/web", now: ["namespaces/shop": object("shop")]) {
      $0.then[web] = StoredObject(object("web") { $0.addMessage(3) { $0.addMessage(2, mount) } })
      facts = $0
    }
    #expect(whole.volumes == ["pvc-1": "n2"])
    facts.now[web] = facts.then[web]
    #expect(
      try UndoPlan(for: web, facts, onlyClaims: true).keys.map(\.parts.name) == ["data", "pvc-1"])
    let claim = "persistentvolumeclaims/shop/data"
    let now = [claim: object("claim", isEnding: true), "pods/shop/a": object("pod", spec: mount)]
    #expect(refusal { try plan(claim, now: now) }.contains("Scale its application to zero"))
  }

  @Test(
    "A claim that went just before its namespace comes back with it, and other objects are named",
    arguments: ["persistentvolumeclaims", "configmaps"])
  func deletedTogether(resource: String) throws {
    var store = try Store()
    let node = try Recorder()
    try node.addBase(of: store)
    let paths = ["\(resource)/a/data", "deployments/a/web", "namespaces/a"]
    for path in paths.reversed() { try store.set(path, object(path)) }
    let whole = store.revision
    for path in paths { try store.set(path, nil) }
    try node.record(store)
    let target = try UndoTarget(key("namespaces/a"), at: nil, of: node.reader)
    #expect((resource == "configmaps" ? target.together?.before : target.then)?.revision == whole)
  }

  @Test("Grandchildren come later unless they have data, and what is collected is written again")
  func waves() throws {
    let owners =
      [
        "dbs/a/db": nil, "statefulsets/a/set": "db", "controllerrevisions/a/old": "set",
        "persistentvolumeclaims/a/data": "set",
      ] as KeyValuePairs<String, String?>
    let plan = UndoWriter(
      owners.map { path, owner in
        var change = ObjectChange(.created, of: key(path), at: 1)
        change.value = object(key(path).parts.name, owner: owner)
        return change
      })
    var store = try Store()
    var writing = plan
    try store.set("namespaces/a", object("a"))
    _ = try step(&writing, &store)
    #expect(try plan.missing(in: store).map(\.parts.name) == ["old"])
    try store.set("controllerrevisions/a/old", object("made anew", owner: "set"))
    try store.set("statefulsets/a/set", nil)
    #expect(try plan.lacksDependents(in: store))
    writing = plan
    while try step(&writing, &store) {}
    #expect(try plan.missing(in: store).isEmpty)
  }

  @Test("The binding of a new claim is no edit, and a namespace is never to be deleted")
  func advice() throws {
    var store = try Store()
    let node = try Recorder()
    try node.addBase(of: store)
    func advice(_ path: String, after values: ArraySlice<UInt8>?...) throws -> String {
      for value in values { try store.set(path, value) }
      try node.record(store)
      return refusal { try UndoTarget(key(path), at: nil, of: node.reader) }
    }
    let placed = object("b", annotations: ["volume.kubernetes.io/selected-node": "n1"])
    let bound = object("b") { $0.add(3, "pvc-2") }
    let claim = "persistentvolumeclaims/a/data"
    #expect(
      try advice(claim, after: object("a"), nil, object("b"), placed, bound)
        .contains("--at revision:2"))
    for value in [nil, bound] { try store.set(claim, value) }
    try node.record(store)
    // It has come back, and what it owned may still be missing.
    #expect(try UndoTarget(key(claim), at: nil, of: node.reader).change?.action == .deleted)
    #expect(try advice("namespaces/a", after: object("a")).hasSuffix("add --at TIME"))
  }

  @Test("An edit of muster's is not taken for the mistake")
  func editOfMuster() throws {
    var store = try Store()
    let node = try Recorder()
    try node.addBase(of: store)
    func write(_ value: ArraySlice<UInt8>?, by author: String) throws {
      try store.set("namespaces/a", value)
      try node.record(store, by: author)
    }
    func target() throws -> UndoTarget {
      try UndoTarget(key("namespaces/a"), at: nil, of: node.reader)
    }
    for value in [object("a"), nil, object("b")] { try write(value, by: "ann") }
    try write(object("b", annotations: ["team": "yes"]), by: "muster")
    #expect(refusal(target).contains("was deleted, and exists again"))

    try write(object("b", annotations: ["mine": "yes"]), by: "ann")
    try write(object("b", annotations: ["mine": "yes", "team": "yes"]), by: "muster")
    #expect(try target().change?.author == "ann" && target().beforeMuster != nil)
  }

  @Test("It returns to before the deletion began, and to before the last edit")
  func targets() throws {
    var store = try Store()
    let node = try Recorder()
    try node.addBase(of: store)
    func revision(after values: ArraySlice<UInt8>?...) throws -> Revision {
      for value in values { try store.set("deployments/a/web", value) }
      try node.record(store)
      return try UndoTarget(key("deployments/a/web"), at: nil, of: node.reader).then.revision
    }
    #expect(
      refusal { try revision(after: object("a", generation: 1)) }.contains("since it was made"))
    #expect(
      try revision(after: object("a", generation: 2), object("a", generation: 2, status: "x")) == 2)
    #expect(
      try revision(
        after: object("a", isEnding: true), object("a", isEnding: true, status: "x"), nil) == 4)
    #expect(refusal { try revision(after: object("b")) }.contains("--at revision:4"))
  }

  private func writing(large: Bool = false) throws -> UndoWriter {
    UndoWriter(
      try plan().keys.map { key in
        var change = ObjectChange(.created, of: key, at: 1)
        change.value = Self.shop[String(key.text.trimmingPrefix("/registry/"))] ?? []
        // Zeros end a message.
        if large { change.value += [UInt8](repeating: 0, count: 300_000) }
        return change
      })
  }

  private func cluster(usedPorts: [UInt8]) throws -> Store {
    var allocation = ProtobufWriter()
    allocation.addMessage(2) {
      $0.add(2, "30000-32767")
      $0.addMessage(3, encoded: usedPorts[...])
    }
    var store = try Store()
    try store.set("ranges/servicenodeports", (Array("k8s\0".utf8) + allocation.bytes)[...])
    return store
  }

  private func step(_ writing: inout UndoWriter, _ store: inout Store) throws -> Bool {
    guard let request = try writing.next(in: store) else { return false }
    let result = try store.apply(try StoreRequest(.transaction, request[...]))
    if case .operation(.transaction(true, _)) = result { writing.advance() }
    return true
  }

  @Test("A new leader finishes after any transaction, and the node port is in use again")
  func newLeader() throws {
    var store = try cluster(usedPorts: [1])
    var transactions = 0
    while case var next = try writing(large: true), try step(&next, &store) { transactions += 1 }
    #expect(transactions == 3)
    #expect(try writing().missing(in: store).isEmpty)
    var bits: [UInt8] = []
    _ = try store.range(RangeRequest(keys: KeyRange(key("ranges/servicenodeports").bytes))) {
      bits = Array(ProtobufMessage($2.array.dropFirst(4))[2][3].bytes)
    }
    #expect(bits == [2, 1])
  }

  @Test("What happens after the plan is never overwritten, and leaves nothing half done")
  func races() throws {
    var next = try writing(large: true)
    #expect(refusal { try next.next(in: cluster(usedPorts: [2, 0])) }.contains("port 30009"))
    for path in ["configmaps/shop/owned", "ipaddresses/10.96.0.5"] {
      var store = try cluster(usedPorts: [])
      var whole = try writing()
      let request = try #require(try whole.next(in: store))
      try store.set(path, object("new"))
      let before = try store.content()
      _ = try store.apply(try StoreRequest(.transaction, request[...]))
      #expect(try store.content() == before)
      #expect(refusal { try next.next(in: store) }.contains("meanwhile"))
    }
  }

  @Test("Differences name their fields, mask Secrets, and are safe for a terminal")
  func differences() {
    let old: JSONValue = [
      "metadata": ["resourceVersion": "1", "annotations": ["copy": "one"]],
      "spec": ["containers": [["name": "web", "image": "a"]]], "data": ["file": "x\none\ny"],
    ]
    let new: JSONValue = [
      "metadata": ["resourceVersion": "2", "annotations": ["copy": "two"]],
      "spec": ["containers": [["name": "web", "image": "\u{1b}[2J"]]],
      "data": ["file": "x\ntwo\ny"],
    ]
    let lines = FieldChange.between(old, new).flatMap(\.lines)
    #expect(lines.prefix(3) == ["  data.file:", "-   one", "+   two"])
    #expect(lines.contains("- spec.containers[web].image: a") && !lines.joined().contains("\u{1b}"))
    #expect(lines.count == 7)
    let masked = FieldChange.between(
      old.merged(with: ["kind": "Secret"]), new.merged(with: ["kind": "Secret"]))
    #expect(
      masked.count == 3 && masked.allSatisfy { $0.before == "(hidden)" && $0.after == "(hidden)" })
    let edit = EditUndo(from: new.merged(with: ["status": 1]), to: old)
    #expect(edit.object == old.merged(with: ["status": 1, "metadata": ["resourceVersion": "2"]]))
  }

  @Test("Kinds are named as with kubectl, also deleted ones")
  func names() throws {
    var store = try Store()
    let node = try Recorder()
    let path = "apiextensions.k8s.io/customresourcedefinitions/mice.lab.example"
    try store.set(path, Array(#"{"spec":{"names":{"kind":"Mouse","shortNames":["m"]}}}"#.utf8)[...])
    try node.addBase(of: store)
    try store.set(path, nil)
    try node.record(store)
    for (typed, resource) in [
      ("Deployment", "deployments"), ("deploy.v1.apps/web", "deployments"),
      ("ingress", "ingresses"),
      ("networkpolicy.networking.k8s.io", "networkpolicies"), ("crd", ObjectKey.definitions),
      ("mouse", "mice.lab.example"), ("m.lab", "mice.lab.example"),
    ] { #expect(try ObjectName([typed]).resource(in: node.reader) == resource) }
    #expect(
      refusal { try ObjectName(["deploymnt"]).resource(in: node.reader) }.contains("deployments"))
    for words in [["a/b/c"], ["/x"], ["a,b"], ["."], ["a", "b", "c"]] {
      #expect(refusal { try ObjectName(words) }.contains("is not one kind"))
    }
  }

  @Test(
    "Another namespace's object holds up no undo by naming an owner there",
    arguments: ["shop", "web"])
  func foreignOwner(_ uid: String) throws {
    let path = "services/specs/team/odd"
    let found = try plan(now: [path: object("odd", owner: uid, isEnding: true)]) {
      $0.then[key(path)] = StoredObject(object("odd", owner: uid))
    }
    #expect(try found.keys == plan().keys)
  }
}
