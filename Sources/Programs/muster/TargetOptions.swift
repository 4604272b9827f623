// The part of `muster restore` that gets the cluster's backup from the target of `backup.to`.

import AgentAPI
import ArgumentParser
import Backup
import Components
import Distribution
import Membership
import NodeFiles
import Platform
import Volumes

struct TargetOptions: ParsableArguments {
  @Option(file: "For a bucket: the file with its access key.")
  var credentials: String?
  @Option(
    help: ArgumentHelp(
      "Where restic comes from, as in muster init.", valueName: "mirror-or-folder"),
    completion: .directory)
  var from: String?
  @OptionGroup var moment: BackupMoment

  /// Returns nil if the text names a file.
  func target(_ text: String) throws -> BackupTarget? {
    let isFolder = LocalAgent.exists("\(text)/\(SavedData.cluster)/config")
    let isRemote = !LocalAgent.exists(text) && ["s3:", "sftp:"].contains(where: text.hasPrefix)
    guard isFolder || isRemote else {
      guard credentials == nil, from == nil, moment.latest == nil else {
        throw Failure(
          "--credentials, --from and --at are for a target \(BackupTarget.forms), with the "
            + "cluster's backups in it", .usage)
      }
      return nil
    }
    let typed = BackupTarget.normalized(isFolder ? DataDirectory.absolute(text) : text)
    guard let target = BackupTarget(typed) else {
      throw Failure("a target is \(BackupTarget.forms), without a password", .usage)
    }
    guard !target.isBucket || credentials != nil else {
      throw Failure("a bucket needs --credentials, \(BucketCredentials.form)", .usage)
    }
    return target
  }

  /// Gets a backup with its programs and images, and has `restore` restore its file.
  func fetch(
    from target: BackupTarget, with secret: BackupSecret, into directory: DataDirectory,
    isDryRun: Bool, restore: (String) async throws -> Void
  ) async throws {
    guard let key = BackupKey(secret.text) else {
      throw Failure("the key of backups at a target has 64 hex digits, and this is none", .identity)
    }
    let credentials = try credentials.map {
      try BackupSettings.credentials(in: SettingFiles.content(of: $0))
    }
    try directory.requireReadable()
    let store = ProgramStore(directory)
    var repository = try ResticRepository(
      SavedData.cluster,
      with: key.access(to: target, credentials: credentials, for: [SavedData.cluster]),
      program: try await BackupSettings.restic(from: from ?? store.current?.source, into: store),
      in: directory)
    repository.hasCache = false
    let snapshot = try await choose(among: repository.snapshots(), at: target)

    // With a node here the restore is refused, which needs only the file.
    let isWhole = !isDryRun && !directory.exists(directory.nodeFile)
    let folder = DataDirectory.absolute(directory.backupInTransit) + "-fetched"
    try directory.removeTree(folder)
    Terminal.note("get the backup of \(snapshot.time.rfc3339)")
    let content = ClusterSnapshot(in: repository, of: directory)
    do {
      let file = try await FetchDisplay.run { _ in
        try await content.fetch(snapshot.id, isWhole: isWhole, to: folder)
      }
      FetchDisplay.restoreSignals()
      if isWhole { try content.install(from: folder) }
      try await restore(file)
    } catch {
      try directory.removeTree(folder)
      throw error
    }
    try directory.removeTree(folder)
    guard isWhole else { return }
    try directory.write([], to: directory.restoredVolumes)
    Terminal.out("Each volume comes back once a machine with the name of its node is a member.\n")
  }

  private func choose(among snapshots: [ResticRepository.Snapshot], at target: BackupTarget) throws
    -> ResticRepository.Snapshot
  {
    let latest = moment.latest
    if let found = snapshots.first(where: { $0.time <= latest ?? $0.time }) { return found }
    guard let oldest = snapshots.last else {
      throw Failure("\(target) has no backup of a cluster. Give exactly the value of backup.to")
    }
    throw Failure("the oldest backup at \(target) is of \(oldest.time.rfc3339)", .usage)
  }
}
