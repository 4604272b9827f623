// Takes a backup on a control-plane node. Everything but the objects of Kubernetes is small and
// hard to do without, so it is written twice: before the objects and after them.

import Basics
import EventLog
import Membership
package import NodeKit
import Platform
import Replay

/// A backup that is about to be written.
package struct ClusterBackup {
  /// Passes an export of the datastore to `write`.
  package typealias ObjectExport = (_ write: ([UInt8]) throws -> Void) async throws ->
    DatastoreExport

  private let reader: HistoryReader
  private let files: [(file: SavedFile, path: String)]
  private let objects: ObjectExport?
  private let manifest: BackupManifest

  /// The node whose files are read.
  package var node: NodeFile { manifest.node }

  /// Why the backup may lack changes that clients have made; nil if it has all of them.
  package var doubt: String? { manifest.doubt }

  /// Finds out what belongs in the backup, with or without a running agent.
  /// - Parameter objects: called if the cluster has a datastore, with whether no other node has it.
  ///   Returns the export unless the datastore is empty, and why that may not be current.
  package init(
    of directory: DataDirectory, report: (String) -> Void,
    objects: (_ isAlone: Bool) async throws -> (export: ObjectExport?, doubt: String?)
  ) async throws {
    try directory.requireReadable()
    guard let node = try NodeFile.load(directory) else { throw NotRunning(directory: directory) }
    guard node.role == .controlPlane else {
      throw Failure(
        "\(node.name) is a worker, and has nothing to back up. Run the command on a server",
        .refused)
    }
    let isConfirmed = await Self.confirmEvents(directory)
    let reader = try await HistoryReader.open(directory)
    let state = try reader.history.state(at: reader.history.head)
    guard state.id == node.clusterID else {
      throw Failure(
        "\(node.name) does not have the log of its cluster yet. See: muster status", .timedOut)
    }
    // A backup needs no agent, but only the agent knows of a file of options in another place.
    let status = try? await LocalClient(directory).call(API.backup)
    if status == nil, isConfirmed {
      report(
        "warning: the agent does not say where its options are. A file of options outside "
          + "\(directory.path) is left out")
    }
    self.reader = reader
    files = try SavedFile.all(in: directory, options: status?.optionsFile, report: report)
    let isAlone = state.controlPlane.allSatisfy { $0.id == node.nodeID }
    var doubt: String?
    if !isConfirmed, !isAlone {
      doubt =
        status == nil
        ? "no agent answers here, and other nodes may have gone on"
        : "no leader confirms that this node has the latest events"
    }
    let saved = Set(files.map(\.file.name))
    if let lacking = state.setup.files.first(where: { !saved.contains("kubernetes/files/\($0)") }) {
      doubt = doubt ?? "this node lacks \(directory.settingFiles)/\(lacking), which a setting names"
    }
    let source = state.datastore == nil ? nil : try await objects(isAlone)
    self.objects = source?.export
    manifest = BackupManifest(
      node: node, time: Timestamp.now.rfc3339, index: state.lastIndex,
      controlPlane: state.controlPlane.map(Succession.FormerMember.init),
      hasDatastore: state.datastore != nil, hasObjects: self.objects != nil,
      files: files.map(\.file), doubt: doubt ?? source?.doubt,
      kubernetes: state.oldestAPIServerRelease?.description,
      datastoreLimit: state.policy.datastoreLimitBytes)
  }

  /// Waits until this node has all committed events. Returns false if no leader confirms that.
  private static func confirmEvents(_ directory: DataDirectory) async -> Bool {
    let route = API.status.with(.consistent).with(.timeout, .seconds(10))
    return (try? await LocalClient(directory).call(route, as: Nothing.self)) != nil
  }

  /// Writes the backup. A file gets its name only when it is complete, durable and read back.
  /// - Parameter path: the file to create; `-` for standard output.
  /// - Returns: what the log records of it, and its objects.
  package func write(
    to path: String, secret: BackupSecret
  ) async throws -> (notice: BackupNotice, objects: DatastoreExport?) {
    let partial = path == "-" ? path : "\(path).\(hex(Random.bytes(4)))\(BackupDirectory.partial)"
    let secretBytes = try secret.forWriting()
    let file = try NewFile(partial)
    let writer = try BackupWriter(secretBytes) { try file.write($0) }
    var export: DatastoreExport?
    try await writeAllButObjects(writer)
    if let objects { try await writer.write(BackupPart.objects) { export = try await objects($0) } }
    // A backup that lacks objects must not take the place of complete ones.
    if let export, !export.damage.isEmpty || !export.damagedKeys.isEmpty {
      throw Failure(
        "no backup was taken: the datastore's files on this node are damaged. Take it on another "
          + "server, or save what is intact: muster datastore export FILE", .damaged)
    }
    try await writeAllButObjects(writer)
    if path != "-" {
      try file.evict()
      try CheckedBackup.requireWhole(
        partial, secret: secret, size: writer.size, objects: export?.content.records ?? 0)
    }
    try file.finish(as: path)
    let hash = try reader.history.source.chainHash(at: manifest.index)
    let notice = BackupNotice(
      cluster: node.cluster, index: manifest.index, hash: hash?.description ?? "",
      destination: path == "-" ? "standard output" : DataDirectory.absolute(path),
      size: writer.size)
    return (notice, export)
  }

  private func writeAllButObjects(_ writer: BackupWriter) async throws {
    try await writer.write(BackupPart.manifest) { try $0(try JSON.encode(manifest)) }
    for (saved, path) in files {
      let file = try ReadableFile(path)
      try await writer.write(saved.name) { while let bytes = try file.next() { try $0(bytes) } }
    }
    do {
      try await writer.write(BackupPart.history) {
        try reader.history.export(1...manifest.index, write: $0)
      }
    } catch {
      throw reader.explained(error)
    }
  }
}
