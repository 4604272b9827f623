import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform
import Projections
import Replay

struct Bisect: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "bisect",
    abstract: "Find the first event that changed whether a condition holds.",
    discussion: """
      The condition is either a comparison of facts, like ha.canLose>=1 or \
      nodes.n2.datastoreRole=voter (muster blame lists the facts), or a program. The program gets \
      the facts as JSON on its standard input and the index in MUSTER_INDEX. It exits 0 if the \
      condition holds, 1 if not, 125 if it cannot tell.

      Examples:

        muster bisect --expect "ha.canLose>=1"
        muster bisect --expect nodes.n2.datastoreRole=voter -15m..
        muster bisect --run ./check.sh --scan
      """)

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var output: OutputOptions
  @Option(help: ArgumentHelp("A comparison of facts.", valueName: "condition"))
  var expect: String?
  @Option(
    help: ArgumentHelp("A program that checks the condition.", valueName: "script"),
    completion: .file())
  var run: String?
  @Flag(help: "Check every index instead of bisecting, to find every change.")
  var scan = false
  @Argument(
    help: ArgumentHelp("Search only this range (default: all).", valueName: "range"),
    transform: { try SelectorRange(typed: $0) })
  var range: SelectorRange?

  func validate() throws {
    guard (expect == nil) != (run == nil) else {
      throw ValidationError("give either --expect CONDITION or --run SCRIPT")
    }
  }

  func run() async throws {
    let reader = try await origin.open()
    let indexes = try reader.occupiedIndexes(range)
    let expectation = try expect.map { try Expectation($0) }
    try expectation?.check(reader.history)
    let needsPast = expectation?.isAboutAvailability ?? true
    let later = scan && needsPast ? try reader.history.laterEvidence(for: indexes) : nil
    var doubt: String?
    defer {
      if let doubt { Terminal.note("at some indexes the availability is unknown: \(doubt)") }
    }
    let found = try Bisection(
      reader.history, indexes, condition: expect ?? run ?? "", scan: scan
    ) { cluster in
      var past = later.map { PastAvailability(cluster, at: cluster.lastTime, $0) }
      if past == nil, needsPast { past = try reader.history.past(of: cluster) }
      doubt = doubt ?? past?.doubt
      if let expectation { return expectation.holds(cluster, past: past) ? .holds : .fails }
      let facts = Facts(cluster, past: past).document.json
      switch try Script.run(run ?? "", at: cluster.lastIndex, input: facts) {
      case 0: return .holds
      case 125: return .skip
      case 1...124: return .fails
      case let code:
        throw Failure("\(run ?? "the script") ended with \(code): bisecting stops")
      }
    }
    output.print(found.text, found.document)
  }
}
