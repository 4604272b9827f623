// Tests that the changes of a watch lead to the same objects as a list, for any start and
// selection.

import Basics
import Membership
import Projections
import Replay
import Testing

@testable import Agent

@Suite("A watch of the Kubernetes API")
struct KubernetesWatchTests {
  /// A client that applies the changes it receives.
  private struct WatchClient {
    var objects: [String: KubernetesObject] = [:]

    mutating func apply(_ changes: [KubernetesChange]) throws {
      for change in changes {
        let known = objects[change.object.name]
        switch change.kind {
        case .added:
          #expect(known == nil)
          objects[change.object.name] = change.object
        case .modified:
          let known = try #require(known)
          #expect(known.uid == change.object.uid && known.version < change.object.version)
          objects[change.object.name] = change.object
        case .deleted:
          #expect(known?.uid == change.object.uid)
          objects[change.object.name] = nil
        }
      }
    }

    func hasExactly(_ all: [KubernetesObject]) -> Bool {
      all.count == objects.count
        && all.allSatisfy { objects[$0.name]?.hasSameContent(as: $0) == true }
    }
  }

  private static let selections: [KubernetesSelection] = [
    KubernetesSelection(),
    KubernetesSelection(labels: [
      LabelRequirement(key: "muster/datastore-role", condition: .oneOf(["voter"]))
    ]),
    KubernetesSelection(labels: [
      LabelRequirement(key: "node-role.kubernetes.io/control-plane", condition: .absent)
    ]),
    KubernetesSelection(fields: [
      FieldRequirement(field: "metadata.name", value: "n4", isEqual: true)
    ]),
  ]

  @Test(
    "a client that lists at any index and then watches always has the objects of a new list",
    arguments: [KubernetesKind.nodes, .endpointSlices, .endpoints, .services, .pods], selections)
  func changesEqualList(_ kind: KubernetesKind, _ selection: KubernetesSelection) throws {
    let history = try KubernetesFixture.history()
    for start in 0...history.head {
      let state = try history.state(at: start)
      var sent = KubernetesWatchState(selection, KubernetesView(past: state).objects(kind))
      var client = WatchClient()
      for object in KubernetesView(past: state).objects(kind) where selection.matches(object) {
        client.objects[object.name] = object
      }
      var replay = KubernetesReplay(state, kind)
      try history.forEachEvent(from: start + 1, through: history.head) { recorded in
        let changes = try replay.apply(recorded, &sent)
        #expect(changes.allSatisfy { $0.object.version == recorded.index })
        try client.apply(changes)
        let current = KubernetesView(past: replay.state)
        #expect(client.hasExactly(current.objects(kind).filter(selection.matches)))
        return true
      }
      #expect(replay.state == (try history.state(at: history.head)))
    }
  }

  @Test("the changes of the whole history match their golden file")
  func golden() throws {
    let history = try KubernetesFixture.history()
    var lines = ""
    for kind in [KubernetesKind.nodes, .endpointSlices] {
      var sent = KubernetesWatchState(KubernetesSelection())
      var replay = KubernetesReplay(Cluster(), kind)
      try history.forEachEvent(from: 1, through: history.head) { recorded in
        for change in try replay.apply(recorded, &sent) {
          lines += "\(change.kind.rawValue) \(change.object.document.line)"
        }
        return true
      }
    }
    try KubernetesFixture.expect(lines, is: "watch.txt")
  }

  @Test("a change of readiness is sent without an event")
  func live() throws {
    let state = try KubernetesFixture.history().state(at: 18)
    let past = KubernetesView(past: state)
    var sent = KubernetesWatchState(KubernetesSelection(), past.nodes)
    let changes = sent.changes(to: KubernetesFixture.currentView(state).nodes, at: 18)
    #expect(changes.map(\.kind) == [.modified, .modified])
    #expect(changes.map(\.object.name) == ["n3", "n5"])
    #expect(sent.changes(to: KubernetesFixture.currentView(state).nodes, at: 18).isEmpty)
  }

  @Test("nodes are sent again if it is unknown which readiness the client has")
  func unknownReadiness() throws {
    let state = try KubernetesFixture.history().state(at: 18)
    let known = KubernetesView(state, KubernetesView.NodeReadiness(statuses: [NodeID(1): .ready]))
    var sent = KubernetesWatchState(KubernetesSelection(), known.nodes)
    let changes = sent.changes(to: KubernetesFixture.currentView(state).nodes, at: 18)
    #expect(changes.map(\.object.name) == ["n2", "n3", "n4", "n5"])
  }

  @Test("a new node with the name of an old one is a new object: the old one is deleted first")
  func sameName() throws {
    let nodes = KubernetesView(past: try KubernetesFixture.history().state(at: 18)).nodes
    var sent = KubernetesWatchState(KubernetesSelection(), nodes)
    var next = nodes[3]
    next.uid = KubernetesView.uid(ClusterID(7), 99)
    let changes = sent.changes(of: next.name, to: next, at: 30)
    #expect(changes.map(\.kind) == [.deleted, .added])
    #expect(changes.map(\.object.uid) == [nodes[3].uid, next.uid])
    #expect(changes.allSatisfy { $0.object.version == 30 })
  }
}
