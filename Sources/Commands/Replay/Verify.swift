import ArgumentParser
import Basics
import Membership
import NodeKit
import Replay

struct Verify: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "verify",
    abstract: "Check that no byte of history changed and that all of it is consistent.",
    discussion: """
      With --cluster the agent also asks every server to recompute all hashes of its \
      own log, and compares their hashes at the lowest index that all have. It names the nodes \
      whose log is damaged or differs, and those whose objects of Kubernetes differ from the \
      leader's. Exit code 65 if something is wrong.

      Examples:

        muster verify --cluster
        muster verify --file cluster.muster
      """)

  private typealias Check = HistoryVerification.CheckResult

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var output: OutputOptions
  @Flag(help: "Compare all replicas too.")
  var cluster = false

  func validate() throws {
    if cluster, origin.file != nil {
      throw ValidationError("--cluster asks living nodes, and a file has none: leave one out")
    }
  }

  func run() async throws {
    let reader = try await origin.open(first: .quick)
    var examination = HistoryVerification(
      reader.history, log: reader.log, damage: reader.damage, option: origin.optionText)
    for damage in HistoryReader.exportDamages {
      examination.add(Check(name: "file", isGood: false, words: damage.text))
    }
    if let owner = reader.foreignLogDescription {
      examination.add(Check(name: "whose", isGood: false, words: owner))
    }
    if reader.position != nil {
      var live: DigestsAnswer?
      do {
        live = try await origin.agent.client.call(API.digests, timeout: .seconds(10))
      } catch {
        examination.add(notCompared("agent", error))
      }
      if let live { examination.add(try compareState(reader, live, examination.state)) }
    }
    if cluster {
      let answer = try await origin.agent.client.call(
        API.replicas.with(.verify, true), timeout: .seconds(140))
      examination.add(answer.comparison.historyCheck)
      if let check = answer.comparison.statesCheck { examination.add(check) }
      if let check = answer.comparison.chainsCheck { examination.add(check) }
      do {
        let datastore = try await origin.agent.client.call(API.datastore)
        if datastore.state != .absent { examination.add(compareObjects(datastore)) }
      } catch {
        examination.add(notCompared("objects", error))
      }
    }
    output.print(examination.text, examination.document)
    if !examination.isGood { throw ExitCode(.damaged) }
  }

  /// Reports a comparison for which the agent gave no answer.
  private func notCompared(_ name: String, _ error: any Error) -> Check {
    Check(name: name, isGood: nil, words: escapedForDisplay("not compared: \(error)"))
  }

  /// Reports the comparison that the datastore's members make every second.
  private func compareObjects(_ answer: DatastoreAnswer) -> Check {
    func names(_ isSame: Bool?) -> [String] {
      answer.members.filter { $0.sameObjects == isSame }.map(\.name)
    }
    if let problem = answer.failure ?? answer.misplacedFile.map({ "\($0) is not the open file" }) {
      return Check(
        name: "objects", isGood: false,
        words: "\(escapedForDisplay(problem)); see: muster recover\(origin.agent.directory.option)")
    }
    guard !answer.members.isEmpty else {
      return Check(name: "objects", isGood: nil, words: "not compared: the datastore starts")
    }
    let different = answer.differsFrom ?? names(false)
    let groups = [
      ("different on", different), ("the same on", names(true)), ("not compared on", names(nil)),
    ]
    return Check(
      name: "objects", isGood: different.isEmpty ? (names(nil).isEmpty ? true : nil) : false,
      words: groups.filter { !$1.isEmpty }.map { "\($0) \($1.joined(separator: " "))" }
        .joined(separator: "; "))
  }

  /// Compares the agent's state with the events.
  /// - Parameter folded: the state computed from the first event on; a stored state may be as wrong
  ///   as the agent's.
  private func compareState(
    _ reader: HistoryReader, _ live: DigestsAnswer, _ folded: Cluster?
  ) throws -> Check {
    guard live.isComparable else {
      return Check(
        name: "agent", isGood: nil,
        words: "not compared: the agent is of another version; restart it, or use its program")
    }
    let history = reader.refreshed(applied: max(reader.history.head, live.index))
    var state: Cluster
    if let folded, folded.lastIndex <= live.index {
      state = folded
      try history.fold(&state, through: live.index)
    } else {
      state = try history.state(at: live.index)
    }
    let names = StateDigests(state).differences(from: live.digests)
    return Check(
      name: "agent", isGood: names.isEmpty,
      words: names.isEmpty
        ? "the agent's state at index \(live.index) is what its events make"
        : "the agent's state at index \(live.index) differs: \(names.joined(separator: ", "))")
  }
}
