import Testing

@testable import Raft

@Suite("What a leader knows about a member")
struct ProgressTests {
  @Test("steps back when an abstaining member rejects what it had acknowledged")
  func stepsBackWhileAbstaining() {
    var member = TrackedMember(id: 2, next: 11, isActive: true)
    member.note(abstains: true)
    member.match = 10
    #expect(member.flow.state == .probe && member.next == 11)
    let isNews = member.absorb(.rejected(10, hint: 4))
    #expect(isNews && member.match == 4 && member.next == 5)
  }
}
