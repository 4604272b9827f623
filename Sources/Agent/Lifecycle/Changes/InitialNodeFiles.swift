// Creates a node's identity, cluster and log in its data directory. Each step is complete before
// the next begins, and the next start finishes interrupted ones.

import Basics
import DatastoreServer
import EventLog
import Membership
package import NodeKit
package import Platform
import Raft
import Replication
import Synchronization
import Transport

/// The files with which a node begins, and their way into place.
package enum InitialNodeFiles {
  /// The Kubernetes datastore with which a new cluster begins.
  enum FirstDatastore {
    /// None yet: it begins with the first client.
    case later
    /// One that refuses clients until an operator has loaded a copy. They may know objects up to
    /// this revision.
    case awaitsCopy(after: UInt64)
    /// One with this content.
    case copy(of: StoredDatastore)
    /// One with the objects of a backup.
    case loaded(RestoredContent.Objects)

    var isFounded: Bool { if case .later = self { false } else { true } }
  }

  /// Moves a complete identity or log to its place, and removes what the role must not have. Plans
  /// do that after their commit, and every start does it first.
  package static func settle(_ directory: DataDirectory) throws(Failure) {
    try directory.finishMove()
    try Repair.finish(in: directory)
    // node.json is the last file of a new identity, written once the node has left its old cluster.
    if directory.exists(directory.newIdentity + "/node.json") {
      if directory.exists(directory.newLog), directory.hasContent(directory.log) {
        try directory.archiveLog(
          of: try NodeFile.load(directory)?.cluster ?? "unknown", before: .newCluster,
          keepsCA: directory.exists(directory.newIdentity + "/kubernetes-ca.key"))
      }
      try removeIdentity(directory.identity, directory)
      try directory.move(directory.newIdentity, to: directory.identity)
    }
    guard let file = try NodeFile.load(directory) else { return }
    try KubernetesFiles(directory).installPending()
    if file.role == .worker {
      // A former control-plane node must not keep the log and the CA's key.
      try directory.archiveLog(of: file.cluster, before: .demotion)
      return try KubernetesFiles(directory).removeKey()
    }
    for path in [directory.workerState, directory.workerStateCopy] where directory.exists(path) {
      try directory.remove(path)
    }
    guard directory.exists(directory.newLog) else { return }
    if directory.hasContent(directory.log) {
      // An interrupted step left it incomplete.
      try directory.removeTree(directory.newLog)
    } else {
      try directory.move(directory.newLog, to: directory.log)
    }
  }

  /// Creates a cluster with this node alone: keys in `identityPath`, `log.new`, and the start of
  /// its hooks. It counts once its node.json is written.
  /// - Parameter setup: what the cluster takes over from the one before it.
  static func form(
    _ file: NodeFile, _ settings: AgentSettings, identity identityPath: String,
    datastore: FirstDatastore,
    setup: KubernetesSetup = KubernetesSetup()
  ) throws {
    let directory = settings.dataDirectory
    let (cluster, node) = try file.identity()
    guard let key = Digest(bytes: try NodeIdentity.loadOrCreate(in: identityPath).keyDigest) else {
      throw Failure("cannot form a cluster: the key has no digest")
    }
    var settings = settings
    settings.isArbiter = false
    var events = [
      Event.clusterFormed(.init(cluster: cluster, first: firstNode(node, key: key, settings)))
    ]
    if datastore.isFounded { events.append(.datastoreFounded(DatastoreFounded(voters: [node]))) }
    let founding = UInt64(events.count)
    events += firstEvents(keeping: setup).map(Event.setup)
    let time = Timestamp.now
    try directory.removeTree(directory.newLog)
    try createLog(
      directory, for: file,
      events: events.map {
        Envelope(time: time, command: .generate(), fingerprint: 0, actor: settings.name, event: $0)
      })
    try create(datastore, directory, for: node, founding: founding)
    try HookLedger.startCluster(file.cluster, after: 0, directory)
  }

  /// Creates the files of the first datastore in `log.new`.
  /// - Parameter index: the index of the event since which the cluster has it.
  static func create(
    _ datastore: FirstDatastore, _ directory: DataDirectory, for node: NodeID,
    founding index: UInt64
  ) throws {
    guard datastore.isFounded else { return }
    var old: StoredDatastore? = nil
    var known: UInt64 = 0
    if case .copy(let stored) = datastore { old = stored }
    if case .awaitsCopy(let revision) = datastore { known = revision }
    var objects: RestoredContent.Objects?
    if case .loaded(let restored) = datastore { objects = restored }
    do {
      try StoredDatastore.create(
        in: directory.newLog + "/datastore", for: node.rawValue, founding: index, from: old,
        after: known, at: .now, loading: objects)
    } catch {
      throw Failure("cannot create the datastore in \(directory.newLog): \(error)")
    }
  }

  /// Renames a node that is alone in its cluster. It forms a new cluster with a new identity and
  /// the same Kubernetes objects, settings and users. Its old log is archived.
  /// - Returns: the new node.json.
  /// - Throws: `Failure` if other nodes know it by its old name.
  package static func rename(_ old: NodeFile, _ settings: AgentSettings) async throws -> NodeFile {
    let directory = settings.dataDirectory
    try settings.options.locating {
      try old.checkRename(to: settings.name, in: directory, state: directory.recordedState)
    }
    try directory.requireRoomToArchive()
    let setup = try directory.recordedState().setup
    let file = NodeFile(firstNodeWith: settings)
    let change = NodeChange.restore(file) {
      let objects = try StoredDatastore.open(
        directory.datastore, in: directory, orElse: "Start the node as \(old.name)")
      try form(
        file, settings, identity: directory.newIdentity,
        datastore: objects.map { .copy(of: $0) } ?? .later, setup: setup)
    }
    try await ChangeRunner(old).run(change, settings)
    return file
  }

  /// The objects depend on the settings: on the ranges, and on the key of the Secrets.
  private static func firstEvents(keeping setup: KubernetesSetup) -> [SetupEvent] {
    let users = setup.users.values.sorted { $0.index < $1.index }.map(\.value)
    return [setup.settingsEvent].compactMap(\.self) + users.map(SetupEvent.userAdded)
  }

  /// Returns the record of a cluster's first node.
  static func firstNode(_ node: NodeID, key: Digest, _ settings: AgentSettings) -> NodeRecord {
    NodeRecord(
      id: node, name: settings.name, role: .controlPlane,
      endpoints: settings.endpoints(for: .controlPlane), key: key,
      failureDomain: settings.domainField, version: settings.version(for: .controlPlane))
  }

  /// Creates `log.new` with the first events of a cluster, or without any for a node that will
  /// receive the log.
  static func createLog(_ directory: DataDirectory, for file: NodeFile, events: [Envelope]) throws {
    let (cluster, node) = try file.identity()
    do throws(LogError) {
      let identity = LogIdentity(cluster: cluster.rawValue, node: node.rawValue)
      try EventLog.create(directory: directory.newLog, identity: identity)
      guard !events.isEmpty else { return }
      let log = try EventLog.open(
        directory: directory.newLog, mode: .readWrite, expecting: identity)
      let entries = events.enumerated().map { position, envelope in
        let change = ConfigurationChange(of: envelope.event, in: Cluster())
        return Entry(
          index: UInt64(position + 1), term: 1, kind: change == nil ? .normal : .change,
          change: change, payload: envelope.encoded())
      }
      let outcome = Mutex<Result<Void, LogError>?>(nil)
      log.submit(
        LogWrite(
          entries: entries, hardState: HardState(term: 1, vote: 0, commit: UInt64(entries.count)),
          completion: { result in outcome.withLock { $0 = result } }))
      // Closing the log finishes the write.
      log.close()
      try outcome.withLock { $0 }?.get()
    } catch {
      throw Failure(error)
    }
  }

  /// Removes an identity. node.json goes first, since an identity without it does not count.
  /// Temporary files of interrupted writes go, too.
  static func removeIdentity(_ identityPath: String, _ directory: DataDirectory) throws(Failure) {
    guard directory.exists(identityPath) else { return }
    try directory.remove(identityPath + "/node.json")
    try directory.removeTree(identityPath)
  }
}
