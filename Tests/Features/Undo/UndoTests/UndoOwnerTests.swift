import Basics
import Testing

@testable import Datastore
@testable import UndoFeature
@testable import muster

@Suite("After an undo, the owners of the objects go on")
struct UndoOwnerTests {
  private static let record = "secrets/shop/sh.helm.release.v1.web.v1"

  private static func installed(_ uid: String, into namespace: String) -> ArraySlice<UInt8> {
    object(
      uid,
      annotations: [
        "meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": namespace,
      ]
    )
  }

  /// Plans for the namespace `shop`, which exists, an hour after 1970 began.
  private func plan(
    _ root: String = "namespaces/shop", then: [String: ArraySlice<UInt8>],
    now: [String: ArraySlice<UInt8>] = [:]
  ) throws -> UndoPlan {
    var facts = UndoPlan.Facts()
    facts.then[key("namespaces/shop")] = StoredObject(object("shop"))
    facts.now = facts.then
    for (path, value) in then { facts.then[key(path)] = StoredObject(value) }
    for (path, value) in now { facts.now[key(path)] = StoredObject(value) }
    facts.servedVersions = ["v1"]
    facts.time = Timestamp(milliseconds: 3_600_000)
    return try UndoPlan(for: key(root), facts)
  }

  /// Returns the archive of some writes, and the revision before the first.
  private func archive(_ writes: [(String, ArraySlice<UInt8>?)]) throws -> (Recorder, Revision) {
    var store = try Store()
    let node = try Recorder()
    try node.addBase(of: store)
    let start = store.revision
    for (path, value) in writes { try store.set(path, value) }
    try node.record(store)
    return (node, start)
  }

  @Test("The search by words finds all objects that can matter to a plan")
  func survey() throws {
    let paths = [
      "namespaces/shop", "configmaps/shop/a", "services/specs/shop/a", "services/specs/blog/a",
      "configmaps/blog/a", "clusterroles/a", "services/endpoints/blog/a",
    ]
    var store = try Store()
    let node = try Recorder()
    try node.addBase(of: store)
    // Each write gets a block of its own.
    for (path, value) in paths.map({ ($0, Optional(object($0))) }) + paths.map({ ($0, nil) }) {
      try store.set(path, value)
      try node.record(store)
    }
    let reader = try node.reader
    for path in paths.dropLast() {
      let target = try UndoTarget(key(path), at: nil, of: reader)
      for position in [target.then, target.now] {
        let all = try reader.objects(at: position, where: target.concerns).map(\.change.key)
        #expect(try target.objects(at: position, in: reader).map(\.change.key) == all)
        #expect(all.contains(key(path)) == (position == target.then))
      }
    }
  }

  @Test("Cluster-wide objects come back with their release's namespace, or are named")
  func clusterObjects() throws {
    let whole = try plan(then: [
      "clusterroles/own": Self.installed("own", into: "shop"),
      "clusterroles/other": Self.installed("other", into: "blog"),
      "namespaces/blog": object("blog"), "clusterrolebindings/applied": object("applied"),
    ])
    #expect(whole.keys == [key("clusterroles/own")])
    #expect(
      whole.linesOfLeftOut(nil, option: "").dropFirst() == [
        "  muster undo clusterrolebindings/applied", "  muster undo clusterroles/other",
      ])
  }

  @Test("What went before and after an object is named, with a moment at which all of it existed")
  func deletedTogether() throws {
    let paths = [
      "secrets/shop/a", "deployments/shop/web", "clusterroles/b", "configmaps/shop/back",
    ]
    let made = (["namespaces/shop"] + paths).map { ($0, Optional(object($0))) }
    let (node, start) = try archive(made + paths.map { ($0, nil) } + [(paths[3], object("new"))])
    let target = try UndoTarget(key(paths[1]), at: nil, of: node.reader)
    let alone = try plan(paths[1], then: [paths[1]: object("web")])
    #expect(
      alone.linesOfLeftOut(target.together, option: "").dropFirst() == [
        "  muster undo namespaces/shop --at revision:\(start + 5)  # secrets/a",
        "  muster undo clusterroles/b",
      ])
  }

  @Test(
    "An undo goes back before one write of Helm's, unless that loses something",
    arguments: [("jobs/shop/hook", true), ("persistentvolumeclaims/shop/later", false)])
  func uninstall(later: String, goesBack: Bool) throws {
    let (node, start) = try archive([
      ("namespaces/shop", object("shop")), (Self.record, object("pending")),
      (Self.record, object("deployed")), (Self.record, object("uninstalling")),
      (later, object("later")), ("namespaces/shop", nil),
    ])
    var target = try UndoTarget(key("namespaces/shop"), at: nil, of: node.reader)
    let went = try target.precedeLastWrite(of: key(Self.record), in: node.reader)
    #expect(went == goesBack && target.then.revision == start + (goesBack ? 3 : 5))
  }

  @Test("An install is taken back with Helm, and a new release gets no records of an old one")
  func install() throws {
    let (node, _) = try archive([("deployments/shop/a", Self.installed("a", into: "shop"))])
    let error = #expect(throws: (any Error).self) {
      try UndoTarget(key("deployments/shop/a"), at: nil, of: node.reader)
    }
    #expect("\(String(describing: error))".contains("muster helm uninstall web -n shop"))
    let old = [
      Self.record + "0": object("old"), "secrets/shop/sh.helm.release.v1.b.v1": object("b"),
    ]
    #expect(try plan(then: old).keys.count == 2)
    let again = try plan(then: old, now: [Self.record: object("new")])
    #expect(again.keys.map { $0.helmRecord?.release } == ["b"])
  }

  @Test("What Kubernetes would delete again stays deleted, and is not missed")
  func spent() throws {
    func job(_ uid: String, ttl: UInt64) -> ArraySlice<UInt8> {
      var writer = ProtobufWriter()
      writer.addMessage(1) { $0.add(1, "v1") }
      writer.addMessage(2) { job in
        job.addMessage(1) { $0.add(5, uid) }
        job.addMessage(2) { $0.add(8, ttl) }
        job.addMessage(3) {
          $0.addMessage(1) {
            $0.add(1, "Complete")
            $0.add(2, "True")
            $0.addMessage(4) { $0.add(1, 600 as UInt64) }
          }
        }
      }
      return Array("k8s\0".utf8)[...] + writer.bytes
    }
    let kept = ["cronjobs/shop/night": object("night")]
    let then = [
      "jobs/shop/over": job("over", ttl: 60), "jobs/shop/kept": job("kept", ttl: 7200),
      "configmaps/shop/result": object("result", owner: "over"),
      "jobs/shop/run": object("run", owner: "night"),
      "controllerrevisions/shop/old": object("old", owner: "earlier"),
    ]
    let whole = try plan(then: then.merging(kept) { $1 }, now: kept)
    #expect(whole.keys == [key("jobs/shop/kept")] && whole.missing.isEmpty)
    #expect(throws: (any Error).self) { try plan("jobs/shop/over", then: then) }
  }

  @Test("A namespace comes back with the rights of its users, except for revoked ones")
  func users() throws {
    let paths = ["namespaces/shop", "rolebindings/shop/muster:user:1"]
    var facts = UndoPlan.Facts()
    for path in paths + ["rolebindings/shop/muster:user:2"] {
      facts.then[key(path)] = StoredObject(object(path))
    }
    facts.servedVersions = ["v1"]
    facts.userBindings = ["shop/muster:user:1"]
    #expect(try UndoPlan(for: key(paths[0]), facts).keys == paths.map(key))
  }

  @Test("The plan names every object that comes back")
  func allNames() throws {
    let bindings = (1...9).map { ("rolebindings/shop/b\($0)", object("\($0)")) }
    let lines = try plan(then: Dictionary(uniqueKeysWithValues: bindings)).lines
    #expect(lines.last == "  rolebindings: b1, b2, b3, b4, b5, b6, b7, b8, b9")
  }

  @Test("After the undo of an edit, the fields have their earlier managers, except the status")
  func managers() {
    func version(_ entries: JSONValue...) -> JSONValue {
      ["metadata": ["managedFields": .array(entries)]]
    }
    let helm: JSONValue = ["manager": "helm", "operation": "Apply"]
    let status: JSONValue = ["manager": "controller", "subresource": "status"]
    let past = version(helm, ["manager": "earlier", "subresource": "status"])
    let present = version(["manager": "kubectl"], status)
    #expect(EditUndo.withManagers(of: past, present) == version(helm, status))
    #expect(EditUndo.withManagers(of: past, version(helm, status)) == nil)
  }

  @Test("Only unready pods with another template are replaced, and none below the partition")
  func stuckPods() throws {
    func set(_ image: String) -> JSONValue {
      let strategy: JSONValue = ["type": "RollingUpdate", "rollingUpdate": ["partition": 1]]
      return [
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": ["uid": "db"],
        "spec": ["template": .string(image), "updateStrategy": strategy],
      ]
    }
    func pod(_ name: String, _ revision: String, ready: String = "False", of owner: String = "db")
      -> JSONValue
    {
      let metadata: JSONValue = [
        "name": .string(name), "ownerReferences": [["uid": .string(owner)]],
        "labels": ["controller-revision-hash": .string(revision)],
      ]
      let condition: JSONValue = ["type": "Ready", "status": .string(ready)]
      return ["metadata": metadata, "status": ["conditions": [condition]]]
    }
    let pods = [
      pod("db-0", "bad"), pod("db-1", "good"), pod("db-2", "bad"),
      pod("db-3", "bad", ready: "True"), pod("web-1", "bad", of: "web"),
    ]
    let stuck = try #require(StuckPods(from: set("bad"), to: set("good")))
    #expect(stuck.names(in: ["items": .array(pods)], except: "good") == ["db-2"])
    #expect(StuckPods(from: set("good"), to: set("good")) == nil)
  }
}
