import Testing

@testable import Raft

@Suite("What a leader knows about a member")
struct ProgressTests {
  @Test("steps back when an abstaining member rejects what it had acknowledged")
  func stepsBackWhileAbstaining() {
    var progress = Progress(
      id: 2, next: 11, isLearner: false, inflights: Inflights(maxMessages: 8, maxBytes: 1024))
    progress.recordMessage(abstaining: true, at: 1)
    _ = progress.update(match: 10)
    #expect(progress.state == .probe && progress.next == 11)
    let isNews = progress.stepBack(rejected: 10, hint: 4)
    #expect(isNews && progress.match == 4 && progress.next == 5)
  }
}
