import Testing

@testable import Datastore
@testable import UndoFeature
@testable import muster

@Suite("A rehearsal lacks the objects that its firewall cannot hold")
struct RehearsalTests {
  @Test("Only volumes on the machine's own disks stay", arguments: [3, 5, 7, 20, 22] as [UInt64])
  func volumes(source: UInt64) {
    let volume = object("a") { spec in
      spec.addMessage(2) { $0.addMessage(source) { $0.add(1, "/a") } }
    }
    #expect(Rehearsal.leavesOut(key("persistentvolumes/a"), volume) != [3, 20].contains(source))
  }

  @Test("A pod stays unless it has the machine's network or mounts a share")
  func pods() {
    func isLeftOut(_ spec: (inout ProtobufWriter) -> Void) -> Bool {
      Rehearsal.leavesOut(key("pods/shop/a"), object("a", spec: spec))
    }
    func isLeftOut(mounting source: UInt64) -> Bool {
      isLeftOut { pod in
        pod.addMessage(1) { volume in
          volume.addMessage(2) { $0.addMessage(source) { $0.add(1, "a") } }
        }
      }
    }
    #expect(isLeftOut { $0.add(11, true) })
    #expect(isLeftOut(mounting: 7) && !isLeftOut(mounting: 10))
  }

  @Test("Other kinds stay, and so does a volume that cannot be read")
  func others() {
    #expect(!Rehearsal.leavesOut(key("services/specs/shop/a"), object("a") { $0.add(11, true) }))
    #expect(!Rehearsal.leavesOut(key("persistentvolumes/a"), ArraySlice("k8s:enc:a".utf8)))
  }
}
