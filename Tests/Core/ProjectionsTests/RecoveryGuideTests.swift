import FoundationEssentials
import Projections
import Testing

@Suite("The guide of muster recover")
struct RecoveryGuideTests {
  struct Row: Sendable, CustomTestStringConvertible {
    var facts = RecoveryFacts(name: "n1", path: "/var/lib/muster")
    var found: String
    var lost: String?
    var command: String?
    var testDescription: String { found }

    init(
      _ found: String, lost: String? = nil, _ command: String?,
      _ change: (inout RecoveryFacts) -> Void
    ) {
      self.found = found
      self.lost = lost
      self.command = command
      change(&facts)
    }

    /// Describes a running control-plane node.
    init(
      _ finding: RecoveryPlan.Finding, _ found: String, lost: String? = nil, _ command: String?,
      _ change: (inout RecoveryFacts) -> Void = { _ in }
    ) {
      self.init(found, lost: lost, command) { facts in
        facts.agent = .running
        facts.survey = .init(finding)
        facts.survey?.losses = ["the plan's loss"]
        change(&facts)
      }
    }
  }

  private static let start = "systemctl start muster"
  /// A restore refuses a data directory with a node.
  private static let move = "mv -T /var/lib/muster /var/lib/muster.old"

  static let stopped: [Row] = [
    Row("its log is intact", start) { _ in },
    Row("its datastore is damaged", start) {
      $0.objects = .damaged
      $0.peers = ["n2"]
    },
    Row("datastore is damaged", lost: "damaged objects", start) { $0.objects = .damaged },
    Row("directory is missing", lost: "after the backup", move) { $0.objects = .missing },
    Row("does not answer", "muster doctor") { $0.agent = .silent },
    Row("was interrupted", start) { $0.log = .changing },
    Row("no node in", lost: "after the backup", "muster restore FILE") { $0.nodeState = .none },
    Row("lost its identity", lost: "only this node", move) {
      $0.nodeState = .unreadable("x")
    },
    Row("cannot be examined", "muster doctor") { $0.log = .unknown("x") },
    Row("the log is damaged: x", "muster repair --yes") {
      $0.log = .damaged("x", intactThrough: 0)
      $0.peers = ["n2"]
    },
    Row("no other node has it", lost: "after 3", "muster repair --yes --keep-prefix") {
      $0.log = .damaged("x", intactThrough: 3)
    },
    Row("whole log is damaged", lost: "after the backup", move) {
      $0.log = .damaged("x", intactThrough: 0)
    },
    Row("same node: y", lost: "after the backup", move) {
      $0.log = .unusable("y")
    },
    Row("intact up to revision 5", lost: "events", "muster datastore export saved-objects") {
      $0.log = .unusable("y")
      $0.revision = 5
    },
    Row("same node: z", lost: "n2 did not get", "muster leave --local") {
      $0.log = .unusable("z")
      $0.peers = ["n2"]
    },
    Row("n1 does not run", start) {
      $0.nodeState = .worker
      $0.log = .unusable("x")
    },
    Row("of n1 does not run", start) { $0.nodeState = .turnedAway(keptRevision: nil) },
  ]

  static let outside: [Row] = [
    Row("recovered without n1", lost: "3 changes", "muster rejoin") {
      $0.agent = .running
      $0.nodeState = .turnedAway(keptRevision: 2)
      $0.revision = 5
    },
    Row("was recovered without", lost: "revision 5", "muster rejoin") {
      $0.agent = .running
      $0.nodeState = .turnedAway(keptRevision: nil)
      $0.revision = 5
    },
    Row("no member", "muster leave") {
      $0.agent = .running
      $0.nodeState = .departed("x")
    },
    Row("reaches no leader", "muster recover") {
      $0.agent = .running
      $0.nodeState = .worker
    },
    Row("has a leader", nil) {
      $0.agent = .running
      $0.nodeState = .worker
      $0.reachesLeader = true
    },
    Row("does not have it", "muster recover") { $0.agent = .running },
  ]

  static let members: [Row] = [
    Row(.works, "has a quorum", nil),
    Row(.works, "no answer from n3", "muster recover") { $0.survey?.silent = ["n3"] },
    Row(.works, "without n2", lost: "only n2", "muster rejoin") { $0.survey?.turnedAway = ["n2"] },
    Row(.works, "only arbiters", "muster role n1 control-plane") {
      $0.survey?.hasAPIServer = false
      $0.survey?.turnedAway = ["n2"]
    },
    Row(.works, "n2 goes on", lost: "side", "muster rejoin --force") { $0.rival = "n2 goes on" },
    Row(.works, "is damaged", lost: "damaged objects", "muster datastore export saved-objects") {
      $0.objects = .damaged
    },
    Row(.works, "refuses clients", lost: "the export", "muster datastore import FILE") {
      $0.objects = .awaited
    },
    Row(.works, "is full", "df -h /var/lib/muster/log/datastore/") { $0.objects = .diskFull },
    Row(.works, "fetches", "muster datastore status") { $0.objects = .fetching },
    Row(.works, "no node that has", lost: "if all nodes", "muster datastore status") {
      $0.objects = .lostWithoutLeader
    },
    Row(.works, "does not serve", "muster datastore status") { $0.objects = .failed("x") },
    Row(.works, "has ended", "systemctl restart muster") { $0.objects = .ended("x") },
    Row(.works, "is missing", lost: "after the backup", move) { $0.objects = .missing },
    Row(.works, "x was moved", "muster datastore export saved-objects") {
      $0.objects = .misplaced("x")
    },
    Row(
      .works, "differ from those on n2", lost: "only n1",
      "mv -T /var/lib/muster/log/datastore /var/lib/muster/datastore.old"
    ) { $0.objects = .diverged(from: ["n2"]) },
    Row(.works, "no majority", lost: "outvoted", "muster recover") {
      $0.objects = .diverged(from: ["n2"])
      $0.survey?.silent = ["n3"]
    },
    Row(.works, "n2 was outvoted", lost: "any writes", "muster recover") {
      $0.problem = .init(.outvoted, on: "n2", "n2 was outvoted")
    },
    Row(.works, "no room", "muster datastore status") { $0.problem = .init(.full, "no room") },
    Row(.works, "fails on n1", lost: "only n1 has", "systemctl restart muster") {
      $0.objects = .failed("x")
      $0.survey?.datastore = .needs(["n1"], survivor: "n2")
    },
    Row(.canElect, "fails on n3", lost: "after the backup", "systemctl restart muster") {
      $0.survey?.datastore = .needs(["n3"], survivor: nil)
    },
    Row(.quorumLost, "cannot elect one without n3", lost: "plan", "muster recover --accept-loss") {
      $0.survey?.hasLeader = true
      $0.survey?.datastore = .lost(["n3"])
    },
    Row(.cutOff("n2"), "n1 is cut off", "muster doctor"),
    Row(.refused("n2 is old"), "n2 is old", "muster recover"),
    Row(.canElect, "a majority", "muster doctor"),
    Row(.newerElsewhere("n2", what: "events"), "n2 has newer events", "muster recover"),
    Row(.newerEventsElsewhere("n2"), "n2 the newest", lost: "plan", "muster recover --accept-loss"),
    Row(.noObjects, "no node that answers", lost: "after the backup", move),
    Row(.quorumLost, "no leader, and there is no answer from n2", lost: "plan", "muster recover") {
      $0.survey?.silent = ["n2"]
    },
  ]

  @Test(
    "Each state has its finding, its loss and one command", arguments: stopped + outside + members)
  func table(_ row: Row) {
    let guide = RecoveryGuide(row.facts)
    #expect(guide.found.contains(row.found) && guide.command == row.command, "\(guide)")
    #expect(row.lost.map { guide.lostText.contains($0) } ?? guide.lost.isEmpty, "\(guide)")
  }

  @Test("A command for this machine names its data directory; one for another machine does not")
  func dataDirectory() {
    for var row in Self.stopped + Self.outside + Self.members {
      row.facts.option = " --data-dir /d"
      let guide = RecoveryGuide(row.facts)
      guard let command = guide.command, command.hasPrefix("muster") else { continue }
      #expect(command.hasSuffix(row.facts.option) == (guide.place == nil), "\(guide)")
    }
  }

  @Test("The manual has every command that the guide names")
  func manual() throws {
    let root = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
      .deletingLastPathComponent()
      .deletingLastPathComponent()
    let page = try String(
      contentsOf: root.appending(path: "Sources/Manual/Troubleshooting/Recovery.md"),
      encoding: .utf8)
    for row in Self.stopped + Self.outside + Self.members {
      guard let command = RecoveryGuide(row.facts).command, command.hasPrefix("muster") else {
        continue
      }
      #expect(page.contains(command.replacing("n1", with: "NAME")), "\(command)")
    }
  }
}
