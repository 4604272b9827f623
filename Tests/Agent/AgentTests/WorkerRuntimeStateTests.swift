import Basics
import Kubernetes
import NodeKit
import Testing

@testable import Agent

@Suite("What a running worker remembers")
struct WorkerRuntimeStateTests {
  private func list(index: UInt64) -> EndpointsAnswer {
    EndpointsAnswer(cluster: "c", incarnation: 1, index: index, servers: [])
  }

  @Test("It is ready from the first answer until 90 s after the last")
  func readiness() {
    var memory = WorkerRuntimeState(WorkerState(list(index: 5)), at: Instant(seconds: 10))
    #expect(
      memory.unreadiness(at: Instant(seconds: 11)) == "no server has answered yet")
    #expect(memory.timeWithoutContact(at: Instant(seconds: 11)) == .seconds(1))
    memory.noteAnswer(at: Instant(seconds: 20))
    #expect(memory.unreadiness(at: Instant(seconds: 110)) == nil)
    #expect(
      memory.unreadiness(at: Instant(seconds: 111)) == "no server has answered for 91 s"
    )
  }

  @Test("A notice counts only if it is newer, and no known server has answered for 30 s")
  func notices() {
    var memory = WorkerRuntimeState(WorkerState(list(index: 5)), at: .zero)
    func takesNotice(index: UInt64, at second: Int) -> Bool {
      let isKept = memory.keepNoticed(list(index: index), at: Instant(seconds: second))
      let taken = memory.takeNoticedList()
      #expect(taken == (isKept ? list(index: index) : nil))
      return isKept
    }
    memory.noteAnswer(at: .zero)
    #expect(!takesNotice(index: 6, at: 31))
    memory.noteFailedPoll()
    #expect(!takesNotice(index: 6, at: 30))
    #expect(takesNotice(index: 6, at: 31))
    #expect(!takesNotice(index: 5, at: 31))
  }
}
