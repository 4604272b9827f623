// Restores a backup into a data directory without a node. The new cluster succeeds the old one, as
// `ClusterSeeder` describes. The node exists once its last file is written; until then the command
// can be repeated, and no agent starts.

package import Basics
import FoundationEssentials
import Lifecycle
package import Membership
package import NodeKit
import Platform
import Transport

extension CheckedBackup {
  /// Creates the first node of the restored cluster.
  /// - Parameters:
  ///   - given: the options of the command line.
  ///   - force: whether nodes of the old control plane may still run.
  ///   - isRehearsal: whether the old cluster goes on, and must not notice this one.
  ///   - changes: settings that replace those in the backup.
  ///   - newFiles: the files that those settings name.
  /// - Returns: the new node.
  /// - Throws: `Failure` with exit code 3 if something that exists would be lost.
  package func restore(
    _ given: AgentOptions, force: Bool, isRehearsal: Bool = false,
    changing changes: [Setting] = [], newFiles: [Digest: [UInt8]] = [:], report: (String) -> Void
  ) async throws -> NodeFile {
    let directory = DataDirectory(given.dataDirectory)
    try directory.requireReadable()
    try requireNoNode(in: directory)
    guard hasHistory || !isRehearsal else {
      throw Failure(
        "a rehearsal needs the history, which this backup has lost. Use another", .damaged)
    }
    if !force, !isRehearsal { try await requireLostCluster() }
    try directory.prepare()
    let lock = try AgentLock(directory, to: "restore into")
    // An agent may have run until now.
    try requireNoNode(in: directory)
    let unpacked = DataDirectory(directory.unfinishedRestore + "/unpacked")
    var isUnfinished = directory.exists(directory.unfinishedRestore)
    try directory.removeTree(unpacked.path)
    // A failed cleanup must not replace the outcome of the restore.
    defer { try? directory.removeTree(isUnfinished ? unpacked.path : directory.unfinishedRestore) }
    let history = SavedFile(name: BackupPart.history, isExecutable: false)
    try unpack(files + (hasHistory ? [history] : []), into: unpacked)
    let settings = try given.restoring(
      manifest.node, unpacked: unpacked, ranKubernetes: manifest.kubernetes != nil, report: report)
    var moves = try places(from: unpacked, in: directory, report: report)
    if isRehearsal {
      // These programs act on the old cluster's machines, load balancers and DNS records.
      let programs = ["hooks.d/", "fence"].map { "\(unpacked.path)/\($0)" }
      moves.removeAll { programs.contains(where: $0.from.hasPrefix) }
    }
    for (digest, bytes) in newFiles {
      let file = "\(unpacked.settingFiles)/\(digest)"
      try unpacked.write(bytes, to: file)
      moves.append((file, "\(directory.settingFiles)/\(digest)"))
    }
    reportSize(report)
    // Nothing refuses the restore from here on. If it fails, the operator has to repeat it.
    isUnfinished = true
    let rehearsal = isRehearsal ? Rehearsal() : nil
    var restored = RestoredContent(
      history: hasHistory ? "\(unpacked.path)/\(history.name)" : nil,
      signer: oldIdentity(in: unpacked, report),
      release: manifest.kubernetes.flatMap { KubernetesRelease($0) },
      hasDatastore: manifest.hasDatastore,
      objects: try unpackObjects(into: unpacked).map { file in
        { load in try file.load { try load(rehearsal?.part($0) ?? $0) } }
      }, moves: moves)
    restored.isRehearsal = isRehearsal
    restored.settings = changes + (isRehearsal ? Rehearsal.settings : [])
    let node = try await ClusterSeeder.restore(
      restored, settings, holding: lock,
      reason: "\(isRehearsal ? "a rehearsal with" : "restored from") the backup of \(manifest.time)"
    )
    isUnfinished = false
    for note in rehearsal?.notes ?? [] { report(note) }
    reportOldAddresses(in: directory, besides: node.address, report)
    if let release = directory.inheritedRelease {
      report(
        "note: the objects are those of Kubernetes \(release). As in an upgrade, muster starts "
          + "only 1.\(release.minor) or 1.\(release.minor + 1) with them")
    }
    return node
  }

  /// Warns if the objects do not fit. They are loaded all the same: only a cluster that runs can
  /// raise its limit.
  private func reportSize(_ report: (String) -> Void) {
    let limit = (hasHistory ? manifest.datastoreLimit : nil) ?? Policy().datastoreLimitBytes
    guard let excess = SizeExcess(size: objects.countedSize, limit: limit) else { return }
    report(
      "warning: \(excess.finding). All are restored, but it takes no writes until you "
        + (excess.command.map { "raise the limit, once the agent runs: \($0)" }
          ?? "delete some and compact: see the manual's page Datastore"))
  }

  /// Returns the old node's key; nil, with a note, if it cannot be loaded.
  private func oldIdentity(in unpacked: DataDirectory, _ report: (String) -> Void) -> NodeIdentity?
  {
    do {
      return try NodeIdentity.load(from: unpacked.identity)
    } catch {
      report(
        "note: workers of the old cluster cannot verify this one, because the old node's key "
          + "cannot be loaded. On each of them, run muster leave --local, then muster join")
      return nil
    }
  }

  /// Names the flags and hooks that have the address of a lost control-plane node.
  private func reportOldAddresses(
    in directory: DataDirectory, besides own: String, _ report: (String) -> Void
  ) {
    let hosts = manifest.controlPlane.compactMap { Address($0.address)?.host.description }
    let lost = Set(hosts + [manifest.node.address]).subtracting([own]).sorted()
    for name in files.map(\.name) where name.hasPrefix("args/") || name.hasPrefix("hooks.d/") {
      let path = "\(directory.path)/\(name)"
      // The restore is complete, so an unreadable file only goes without this warning.
      guard path != directory.provider, let bytes = try? directory.read(path) else { continue }
      let named = lost.filter { String(decoding: bytes, as: UTF8.self).names(address: $0) }
      guard !named.isEmpty else { continue }
      report(
        "warning: \(path) still names \(joinedList(named, "and")). Correct it before the agent "
          + "starts")
    }
  }

  private func requireNoNode(in directory: DataDirectory) throws(Failure) {
    let signs = [directory.nodeFile, directory.log, directory.newIdentity + "/node.json"]
    guard signs.contains(where: directory.hasContent) else { return }
    if directory.exists(directory.unfinishedRestore), directory.exists(signs[2]) {
      throw Failure(
        "an earlier restore into \(directory.path) lacks only its last step, and nothing was "
          + "changed. Start the agent, which finishes it", .dangerous)
    }
    let cluster = manifest.node.cluster
    // The restore is refused in any case. The files only choose the message.
    let why =
      switch try? NodeFile.load(directory) {
      case nil: "\(directory.path) has the files of a node"
      case let node? where node.cluster == cluster:
        "the backup is older than what \(node.name) has of the same cluster in \(directory.path)"
      case let node? where (try? Succession.load(directory))?.proof.source == cluster:
        "cluster \(cluster) already goes on in \(directory.path), as cluster \(node.cluster)"
      case let node?:
        "the backup is of another cluster than \(node.name) in \(directory.path) (\(node.cluster))"
      }
    throw Failure(
      "\(why), and nothing was changed. To give that node up, stop its agent, move its files "
        + "aside and restore again:\n  \(directory.commandToMoveAside(directory.path).command)",
      .dangerous)
  }

  private func requireLostCluster() async throws(Failure) {
    let names = try await ClusterSeeder.answeringNodes(among: manifest.controlPlane)
    guard !names.isEmpty else { return }
    throw Failure(
      "the backup is older than what still runs on \(joinedList(names, "and")), and nothing was "
        + "changed. Look at muster status there; to go back to the backup all the same, stop "
        + "muster there, or add --force", .dangerous)
  }

  private func unpack(_ files: [SavedFile], into destination: DataDirectory) throws {
    try destination.makeDirectory(destination.path)
    for saved in files {
      let path = "\(destination.path)/\(saved.name)"
      try destination.makeDirectory(FileSystem.parent(of: path))
      let file = try NewFile(path, isExecutable: saved.isExecutable)
      try reader.read(saved.name) { try file.write($0) }
      try file.finish()
    }
  }

  /// Returns nil if there are no objects to begin with, so that clients are refused.
  private func unpackObjects(into destination: DataDirectory) throws -> ExportedFile? {
    guard objects.count > 0 || objects.losses.isEmpty else { return nil }
    let file = try ReadableFile(unnamedIn: destination)
    try reader.read(BackupPart.objects) { try file.append($0) }
    return ExportedFile(objects, in: file)
  }

  /// Returns where the unpacked files belong. None replaces a file that is there.
  private func places(
    from unpacked: DataDirectory, in directory: DataDirectory, report: (String) -> Void
  ) throws(Failure) -> [(from: String, to: String)] {
    var moves: [(from: String, to: String)] = []
    for name in files.map(\.name) where !name.hasPrefix("identity/") {
      let source = "\(unpacked.path)/\(name)"
      let place = "\(directory.path)/\(name)"
      guard directory.exists(place) else {
        moves.append((source, place))
        continue
      }
      if FileManager.default.contentsEqual(atPath: source, andPath: place) { continue }
      guard !name.hasPrefix("kubernetes/") else {
        throw Failure(
          "\(place) is of another cluster than the backup, and nothing was changed. Move "
            + "\(directory.kubernetes) aside, and restore again", .dangerous)
      }
      let aside = "\(directory.retiredData)/restored/\(name)"
      report("note: \(place) stays as it is; that of the backup is in \(aside)")
      moves.append((source, aside))
    }
    return moves
  }
}
