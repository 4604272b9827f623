// The part of `muster restore` that gets the cluster's backup from the target of `backup.to`.

import ArgumentParser
import Basics
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections
import VolumesFeature

struct TargetOptions: ParsableArguments {
  @Option(file: "For a bucket: the file with its access key.")
  var credentials: String?
  @Option(
    help: ArgumentHelp(
      "Where restic comes from, as in muster init.", valueName: "mirror-or-directory"),
    completion: .directory)
  var from: String?
  @OptionGroup var moment: BackupMoment

  /// Returns nil if the text names a file.
  func target(_ text: String) throws -> BackupTarget? {
    let isDirectory = LocalAgent.exists("\(text)/\(SavedData.cluster)/config")
    let isRemote = !LocalAgent.exists(text) && ["s3:", "sftp:"].contains(where: text.hasPrefix)
    guard isDirectory || isRemote else {
      guard credentials == nil, from == nil, moment.latest == nil, moment.snapshot == nil else {
        throw Failure(
          "--credentials, --from and --at are for a target \(BackupTarget.forms), with the "
            + "cluster's backups in it", .usage)
      }
      return nil
    }
    let typed = BackupTarget.normalized(isDirectory ? DataDirectory.absolute(text) : text)
    guard let target = BackupTarget(typed) else {
      throw Failure("a target is \(BackupTarget.forms), without a password", .usage)
    }
    guard !target.isBucket || credentials != nil else {
      throw Failure("a bucket needs --credentials, \(BucketCredentials.form)", .usage)
    }
    return target
  }

  /// Gets a backup with its programs and images, and has `restore` restore its file.
  /// - Parameter restore: also gets the credentials, as the file for their setting.
  func fetch(
    from target: BackupTarget, with secret: BackupSecret, into directory: DataDirectory,
    isDryRun: Bool, restore: (String, [UInt8]?) async throws -> Void
  ) async throws {
    guard let key = BackupKey(secret.normalized) else {
      throw Failure("the key of backups at a target has 64 hex digits, and this is none", .identity)
    }
    let credentials = try credentials.map {
      try BucketCredentials(parsing: SettingFiles.content(of: $0))
    }
    try directory.requireReadable()
    let store = ProgramStore(directory)
    var repository = try ResticRepository(
      SavedData.cluster,
      with: key.access(to: target, credentials: credentials, for: [SavedData.cluster]),
      program: try await FetchDisplay.tool(
        .restic, from: from ?? store.current?.source, into: store),
      in: directory)
    repository.hasCache = false
    let snapshot = try await choose(among: repository.backups(), at: target)

    // With a node here the restore is refused, which needs only the file.
    let isWhole = !isDryRun && !directory.exists(directory.nodeFile)
    let fetchedPath = DataDirectory.absolute(directory.backupInTransit) + "-fetched"
    try directory.removeTree(fetchedPath)
    Terminal.note("get the backup of \(snapshot.time.rfc3339)")
    if snapshot.correctedTime != nil {
      Terminal.note("warning: that date or this machine's clock is wrong")
    }
    let content = ClusterSnapshot(in: repository, of: directory)
    do {
      let file = try await FetchDisplay.run { _ in
        try await content.fetch(snapshot.id, isWhole: isWhole, to: fetchedPath)
      }
      FetchDisplay.restoreSignals()
      if isWhole { try content.install(from: fetchedPath) }
      try await restore(file, credentials?.file(salt: Random.bytes(16)))
    } catch {
      try directory.removeTree(fetchedPath)
      throw error
    }
    try directory.removeTree(fetchedPath)
    guard isWhole else { return }
    try directory.write([], to: directory.restoredVolumes)
    Terminal.out("Each volume comes back once a machine with the name of its node is a member.\n")
  }

  private func choose(among all: [StoredBackup], at target: BackupTarget) throws -> StoredBackup {
    guard let oldest = all.map(\.time).min() else {
      throw Failure("\(target) has no backup of a cluster. Give exactly the value of backup.to")
    }
    if let id = moment.snapshot {
      guard let named = all.first(where: { $0.id.hasPrefix(id) }) else {
        throw Failure("\(target) has no backup \(quoted(id))", .usage)
      }
      return named
    }
    let found = BackupChoice.ofCluster(among: all, upTo: moment.latest, at: .now)
    guard let newest = found.first else {
      throw Failure("the oldest backup at \(target) is of \(oldest.rfc3339)", .usage)
    }
    guard found.count > 1 else { return newest }
    let lines = found.map { backup in
      let age = backup == newest ? "the younger one, perhaps a rehearsal" : "an older one"
      return "\n  --snapshot \(backup.shortID)   \(backup.time.rfc3339), cluster "
        + "\(escapedForDisplay(backup.cluster)): \(age)"
    }
    throw Failure(
      "several clusters have saved to \(target) at the same time. Add one of these:"
        + lines.joined(), .refused)
  }
}
