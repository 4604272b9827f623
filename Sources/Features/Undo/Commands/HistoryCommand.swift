import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform
import UndoFeature

struct HistoryCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "history", abstract: "Show who changed the objects of Kubernetes, when and how.",
    discussion: """
      For the changes of the cluster's members and settings, see: muster events.

      Examples:

        muster history --since 1h
        muster history deployment/web -n shop --diff
        muster history forget secret/token -n shop
      """, subcommands: [ListChanges.self, Forget.self], defaultSubcommand: ListChanges.self)

  struct ListChanges: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "list", abstract: "List the changes of an object, of a kind, or of all.",
      discussion: """
        Without --namespace, it looks in all of them. Without a kind, it leaves out Events and \
        what controllers own.

        Examples:

          muster history list pods -n shop --since 02:00Z --until 03:00Z
        """)

    @OptionGroup var agent: LocalAgent
    @OptionGroup var output: OutputOptions
    @Argument(help: ArgumentHelp("A kind, or an object like deployment/web.", valueName: "object"))
    var words: [String] = []
    @OptionGroup var scope: NamespaceOption
    @Flag(
      name: [.customShort("A"), .long], help: "Look in all namespaces, as without --namespace.")
    var allNamespaces = false
    @Option(
      parsing: .unconditional, help: ArgumentHelp("From \(Timestamp.forms).", valueName: "time"),
      transform: { try Timestamp(typed: $0) })
    var since: Timestamp?
    @Option(
      parsing: .unconditional, help: ArgumentHelp("Up to such a time.", valueName: "time"),
      transform: { try Timestamp(typed: $0) })
    var until: Timestamp?
    @Flag(help: "Show what each edit has changed. The values of Secrets are masked.")
    var diff = false
    @Flag(help: "Leave out nothing, not even the changes of a status.")
    var all = false
    @Option(help: ArgumentHelp("How many of the newest changes to show.", valueName: "count"))
    var limit = 100

    func validate() throws {
      guard (1...(diff ? 1000 : 100_000)).contains(limit) else {
        throw ValidationError("--limit is 1 to 100000, and with --diff 1000 at most")
      }
      if let since, let until, since > until { throw ValidationError("--since lies after --until") }
    }

    func run() async throws {
      let name = words.isEmpty ? nil : try ObjectName(words)
      let (list, notes) = try await NodeArchive.read(agent.directory) { archive in
        var query = ChangeQuery()
        query.resource = try name?.resource(in: archive.reader)
        query.name = name?.name
        query.namespace = allNamespaces ? nil : scope.namespace
        query.since = since
        query.until = until
        query.wantsAll = all
        query.limit = limit
        let found = try query.run(on: archive.reader)
        var list = ChangeList(found)
        if diff {
          try await list.addDifferences(of: found, in: archive.reader) {
            try ObjectDecoder(agent.directory)
          }
        }
        return (list, try self.notes(on: found, archive))
      }
      Terminal.out(
        try AnswerRenderer.text(list, pretty: list.pretty, format: output.format.rawValue))
      if output.format == .pretty { notes.forEach(Terminal.note) }
    }

    private func notes(on found: ChangeQuery.Matches, _ archive: NodeArchive) throws -> [String] {
      var notes = found.changes.isEmpty ? ["No such change was found."] : []
      if found.isCut {
        notes.append("These are the newest \(limit). For more, use --limit or --until.")
      } else if let beginning = found.beginning, since ?? beginning <= beginning {
        notes.append("The archive begins at \(beginning.rfc3339).")
      }
      guard archive.report.isFull else { return notes }
      if let share = archive.report.trimmed {
        return notes + [
          "It was full, so \(share) has lost its oldest values: that took more than its share."
        ]
      }
      let busiest = try archive.reader.busiestObject().map {
        " \($0.key.arguments) takes \($0.percent) % of the newest changes."
      }
      return notes + [
        "The setting history or the disk limits its size." + escapedForDisplay(busiest ?? "")
      ]
    }
  }

  struct Forget: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "forget", abstract: "Remove all values of an object from every node's archive.",
      discussion: """
        Who changed it, and when, stays. The object itself is not deleted, and what is written to \
        it later is archived again. This cannot be undone. Without --namespace, the object is in \
        default.

        Examples:

          muster history forget secret/token -n shop
        """)

    @OptionGroup var agent: LocalAgent
    @Argument(help: ArgumentHelp("The object, like secret/token.", valueName: "object"))
    var words: [String]
    @OptionGroup var scope: NamespaceOption

    func run() async throws {
      let (typed, name) = try ObjectName.single(words)
      let (key, exists) = try await NodeArchive.read(agent.directory) { archive in
        let reader = archive.reader
        let key = try reader.key(
          of: try typed.resource(in: reader), named: name, in: scope.namespace ?? "default")
        let end = reader.catalog.runs.last?.end
        return (key, try end.flatMap { try reader.object(key, at: $0) } != nil)
      }
      try await ProgressStream.follow(
        API.forget(key.text), of: agent.client, timeout: .seconds(120),
        lost: "the agent here ended. Repeat the command",
        interrupted: "to be sure that the values are gone, repeat the command")
      Terminal.out("No archive has a value of \(escapedForDisplay(key.arguments)) any more.\n")
      guard exists else { return }
      Terminal.note("It still exists. Until it is next written, undo could not bring it back.")
    }
  }
}
