// Begins a cluster with what was unpacked from a backup.

package import Datastore
package import Membership
package import NodeKit
import Platform
import Raft
import Replication
package import Transport

/// What a new cluster takes from a backup.
package struct RestoredContent {
  /// Passes the parts of a copy of the datastore to `load`.
  package typealias Objects = (_ load: (LoadRequest) throws -> Void) throws -> Void

  let history: String?
  let signer: NodeIdentity?
  let release: KubernetesRelease?
  private let whole: InitialNodeFiles.FirstDatastore
  /// Whether the old cluster goes on, and must not hear of this one.
  package var isRehearsal: Bool = false
  /// Values that replace those of the old cluster. The components first start with them.
  package var settings: [Setting] = []
  private let moves: [(from: String, to: String)]

  /// Describes an unpacked backup.
  /// - Parameters:
  ///   - history: the path of the exported history; nil if it is lost.
  ///   - signer: the old node's key, which proves the succession to workers.
  ///   - release: that of Kubernetes, in case the history is lost.
  ///   - objects: nil if the datastore has to wait for them.
  ///   - moves: the other files, and their places in the data directory.
  package init(
    history: String?, signer: NodeIdentity?, release: KubernetesRelease?, hasDatastore: Bool,
    objects: Objects?, moves: [(from: String, to: String)]
  ) {
    self.history = history
    self.signer = signer
    self.release = release
    whole = objects.map { .loaded($0) } ?? (hasDatastore ? .awaitsCopy(after: 0) : .later)
    self.moves = moves
  }

  /// A rehearsal lacks the objects with the addresses of the old nodes. Those trust the same CA, so
  /// `kubectl exec` would reach the real pods, and a pod the real API.
  private static let waysToOldNodes = [
    "minions/", "masterleases/", "services/endpoints/default/kubernetes",
    "endpointslices/default/kubernetes", "endpointslices/kube-system/kube-dns",
  ].map { Array("/registry/\($0)".utf8) }

  var datastore: InitialNodeFiles.FirstDatastore {
    guard isRehearsal, case .loaded(let objects) = whole else { return whole }
    return .loaded { load in
      try objects { part in
        var part = part
        for way in Self.waysToOldNodes {
          let isDirectory = way.last == UInt8(ascii: "/")
          part.records.removeAll { isDirectory ? $0.key.starts(with: way) : $0.key == way }
        }
        try load(part)
      }
    }
  }

  /// Puts the files in their places. This comes last: an agent that finds the old CA and no node
  /// would begin an empty cluster that all old clients trust.
  func install(in directory: DataDirectory) throws(Failure) {
    for move in moves { try directory.move(move.from, to: move.to) }
  }
}

extension ClusterSeeder {
  /// Creates the first node of a restored cluster, in a data directory without a node.
  package static func restore(
    _ content: RestoredContent, _ settings: AgentSettings, holding lock: AgentLock, reason: String
  ) async throws -> NodeFile {
    let directory = settings.dataDirectory
    let seeder = ClusterSeeder(restoring: content, settings, holding: lock)
    let file = NodeFile(firstNodeWith: settings)
    var reader: HistoryReader?
    if let history = content.history {
      reader = try await HistoryReader.open(directory, file: history)
    }
    let change = NodeChange.restore(file) {
      do {
        if let reader {
          _ = try seeder.writeNewFiles(file, of: reader, nil, reason: reason) { _ in }
        } else {
          try seeder.inherit(content.release)
          try InitialNodeFiles.form(
            file, settings, identity: directory.newIdentity, datastore: content.datastore)
          try content.install(in: directory)
        }
      } catch  where DiskSpace(at: directory.path).map({ $0.free < 1 << 20 }) == true {
        // LMDB reports a write that did not fit as an error of the disk.
        throw Failure(
          "the disk of \(directory.path) is full. Make room for about three times the backup's "
            + "size, and restore again")
      }
    }
    try await ChangeRunner(file).run(change, settings)
    return file
  }
}

extension ClusterSeeder {
  /// Returns a finished rollout that makes a restore's changes, or unsets what an export has left
  /// out. It is in the log before the agent starts, so nothing ever runs with the old values.
  static func firstEntries(
    of restored: RestoredContent?, after state: Cluster, term: UInt64, on node: String
  ) -> [Entry] {
    let wanted = restored?.settings ?? state.setup.omittedSettings.map { Setting($0, nil) }
    let changes = wanted.filter { state.setup[$0.key] != $0.value }
    guard !changes.isEmpty, state.setup.since != nil else { return [] }
    let first = state.lastIndex + 1
    let events: [SetupEvent] = [
      .rolloutBegun(RolloutPlan(changing: changes)),
      .rolloutAdvanced(RolloutPosition(after: first, stage: .finished)),
    ]
    let reason = restored == nil ? "left out of the export" : "given to muster restore"
    return zip(first..., events).map { index, event in
      let envelope = Envelope(
        time: state.lastTime, command: .generate(), fingerprint: 0,
        actor: "\(LocalClient.user)@\(node)", reason: reason, event: .setup(event))
      return Entry(index: index, term: term, kind: .normal, payload: envelope.encoded())
    }
  }
}

extension KubernetesSetup {
  /// The keys of the settings whose values an export has left out.
  var omittedSettings: [String] {
    settings.filter { $0.value.value == Envelope.redactedText }.keys.sorted()
  }
}
