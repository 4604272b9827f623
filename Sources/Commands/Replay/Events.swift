import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform
import Projections
import Replay

struct Events: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "events",
    abstract: "Show what happened, from the log of events.",
    discussion: """
      Works beside a running agent, on a stopped node's data directory and on an exported file. A \
      range is FROM..TO, FROM.. or ..TO; each end is \(Selector.forms).

      The table leaves out the successful backups of PVCs with muster/backup-every. To see \
      them, add --type backup.

      Examples:

        muster events --since 1h
        muster events -15m..
        muster events --node n2 --type role.assigned --type leader
        muster events --graph -n 50
      """)

  @OptionGroup var origin: HistoryOrigin
  @Argument(
    help: ArgumentHelp("Only these: one moment, FROM..TO, FROM.. or ..TO.", valueName: "range"),
    transform: { try SelectorRange(typed: $0) })
  var range: SelectorRange?
  @Option(name: formatNames(), help: "A table, or one JSON object a line.")
  var format = TextOrJSON.pretty
  @Option(
    help: ArgumentHelp(
      "Only this type, like node.joined, or kind, like node. May be repeated.", valueName: "type"),
    completion: .list(EventType.allCases.map(\.name)),
    transform: { try EventFilter.types(named: $0) })
  var type: [Set<EventType>] = []
  @Option(help: ArgumentHelp("Only events about this node.", valueName: "name"), completion: .nodes)
  var node: String?
  @Option(
    help: ArgumentHelp("Only what this actor did, like root@n1, root or n1.", valueName: "actor"))
  var actor: String?
  @Option(
    parsing: .unconditional,
    help: ArgumentHelp("Only from then on, like 15m or 2026-10-24T03:12Z.", valueName: "moment"),
    transform: { try Selector(typed: $0) })
  var since: Selector?
  @Option(
    parsing: .unconditional, help: ArgumentHelp("Only up to then.", valueName: "moment"),
    transform: { try Selector(typed: $0) })
  var until: Selector?
  @Option(
    name: [.long, .customShort("n")],
    help: ArgumentHelp("At most so many: the newest, or the first of a range.", valueName: "n"))
  var limit: UInt32?
  @Flag(help: "The newest first.")
  var reverse = false
  @Flag(name: [.long, .customShort("f")], help: "Keep running, and print events as they happen.")
  var follow = false
  @Flag(help: "Draw a lane for each node beside the events, with its roles and what caused what.")
  var graph = false

  func validate() throws {
    if follow, reverse { throw ValidationError("--follow and --reverse exclude each other") }
    if graph, follow || reverse || format == .json {
      throw ValidationError("--graph goes with none of --follow, --reverse and -o json")
    }
    if follow, until != nil || range?.to != nil {
      throw ValidationError(
        "--follow goes on until it is stopped: leave out --until and the end of the range")
    }
    if follow, origin.file != nil {
      throw ValidationError("an exported file gets no new events: --follow needs an agent")
    }
  }

  func run() async throws {
    let reader = try await origin.withReader(show)
    // A range that ends before the damage is complete.
    if let cut = reader.truncation, !(range?.hasFixedEnd ?? false) { throw cut }
  }

  private func show(_ reader: HistoryReader) async throws {
    let history = reader.history
    var filter = EventFilter(types: Set(type.joined()), node: node, actor: actor)
    filter.hidesRoutine = format == .pretty && type.isEmpty
    if let range { (filter.from, filter.to) = try reader.indexes(range) }
    if since != nil || until != nil {
      let (low, high) = try reader.indexes(
        SelectorRange(from: since, to: until, reversed: "--since and --until the other way round"))
      filter.from = max(filter.from, low)
      filter.to = min(filter.to, high)
    }
    if follow {
      // A node that is not known yet may still join.
      filter.to = .max
    } else {
      try history.check(filter)
    }
    if graph { return try drawGraph(history, filter) }
    var eventReader = EventReader()
    let output = Terminal.BufferedOutput()
    // While nothing is printed, a damaged log may be read again as far as it is intact, so its
    // output is held back. A log with a running agent is already examined and is not read again.
    defer { if reader.position != nil || GuardedLogReader.hasPrinted { output.flush() } }
    // For a short list the columns fit the events read; otherwise they fit every known name.
    let isShort = !follow && limit.map { $0 <= 1000 } ?? false
    var shortList: [EventLine] = []
    var text = EventText(isJSON: format == .json, names: isShort ? [] : try history.nodeNames())
    if !isShort { output.write(header(of: text)) }
    var isEmpty = true
    try eventReader.lines(
      filter, of: history, limit: limit.map { Int($0) } ?? .max,
      newest: follow || range?.from == nil, reversed: reverse
    ) {
      if isShort { shortList.append($0) } else { output.write(row($0, of: text)) }
      isEmpty = false
    }
    if isShort {
      text.fit(shortList)
      output.write(header(of: text))
      for line in shortList { output.write(row(line, of: text)) }
    }
    output.flush()
    // Nothing is known about events after the damage, which is reported instead.
    if isEmpty, limit != 0, !follow, reader.damage == nil || filter.from <= history.head {
      Terminal.note(try history.emptyResultReason(filter))
    }
    if format == .pretty, history.first > 1, try !history.knowsState(at: history.head) {
      Terminal.note("note: what these events changed is not known: \(history.unknownStateReason)")
    }
    if follow { try await follow(reader, &eventReader, filter, text) }
  }

  private static let screen = Terminal.screen
  private var isForScreen: Bool { format == .pretty && Self.screen.isTerminal }

  private func header(of table: EventText) -> String { isForScreen ? "" : table.header ?? "" }

  private func row(_ line: EventLine, of table: EventText) -> String {
    isForScreen ? Self.screen.text(of: line) : table.line(line)
  }

  /// Prints new events, each once.
  private func follow(
    _ reader: HistoryReader, _ eventReader: inout EventReader, _ filter: EventFilter,
    _ text: EventText
  ) async throws {
    var follower = try LogFollower(
      origin.agent.directory, after: reader, clock: SystemClock(), note: Terminal.note)
    while let (history, from) = try await follower.next() {
      var more = filter
      more.from = max(filter.from, from)
      try eventReader.lines(more, of: history) { Terminal.out(row($0, of: text)) }
    }
  }

  private func drawGraph(_ history: EventHistory, _ filter: EventFilter) throws {
    var lines: [EventLine] = []
    var eventReader = EventReader()
    try eventReader.lines(
      filter, of: history, limit: limit.map { Int($0) } ?? (range == nil ? 1000 : .max),
      newest: range?.from == nil
    ) { lines.append($0) }
    Terminal.out(try EventGraph(history, lines, style: Terminal.screen).text)
  }
}

extension Events: WaitsSilently {
  var waitsSilently: Bool { follow }
}
