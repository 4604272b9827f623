import ArgumentParser
import Basics
import Membership
import NodeKit
import Projections
import Replay
import UndoFeature

struct Incidents: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "incidents",
    abstract: "Show what went wrong: when, for how long, why, and how it ended.",
    discussion: """
      Each row is one cause with all its symptoms. Trouble counts once it has lasted 10 s. Planned \
      work (maintenance, rollouts, a shutdown of all servers) is listed only with --all. \
      It works on a running server, on a dead server's directory (--data-dir) and on an exported \
      log (--file). Times are printed in UTC.

      ID        the index of its first event, the same on every server
      BEGAN     "after" if no server saw it begin, as after a power cut of all
      LASTED    "open" if it had not ended when the log ends
      IMPACT    the worst loss, with its length if that was shorter:
                no writes: nothing could be changed; running pods went on
                no high availability: one more failure would stop writes
                a server less, a worker less: the others carried on
                backups fail, alert: see the cause
      CAUSE     "did not respond" is a machine that was off, hung or cut off
      ENDED BY  "a symptom lasts" if only the cause has ended

      With an ID, it tells the story. Each step has the time at which it happened, and the event \
      that recorded it, often later; muster show EVENT prints that.

      first sign, sign   something began to fail
      lost               what the cluster could not do meanwhile
      muster, person     what muster did by itself, and what people did
      over               a sign ended

      A range is FROM..TO, FROM.. or ..TO; each end is \(Selector.forms). A single time lists what \
      was wrong then.

      Examples:

        muster incidents --since yesterday
        muster incidents 41
        muster incidents 22:00..06:00 -o json
        muster incidents --file history.muster
      """)

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var output: OutputOptions
  @Argument(
    help: ArgumentHelp(
      "An incident's ID, a time, or a range (default: the whole log).", valueName: "id-or-range"),
    transform: { try SelectorRange(typed: $0) })
  var range: SelectorRange?
  @Option(
    parsing: .unconditional,
    help: ArgumentHelp(
      "Only what had not ended by then, like 7d or yesterday.", valueName: "moment"),
    transform: { try Selector(typed: $0) })
  var since: Selector?
  @Option(
    parsing: .unconditional,
    help: ArgumentHelp("Only what had begun by then.", valueName: "moment"),
    transform: { try Selector(typed: $0) })
  var until: Selector?
  @Flag(help: "List planned work, too.")
  var all = false

  func validate() throws {
    if range != nil, since != nil || until != nil {
      throw ValidationError("--since and --until go with neither an ID nor a range")
    }
  }

  func run() async throws {
    let reader = try await origin.withReader(show)
    if let cut = reader.truncation { throw cut }
  }

  private func show(_ reader: HistoryReader) async throws {
    let history = reader.history
    let last = try history.event(at: history.head).envelope.time
    // Only an agent with a leader shows that nothing has happened since the last event.
    let isCurrent = await hasLeader(reader)
    let now = isCurrent ? max(last, reader.now) : last
    let range =
      range
      ?? SelectorRange(from: since, to: until, reversed: "--since and --until the other way round")
    if range.isSingle, let selector = range.from, selector.moment(now: now) == nil {
      try await tell(try reader.index(selector), of: history, now: now)
    } else {
      try list(range, reader, now: now)
    }
    guard !isCurrent else { return }
    Terminal.note(
      "note: the log ends at \(last.rfc3339), and what happened later is unknown"
        + (reader.position == nil
          ? "" : ". The agent names no leader: muster status\(origin.optionText)"))
  }

  /// Returns false also if the agent does not answer: the log may then lack the present.
  private func hasLeader(_ reader: HistoryReader) async -> Bool {
    (try? await reader.observation())?.observation.hasLeader == true
  }

  private func tell(_ index: UInt64, of history: EventHistory, now: Timestamp) async throws {
    guard let incident = try history.incident(at: index) else {
      throw HistoryQueryError(
        "no incident has the ID \(index). List them: muster incidents --all\(origin.optionText)")
    }
    let story = try IncidentStory(incident, in: history, now: now)
    output.print(story.text(option: origin.optionText), story.document)
    guard output.format == .pretty, origin.file == nil else { return }
    for namespace in incident.siteNamespaces.prefix(3) {
      await printChanges(in: namespace, until: incident.began + Trouble.startTime)
    }
  }

  /// Prints who has changed what before a site died.
  private func printChanges(in namespace: String, until end: Timestamp) async {
    var query = ChangeQuery()
    query.namespace = namespace
    query.until = end
    query.limit = 10
    let title = "the last changes in the namespace \(escapedForDisplay(namespace))"
    do {
      let found = try await NodeArchive.read(origin.agent.directory) {
        try query.run(on: $0.reader)
      }
      Terminal.out("\n\(title):\n\(found.changes.isEmpty ? "none\n" : ChangeList(found).pretty)")
    } catch {
      Terminal.note("note: \(title) are not known here: \(error)")
    }
  }

  private func list(_ range: SelectorRange, _ reader: HistoryReader, now: Timestamp) throws {
    // This refuses the ranges that `muster events` refuses.
    let (low, high) = try reader.indexes(range)
    func time(_ selector: Selector?, _ index: UInt64) throws -> Timestamp? {
      try selector.map {
        try $0.moment(now: reader.now) ?? reader.history.event(at: index).envelope.time
      }
    }
    let list = try IncidentList(
      reader.history, from: time(range.from, low), to: time(range.to, high), withPlanned: all,
      now: now)
    output.print(list.text, list.document)
    if list.incidents.isEmpty {
      Terminal.note(
        "no incident is recorded\(range.from == nil && range.to == nil ? "" : " for that time")")
    }
    if list.omitted > 0 {
      Terminal.note("note: planned work is left out; --all adds \(counted(list.omitted, "row"))")
    }
    if list.isIncomplete {
      Terminal.note(
        "note: while a server was older than \(Trouble.firstRelease), only lost contacts and "
          + "recoveries were recorded. Other trouble of that time is unknown")
    }
  }
}
