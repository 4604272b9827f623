import Basics
import Foundation
import Testing

@testable import Datastore
@testable import Membership
@testable import UndoFeature

@Suite("When a change happened, and who made it")
struct AuthorEvidenceTests {
  private func stamped(by answers: [AuthorEvidence?]) throws -> ObjectChange {
    var store = try Store()
    try store.set("pods/a/x", object("x"))
    let evidence = answers.map { NodeEvidence($0.map { [$0, $0] }, at: time(100)) }
    return try ChangeBatch(of: store, after: 1, upTo: 2)
      .block(after: Extent(baseAt: .init(1, 1), time: time(5)), by: evidence, at: time(100))
      .changes[0]
  }

  @Test("The first node that applied it gives the time, and an author is never a guess")
  func earliestNode() throws {
    let ann = AuthorEvidence(age: 2_000_000, users: ["ann"])
    let early = AuthorEvidence(age: 9_000_000)
    #expect(try stamped(by: [ann, early]).time == time(91))
    #expect(try stamped(by: [ann, early]).author == "ann")
    #expect(try stamped(by: [ann, AuthorEvidence(age: 1, users: ["bob"])]).author == nil)
    #expect(try stamped(by: [ann, nil]).author == nil)
    let unseen = try stamped(by: [AuthorEvidence(age: nil)])
    #expect(unseen.time == time(5) && !unseen.isTimeExact)
  }

  @Test("A node knows no time for what it caught up with, and remembers a bounded past")
  func appliedTimes() {
    var times = AppliedTimes()
    times.note(5, at: .zero + .seconds(1))
    times.begin(at: 5)
    for second: UInt64 in 2...2000 { times.note(second * 3, at: .zero + .seconds(second)) }
    let last = Instant.zero + .seconds(2000)
    #expect([5, 7, 5999, 6001].map(times.time) == [nil, nil, last, nil])
    #expect(times.revision(at: last - .milliseconds(500)) == 5997)
  }

  @Test("Only a request that could have made the change counts")
  func audit() throws {
    func line(
      _ user: String, _ verb: String = "patch", name: String = "web", group: String = "apps",
      code: Int = 200, query: String = "", at second: Int = 10
    ) -> String {
      let start = time(second - 1).rfc3339
      let end = time(second + 1).rfc3339
      return #"{"requestURI":"/x\#(query)","verb":"\#(verb)","user":{"username":"\#(user)"},"#
        + #""objectRef":{"resource":"deployments","namespace":"a","name":"\#(name)","#
        + #""apiGroup":"\#(group)"},"responseStatus":{"code":\#(code)},"#
        + #""requestReceivedTimestamp":"\#(start)","stageTimestamp":"\#(end)"}"#
    }
    let asRobot = #""},"impersonatedUser":{"username":"robot"#
    let lines =
      [line("early", at: 3), line("ann"), line("all", "deletecollection", name: "")] + [
        line("maker", "create", name: ""), line("sly", query: "?x=dryRun=All"),
        line("eve" + asRobot), line("muster:node:1" + asRobot), line("other", name: "db"),
        line("denied", code: 403),
        line("dry", query: "?dryRun=All"), line("custom", group: "lab.example"),
        "{\"verb\":\"patch",
      ] + Array(repeating: line("reader", "get"), count: 400)
    let file = NSTemporaryDirectory() + "audit-\(UUID())"
    try lines.joined(separator: "\n").write(toFile: file, atomically: false, encoding: .utf8)
    defer { try? FileManager.default.removeItem(atPath: file) }
    let trail = try AuditTrail(file: file, during: time(10)...time(10))
    let users = [ObjectChange.Action.changed, .created].map {
      trail.users(
        behind: AuthorQuery(revision: 1, key: key("deployments/a/web").text, action: $0),
        at: time(10))
    }
    #expect(
      users == [
        ["all", "ann", "eve as robot", "robot", "sly"],
        ["ann", "eve as robot", "maker", "robot", "sly"],
      ])
  }
}
