import ArgumentParser
import Basics
import Kubernetes
import Membership
import NodeKit
import Platform
import Replay
import VolumesFeature

struct UpgradeCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "upgrade",
    abstract: "Take every node to another release of Kubernetes or of muster.",
    discussion: """
      After checks and a backup, the nodes have their turns. What does not come up gets its \
      earlier program back, and the upgrade pauses: see muster rollout.

      Kubernetes: after muster init, this node gets the binaries as init does, and the others get \
      them from it. Otherwise, first unpack them into the same directory on all nodes. For a new \
      minor version, each node is drained.

      muster: name its package files, one for each kind of machine. The word muster takes the \
      next release from the repository that install.sh has added. Pods keep running.

      Examples:

        muster upgrade 1.37
        muster upgrade 1.36 --with runc=1.4.5
        muster upgrade /opt/kubernetes/1.37
        muster upgrade muster
        muster upgrade muster=0.9.0
        muster upgrade ./muster_0.9.0_amd64.deb ./muster_0.9.0_arm64.deb
      """)

  @OptionGroup var agent: LocalAgent
  @Argument(
    help: ArgumentHelp(
      "A release of Kubernetes, or the directory with its binaries; or muster, or its packages. "
        + "With --kubernetes, 1.37 is the directory 1.37 beside the one in use.",
      valueName: "target"), completion: .file())
  var targets: [String]
  @OptionGroup var source: SourceOption
  @Option(file: "The file or directory for the backup (default: archive/ in the data directory).")
  var backup: String?
  @Flag(help: "Take no backup.")
  var noBackup = false
  @Flag(help: "Take packages of muster that its key has not signed, like those of your own build.")
  var unsigned = false
  @OptionGroup var secret: BackupSecretOptions
  @OptionGroup var options: RolloutOptions

  private var target: String { targets[0] }

  /// The release that the argument names; nil for a directory, even if that is called `v1.37`.
  private var release: String? {
    guard let number = TypedValue.release(target) else { return nil }
    let isDirectory = number != target && FileStatus(target, followingLinks: true) != nil
    return isDirectory ? nil : number
  }

  func validate() throws {
    guard targets.count == 1 || targets.allSatisfy(PackageFile.isNamed) else {
      throw ValidationError("name one release, or only packages of muster")
    }
    if MusterRelease.numbers(of: target)?.first == 0 {
      throw ValidationError(
        "Kubernetes has no release \(target). For muster itself: muster upgrade muster=\(target)")
    }
    if MusterUpgrade.Source(targets) != nil, source.from != nil || !source.choices.isEmpty {
      throw ValidationError("--from and --with are for an upgrade of Kubernetes")
    }
  }

  func run() async throws {
    guard let origin = MusterUpgrade.Source(targets) else { return try await upgradeKubernetes() }
    try await MusterUpgrade(
      agent: agent, options: options, takesUnsigned: unsigned, checkAndBackUp: checkAndBackUp
    ).run(from: origin)
  }

  private func upgradeKubernetes() async throws {
    var plan = RolloutPlan(.upgrade)
    plan.directory = release ?? DataDirectory.absolute(DataDirectory(target).path)
    let store = ProgramStore(agent.directory)
    if let current = try store.current {
      var source = source
      if release == nil { source.from = plan.directory }
      guard try NodeFile.load(agent.directory)?.role == .controlPlane else {
        throw Failure("this node is a worker; run the command on a server", .refused)
      }
      let set = try await source.fetch(release, into: store, after: current)
      if set == current, !options.force, try await runsEverywhere(set) {
        return Terminal.noteUnchanged("all nodes have \(set.summary)")
      }
      plan.directory = "\(set.release)"
      plan.changes = [Setting(SettingKey.programs, "\(set)")]
      Terminal.note("the other nodes fetch \(set.summary)")
    } else if source.from != nil || !source.choices.isEmpty {
      let option = source.from == nil ? "--with" : "--from"
      throw ValidationError(
        "\(option) is for binaries that muster init has fetched; name the directory")
    }
    try await checkAndBackUp(before: plan)
    try await options.begin(plan, agent)
    if !options.dryRun, PublicKubectl.exists {
      await PublicKubectl.update(from: agent.directory)
    }
  }

  private func checkAndBackUp(before plan: RolloutPlan) async throws {
    guard !options.dryRun, !noBackup else { return }
    var plan = plan
    plan.isForced = options.force
    try await agent.follow(RolloutRequest(.check(plan)))
    if backup == nil { try agent.directory.makeDirectory(agent.directory.retiredData) }
    var command = try BackupCommand.parse([
      "--data-dir", agent.directory.path, "--", backup ?? agent.directory.retiredData,
    ])
    command.secret = secret
    if secret.keyFile == nil, !secret.passphrase, !agent.directory.exists(agent.directory.backupKey)
    {
      let local = LocalBackups(agent.directory)
      _ = try await local.prepare()
      command.secret.keyFile = local.key
      Terminal.note("note: the cluster has no backup.key, so the backup's key is \(local.key)")
    }
    try await command.run()
  }

  /// The state has only the newest rollout, so the log says how the last upgrade has ended.
  private func runsEverywhere(_ programs: ProgramSet) async throws -> Bool {
    let history = try await HistoryReader.open(agent.directory).history
    var end = history.head
    var isUpgrade = false
    try history.forEachEvent(from: history.first, through: history.head) { recorded in
      if case .setup(.rolloutBegun(let plan)) = recorded.envelope.event {
        isUpgrade = plan.task == .upgrade && !plan.components.isEmpty
      }
      if isUpgrade { end = recorded.index }
      return true
    }
    return try [end, history.head].allSatisfy { try history.state(at: $0).runsEverywhere(programs) }
  }
}
