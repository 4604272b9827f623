import Basics
import Membership
import Projections
import Testing

@Suite("What the log keeps of an alert")
struct AlertTroubleTests {
  private func trouble(_ id: ConditionID = "backup", _ text: String) -> Trouble {
    Trouble(Alert(id, of: "n1", text: text, fix: text), in: ClusterBuilder().cluster, since: .epoch)
  }

  @Test(
    "Credentials are left out",
    arguments: [
      "cannot open rest:https://user:hunter2@nas/backups", "GET https://s3/b?X-Signature=hunter2",
      "it ran with --password=hunter2", "AWS_SECRET_ACCESS_KEY=hunter2 is wrong",
      "Authorization: Bearer hunter2",
    ])
  func secrets(_ text: String) {
    let recorded = trouble("backup", text)
    #expect(!recorded.cause.contains("hunter2") && !recorded.fix.contains("hunter2"))
  }

  @Test("Advice stays as it is, on one line of limited length")
  func advice() {
    let advice = "muster set backup.to=s3:https://nas/backups backup.key=FILE"
    #expect(trouble("backup", advice).fix == advice)
    #expect(trouble("backup", "one\ntwo").cause == "one two")
    #expect(trouble("backup", String(repeating: "x", count: 5000)).cause.count < 700)
  }

  @Test("An alert names its node, and cannot pose as a server's fitness or as a note")
  func keys() {
    #expect(trouble("backup", "").node == NodeID(1))
    #expect(trouble("server", "").key.condition == Alert.kubernetes)
    #expect(!trouble("stopped", "").isNote)
  }
}
