// The volumes of the storage class hostpath. The leader takes the steps of a move or a restore, so
// they outlive the command.

import ArgumentParser
import Basics
import Glibc
import Membership
import NodeKit
import Platform
import Projections
import VolumesFeature

struct VolumeCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "volume", abstract: "List, move and restore the volumes of applications.",
    discussion: """
      A PVC is named as NAMESPACE/NAME. To have volumes saved: muster set backup.to=TARGET.

      Examples:

        muster volume list
        muster volume move shop/data n2
        muster volume restore shop/data --at 3h
      """, subcommands: [ListVolumes.self, MoveVolumes.self, RestoreVolumes.self],
    defaultSubcommand: ListVolumes.self)

  /// Returns the full name of a claim. As with kubectl, the namespace `default` may be left out.
  fileprivate static func fullName(_ claim: String) -> String {
    claim.contains("/") ? claim : "default/\(claim)"
  }

  struct ListVolumes: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "list", abstract: "List the volumes with their newest backups, and the trash.",
      discussion: """
        With a PVC, it lists all backups that the target has of it, also of a deleted one.

        Examples:

          muster volume list
          muster volume list shop/data
        """)

    @OptionGroup var agent: LocalAgent
    @OptionGroup var output: OutputOptions
    @Argument(help: "One PVC, like shop/data.")
    var claim: String?

    func run() async throws {
      var route = API.volumeList
      if let claim { route = route.with(.claim, fullName(claim)) }
      let list = try await agent.client.call(route, timeout: .seconds(120))
      Terminal.out(
        try AnswerRenderer.text(list, pretty: list.pretty, format: output.format.rawValue))
    }
  }

  struct MoveVolumes: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "move", abstract: "Move volumes to another node.",
      usage: "muster volume move <pvc> ... <node>",
      discussion: """
        The data is copied while their pods run. Then those are deleted, and start on that node \
        once it has the rest. The old directory goes to the trash. Name all PVCs of a pod \
        together: all of them move, or none.

        Examples:

          muster volume move shop/data n2
          muster volume move --cancel shop/data
        """)

    @OptionGroup var agent: LocalAgent
    @Argument(help: ArgumentHelp("The PVCs, and then the node.", valueName: "pvc"))
    var words: [String]
    @Flag(help: "End a move or a restore that is under way. The volume stays as it is.")
    var cancel = false
    @Flag(
      name: .customLong("use-folder"),
      help: "Take the directory that the node has already, in place of the data in use.")
    var usesDirectory = false
    @OptionGroup var options: TransferOptions

    func validate() throws {
      if cancel, options.dryRun {
        throw ValidationError("--cancel and --dry-run exclude one another")
      }
      guard cancel || words.count > 1 && words.last?.contains("/") == false else {
        throw ValidationError("name a PVC and a node, like: muster volume move shop/data n2")
      }
    }

    func run() async throws {
      var change = options.change(cancel ? .cancel : .move, of: cancel ? words : words.dropLast())
      change.node = cancel ? nil : words.last
      change.usesFolder = usesDirectory
      try await agent.follow(change)
    }
  }

  struct RestoreVolumes: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "restore", abstract: "Take volumes back to a backup.",
      discussion: """
        Later writes are lost. The pods are deleted, and start again with the restored data. The \
        directory that it replaces goes to the trash. A volume whose node is fenced or removed \
        comes back on another one. All PVCs that are named go back, or none.

        A PVC that does not exist is created. With --from, that tries a backup without risk.

        Examples:

          muster volume restore shop/data
          muster volume restore shop/data --at 3h
          muster volume restore shop/trial --from shop/data
        """)

    @OptionGroup var agent: LocalAgent
    @Argument(help: ArgumentHelp("Their PVCs, like shop/data.", valueName: "pvc"))
    var claims: [String]
    @Option(
      help: ArgumentHelp(
        "Take the backup of that PVC or volume; once for each PVC.", valueName: "pvc"))
    var from: [String] = []
    @OptionGroup var moment: BackupMoment
    @Option(
      help: ArgumentHelp("The node for them, if their own is gone.", valueName: "node"),
      completion: .nodes)
    var node: String?
    @Flag(name: [.long, .customShort("y")], help: "Skip the countdown.")
    var yes = false
    @OptionGroup var options: TransferOptions

    func validate() throws {
      guard from.isEmpty || from.count == claims.count else {
        throw ValidationError("give --from once for each PVC, in the same order")
      }
    }

    func run() async throws {
      var change = options.change(.restore, of: claims)
      change.node = node
      change.latest = moment.latest?.milliseconds
      change.snapshot = moment.snapshot
      if !from.isEmpty {
        change.originals = from.map { $0.hasPrefix("pvc-") && $0.count == 40 ? $0 : fullName($0) }
      }
      if !yes, !change.isDryRun, isatty(STDERR_FILENO) == 1 {
        var preview = change
        preview.isDryRun = true
        try await agent.follow(preview)
        try await ConfirmationOptions.countDown(
          from.isEmpty ? "This loses writes. Ctrl-C keeps them" : "Ctrl-C leaves all as it is")
      }
      try await agent.follow(change)
    }
  }
}

/// What `volume move` and `volume restore` share.
struct TransferOptions: ParsableArguments {
  @Flag(help: "Only check it, and say what would happen.")
  var dryRun = false
  @Flag(
    help: ArgumentHelp(
      "Go on although a pod would not come back or leaves a hostPath behind, or the node seems "
        + "to lack room."))
  var force = false
  @Option(help: .reason)
  var reason = ""

  func change(_ action: VolumeChange.Action, of claims: [String]) -> VolumeChange {
    var change = VolumeChange(action, claims: claims.map(VolumeCommand.fullName))
    change.isDryRun = dryRun
    change.isForced = force
    change.reason = reason
    return change
  }
}

/// Chooses one of the backups at a target.
struct BackupMoment: ParsableArguments {
  @Option(
    name: .customLong("at"), parsing: .unconditional,
    help: ArgumentHelp(
      "Take the newest backup up to that time, like 3h, 02:30Z or 2026-10-24T03:12Z.",
      valueName: "time"), transform: { try Timestamp(typed: $0) })
  var latest: Timestamp?
  @Option(
    help: ArgumentHelp("Take the backup with that id, also another cluster's.", valueName: "id"))
  var snapshot: String?

  func validate() throws {

    if let snapshot, snapshot.count < 8 {
      throw ValidationError("the id of a backup has 8 hex digits, or more")
    }
  }
}

extension LocalAgent {
  fileprivate func follow(_ change: VolumeChange) async throws {
    try await ProgressStream.follow(
      API.changeVolumes(change), of: client, timeout: .seconds(7 * 86_400),
      lost: "the agent here ended. What has begun goes on; see: muster volume list",
      interrupted: "what has begun goes on. To end it: muster volume move --cancel "
        + change.claims.map(shellQuoted).joined(separator: " "))
  }
}
