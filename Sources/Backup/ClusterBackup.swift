// Takes a backup on a control-plane node. Everything but the objects of Kubernetes is small and
// hard to do without, so it is written twice: before the objects and after them.

import Agent
import Datastore
package import DatastoreCopy
import EventLog
import History
package import LocalNode
import Membership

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

  /// Finds out what belongs in the backup, with or without a running agent.
  /// - Parameter objects: called if the cluster has a datastore; returns nil if that is empty.
  package init(
    of directory: DataDirectory, report: (String) -> Void,
    objects: () async throws -> ObjectExport?
  ) async throws {
    try directory.requireReadable()
    guard let node = try NodeFile.load(directory) else { throw NotRunning(directory: directory) }
    guard node.role == .controlPlane else {
      throw Failure(
        "\(node.name) is a worker, and has nothing to back up. Run the command on a control-plane "
          + "node", exitCode: 6)
    }
    let reader = try await HistoryReader.open(directory)
    let state = try reader.history.state(at: reader.history.head)
    guard state.id == node.clusterID else {
      throw Failure(
        "\(node.name) does not have the log of its cluster yet. See: muster status", exitCode: 7)
    }
    let status: BackupStatus? = try? await LocalClient(directory).call("GET", "/v1/backup")
    self.reader = reader
    files = try SavedFile.all(in: directory, options: status?.optionsFile, report: report)
    self.objects = state.datastore == nil ? nil : try await objects()
    manifest = BackupManifest(
      node: node, time: Timestamp.now.rfc3339, index: state.lastIndex,
      controlPlane: state.controlPlane.map(Succession.FormerMember.init),
      hasDatastore: state.datastore != nil, hasObjects: self.objects != nil,
      files: files.map(\.file))
  }

  /// Writes the backup. A file gets its name only when it is complete and durable.
  /// - Parameter path: the file to create; `-` for standard output.
  /// - Returns: what the log records of it, and its objects.
  package func write(
    to path: String, secret: BackupSecret
  ) async throws -> (notice: BackupNotice, objects: DatastoreExport?) {
    let partial = path == "-" ? path : "\(path).\(hex(Random.bytes(4)))\(BackupFolder.partial)"
    let file = try NewFile(partial)
    let writer = try BackupWriter(secret) { try file.write($0) }
    var export: DatastoreExport?
    try await writeAllButObjects(writer)
    if let objects { try await writer.write(BackupPart.objects) { export = try await objects($0) } }
    // A backup that lacks objects must not take the place of complete ones.
    if let damaged = export?.damagedKeys, !damaged.isEmpty {
      throw Failure(
        "no backup was taken: this node cannot read \(counted(damaged.count, "object")). Take it "
          + "on another control-plane node, or save the rest: muster datastore export FILE",
        exitCode: 65)
    }
    try await writeAllButObjects(writer)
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
