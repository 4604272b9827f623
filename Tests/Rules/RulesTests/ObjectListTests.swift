import Rules
import Testing

@Suite struct ObjectListTests {
  @Test("A list stays in the order of its names through all changes")
  func order() {
    var list = ObjectList(["m", "c", "x"].map { Pod(named: $0) }, unreadable: [Pod(named: "x")])
    var expected: Set = ["m", "c"]
    for step in 0..<200 {
      let name = "p\(step * 37 % 23)"
      switch step % 5 {
      case 0: list[name] = nil
      case 1: list.markUnreadable(Pod(named: name))
      default: list[name] = Pod(named: name)
      }
      if step % 5 < 2 { expected.remove(name) } else { expected.insert(name) }
      #expect(list.map(\.fullName) == expected.sorted())
    }
  }

  @Test("A pod's new version is news only with a field that muster reads, a Secret's always")
  func news() {
    let pod = Pod(named: "web")
    var touched = pod
    touched.metadata.resourceVersion = "2"
    var moved = touched
    moved.spec.nodeName = "n1"
    #expect([touched, moved].map { $0.isNews(after: pod) } == [false, true])

    let secret = Secret(named: "key")
    var changed = secret
    changed.metadata.resourceVersion = "2"
    #expect(changed.isNews(after: secret))
  }
}
