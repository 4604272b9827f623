import ArgumentParser
import Basics
import Kubernetes
import Membership
import NodeKit
import Platform

struct RestoreCommand: AsyncParsableCommand, TakesAgentOptions {
  static let configuration = CommandConfiguration(
    commandName: "restore",
    abstract: "Bring a lost cluster back from a backup, on one new machine.",
    discussion: """
      Run it before the agent's first start. This machine becomes the only member, with the \
      history, objects, keys and configuration in the backup. It gets the old node's name, and its \
      address if the machine has it. Old kubeconfigs stay valid. Workers come back by themselves, \
      so add --rehearsal to try a backup while the cluster lives.

      From the target of the setting backup.to, or a copy of it, it also brings back the binaries \
      and the images. Each volume follows from there once a machine with the name of its node has \
      joined. That target and its credentials become the settings of the restored cluster.

      Examples:

        muster restore cluster.backup --key-file backup.key
        muster restore cluster.backup --dry-run
        muster restore s3:https://s3.example/bucket --key-file backup.key --credentials s3.env
      """)

  static let definitions = OptionDefinition.node

  @OptionGroup var agent: LocalAgent
  @Argument(file: "What muster backup wrote, or the value of backup.to.")
  var file: String
  @OptionGroup var secret: BackupSecretOptions
  @OptionGroup var remote: TargetOptions
  @Flag(help: "Only check the backup, and say what it has.")
  var dryRun = false
  @Flag(help: "Restore what is intact in a damaged backup.")
  var acceptLoss = false
  @Flag(help: "Restore although servers of the old cluster still run.")
  var force = false
  @Flag(help: "Only try the backup: write to no target, and keep the pods inside the cluster.")
  var rehearsal = false
  @OptionGroup var optionsFile: ConfigFileOption
  @OptionGroup var node: AgentFlags<Self>

  func run() async throws {
    let options = try optionsFile.options(agent, flags: node.given)
    guard let target = try remote.target(file) else {
      try await restore(file, options) { try secret.read(agent.directory, isNew: false) }
      return
    }
    let key = try secret.read(agent.directory, isNew: false)
    try await remote.fetch(from: target, with: key, into: agent.directory, isDryRun: dryRun) {
      path, credentials in
      try await restore(path, options, from: target, credentials: credentials) { key }
    }
  }

  /// - Parameter credentials: the file for the setting `backup.credentials`.
  private func restore(
    _ path: String, _ options: AgentOptions, from target: BackupTarget? = nil,
    credentials: [UInt8]? = nil,
    secret: () throws -> BackupSecret
  ) async throws {
    func report(_ line: String) { Terminal.note(escapedForDisplay(line)) }
    let backup = try CheckedBackup(path, report: report, secret: secret)
    let summary =
      target.map { backup.summary.replacing("\(path) is", with: "\($0) has") } ?? backup.summary
    let losses = backup.losses
    Terminal.out(summary + "\n" + losses.map { "Lost: \($0)\n" }.joined())
    guard losses.isEmpty || acceptLoss else {
      throw Failure(
        "\(file) is damaged, and nothing was changed. Use another backup, or add --accept-loss to "
          + "restore the rest", .damaged)
    }
    if dryRun { return }
    var changes = target.map { [Setting(SettingKey.backupTarget, $0.description)] } ?? []
    var files: [Digest: [UInt8]] = [:]
    if let credentials {
      let digest = SettingFiles.digest(of: credentials)
      files[digest] = credentials
      changes.append(Setting(SettingKey.backupCredentials, SettingKey.value(ofFile: digest)))
    }
    let first = try await backup.restore(
      options, force: force, isRehearsal: rehearsal, changing: changes, newFiles: files,
      report: report)
    if let target {
      let use = rehearsal ? "" : ", and new backups go there"
      report("note: backup.to is \(target). The volumes come from there\(use)")
    }
    if rehearsal {
      report(
        "note: the pods reach nothing outside this cluster. To admit a network: muster set "
          + "pod-isolation.allow=NETWORK")
    }
    Terminal.out(
      """
      It is restored as cluster \(first.cluster), with \(first.name) (\(first.address)) as its \
      only member.
      Start it: \(agent.directory.startCommand)

      """)
  }
}
