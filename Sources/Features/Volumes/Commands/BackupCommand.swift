import ArgumentParser
import Basics
import Glibc
import Kubernetes
import Lifecycle
import Membership
import NodeKit
import Platform
import VolumesFeature

struct BackupCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "backup",
    abstract: "Save the cluster with its volumes, or write it into one encrypted file.",
    discussion: """
      Without a file, the cluster and its volumes are saved now to where the setting backup.to \
      says. With --check, all data there is read first, and damage is repaired.

      A file has no volumes. It has the members and their history, the objects of Kubernetes, its \
      CA and keys, and this node's configuration. muster restore brings the cluster back from it. \
      Run it on any server, while the cluster goes on. The file is read back before it \
      counts.

      If no leader confirms that this node has every change, the command saves what the node has, \
      and exits with 8.

      Keep the passphrase or key on another machine: without it, nobody can read the backup.

      Examples:

        muster set backup.to=/mnt/nas/muster
        muster backup
        muster backup --check
        muster backup cluster.backup
        muster backup /mnt/backups --keep 12 --key-file backup.key
      """)

  @OptionGroup var agent: LocalAgent
  @Argument(
    file: "The file to create, or a directory to create one in; - for standard output.",
    valueName: "file")
  var target: String?
  @Option(
    help: ArgumentHelp(
      "Then delete this node's older backups in the directory, so that this many stay.",
      valueName: "count"))
  var keep: Int?
  @Flag(help: "First read all backups at the target, and repair what is damaged.")
  var check = false
  @OptionGroup var secret: BackupSecretOptions
  /// The agent gives this for a file that counts only once it has reached the target.
  @Flag(help: .private) var unrecorded = false

  func validate() throws {
    if let keep, keep < 1 { throw ValidationError("--keep takes 1 or more") }
    if check, target != nil {
      throw ValidationError("--check is for backup.to. For a file: muster restore FILE --dry-run")
    }
    let isForFile = keep != nil || secret.keyFile != nil || secret.passphrase
    if target?.isEmpty ?? isForFile || target == "-" && isatty(STDOUT_FILENO) == 1 {
      throw ValidationError("name a file or a directory for the backup")
    }
    if let target, !LocalAgent.exists(target + "/.") { try Self.requireFileName(target) }
  }

  /// Refuses what was probably meant as a server or as a subcommand. It may have a password.
  private static func requireFileName(_ text: String) throws {
    let head = text.prefix { $0 != ":" && $0 != "/" }
    let schemes = ["s3", "sftp", "ssh", "rest", "rclone", "b2", "gs", "azure", "swift", "nfs"]
    let rest = text.dropFirst(head.count)
    if rest.hasPrefix(":/")
      || rest.hasPrefix(":") && (schemes.contains(head.lowercased()) || head.contains("@"))
    {
      throw ValidationError(
        "this writes only to this machine. For a server or a bucket: muster set backup.to=TARGET")
    }
    guard
      ["list", "ls", "status", "show", "check", "verify", "now", "create", "restore", "help"]
        .contains(text)
    else { return }
    throw ValidationError(
      "muster backup has no subcommands. To see the backups: muster volume list. For a file of "
        + "that name: muster backup ./\(text)")
  }

  func run() async throws {
    guard let target else {
      var request = RoundRequest(isFresh: true)
      request.checksAll = check
      return try await agent.follow(request)
    }
    let (isDirectory, disk) = try inspect(target)
    let backup = try await ClusterBackup(
      of: agent.directory, report: { Terminal.note(escapedForDisplay($0)) }, objects: findObjects)
    let secret = try secret.read(agent.directory, isNew: true)
    let destination = BackupDirectory(
      target, cluster: backup.node.cluster, node: backup.node.name, at: .now,
      isComplete: backup.doubt == nil)
    let (notice, objects) = try await Terminal.waiting(for: "the backup to be written") {
      try await backup.write(to: isDirectory ? destination.newPath : target, secret: secret)
    }
    if !unrecorded { disk?.remember() }
    Terminal.note(
      "backed up cluster \(notice.cluster) to \(escapedForDisplay(notice.destination)): "
        + "\(counted(Int(notice.index), "event")), "
        + "\(counted(objects?.content.records ?? 0, "object")), keys and configuration, "
        + "but no data of volumes")
    for (setting, path) in agent.directory.filesOutsideBackups {
      Terminal.note(
        escapedForDisplay(
          "warning: args/ names \(path), which is not in the backup. As a setting it would be: "
            + "muster set \(setting)=\(shellQuoted(path))"))
    }
    if let keep { try destination.prune(keeping: keep) }
    if let doubt = backup.doubt {
      if !unrecorded {
        // The agent may be stopped. The failure below tells the operator in any case.
        _ = try? await agent.client.call(
          API.recordIncompleteBackup(IncompleteBackup(reason: doubt)), timeout: .seconds(20))
      }
      throw Failure(
        "the backup may lack the latest changes: \(doubt)\nIt can be restored, but does not count "
          + "as the newest one. For a node on which to take another, see: muster status",
        .incomplete)
    }
    guard !unrecorded else { return }
    do {
      _ = try await agent.client.call(API.recordBackup(notice), timeout: .seconds(20))
    } catch {
      let why = error is NotRunning ? "no agent runs here" : "\(error)"
      Terminal.note("note: the backup is complete, but has no event in the log: \(why)")
    }
  }

  /// Returns the export of the objects, and why it may not be current.
  private func findObjects(
    isAlone: Bool
  ) async throws -> (export: ClusterBackup.ObjectExport?, doubt: String?) {
    guard !(await StoredObjects.areAwaited(in: agent.directory)) else {
      return (nil, "the datastore waits for its objects")
    }
    let source = try await agent.objectSource()
    let export: ClusterBackup.ObjectExport = { try await agent.export(source, to: $0) }
    guard case .files(let reason) = source, !isAlone else { return (export, nil) }
    return (export, reason.rawValue)
  }

  /// Returns whether the target is a directory, and its disk. No directory is created: its disk may
  /// not be mounted.
  private func inspect(_ target: String) throws(Failure) -> (isDirectory: Bool, disk: BackupDisk?) {
    let isDirectory = target != "-" && LocalAgent.exists(target + "/.")
    let destination = isDirectory || keep != nil ? target : FileSystem.parent(of: target)
    guard LocalAgent.exists(destination + "/.") else {
      throw Failure(
        "there is no directory \(escapedForDisplay(destination)) for the backup. Create it, or "
          + "mount its disk")
    }
    if !isDirectory { try NewFile.requireUnused(target) }
    return (
      isDirectory, target == "-" ? nil : try BackupDisk(of: destination, for: agent.directory)
    )
  }
}
