// Creates a cluster that succeeds a lost one, from the history in an exported file or on the disk
// of a dead node.
//
// The new log has the unchanged history and one more event, `cluster.imported`. That event starts
// a cluster with a new id, whose only member is this node with a new key. Remaining nodes of the
// old cluster cannot take part in it. Two imports of one file create two independent clusters. The
// Kubernetes objects come from the same disk as the history.
//
// Everything is created beside the existing files. The file that names the new cluster is written
// last; from then on, a start completes the switch. A crash therefore leaves either the old or the
// new state.

import Basics
import Crypto
import Datastore
import DatastoreServer
import EventLog
import FoundationEssentials
import Membership
package import NodeKit
import Platform
import Raft
import Replay
import Replication
import Transport

/// Creates a cluster with the history of another one in a data directory.
package struct ClusterSeeder {
  let directory: DataDirectory
  private let settings: AgentSettings
  /// An exported file, a directory with a log, or a data directory.
  private let origin: String
  /// The data directory that the history comes from; nil for other sources.
  private let deadNode: DeadNode?
  /// The backup that the history comes from; nil for other sources.
  private var restored: RestoredContent?
  /// Keeps an agent from starting as long as this value exists.
  private let lock: AgentLock

  /// The new cluster and the history that it began with.
  package struct SeededCluster {
    package var cluster: String
    package var node: String
    package var source: String
    /// The last index of the old cluster's history, and its time.
    package var index: UInt64
    package var time: String
    /// The number of later events, which were left out because they may not be committed.
    package var uncommitted: UInt64
  }

  /// Checks whether a cluster can be created there, without changing anything.
  /// - Parameters:
  ///   - given: the options of the command line.
  ///   - origin: an exported file, a directory with a log, or a data directory.
  /// - Throws: `Failure` if an agent runs there or if the node has ever had other members beside
  ///   it.
  package init(_ given: AgentOptions, from origin: String) throws {
    self.origin = origin
    deadNode = DeadNode(of: origin)
    directory = DataDirectory(given.dataDirectory)
    try directory.prepare()
    lock = try AgentLock(
      directory, to: "begin a cluster in", orElse: "name a new directory: --data-dir NEW")
    var options = try given.merged()
    options.name = options.name ?? deadNode?.name
    try InitialNodeFiles.settle(directory)
    var recorded = try NodeFile.load(directory)
    if let recorded {
      try Self.requireSingleNode(recorded, directory)
    } else if directory.hasContent(directory.log) {
      throw Self.refusal(directory, "it holds a log and no identity")
    }
    // The node may have another name in the new cluster.
    if let name = options.name { recorded?.name = name }
    do {
      settings = try options.locating { try options.resolved(recorded: recorded) }
    } catch let missing as MissingAddress {
      throw Failure("\(missing)", .usage)
    }
  }

  init(restoring content: RestoredContent, _ settings: AgentSettings, holding lock: AgentLock) {
    directory = settings.dataDirectory
    self.settings = settings
    origin = content.history ?? ""
    deadNode = nil
    restored = content
    self.lock = lock
  }

  /// Throws unless the node has always been the only member of its cluster, so that nothing is
  /// lost.
  private static func requireSingleNode(_ file: NodeFile, _ directory: DataDirectory) throws {
    for (path, what) in [(directory.joinIntent, "join"), (directory.leaveIntent, "leave")]
    where directory.exists(path) {
      throw refusal(directory, "a \(what) is unfinished there; its agent completes it")
    }
    if file.departed != nil {
      throw refusal(directory, "\(file.name) was a member of cluster \(file.cluster)")
    }
    guard file.role == .controlPlane else {
      throw refusal(directory, "\(file.name) is a worker of cluster \(file.cluster)")
    }
    let log = try GuardedLogReader.open(directory.log, allowsNewProcess: false)
    defer { log.close() }
    let history = EventHistory(LogSource(log))
    let state = try history.state(at: history.head)
    let others =
      state.nodes.map(\.name).filter { $0 != file.name } + state.departed.map(\.name)
    guard state.isFormed, others.isEmpty else {
      throw refusal(
        directory,
        "\(file.name) belongs to cluster \(file.cluster)"
          + (others.isEmpty
            ? "" : ", which has or had other members (\(others.joined(separator: ", ")))"))
    }
  }

  private static func refusal(_ directory: DataDirectory, _ why: String) -> Failure {
    Failure(
      "cannot begin a cluster in \(directory.path): \(why). Nothing was changed; name a new "
        + "directory (--data-dir NEW), or move this one aside", .dangerous)
  }

  /// Creates the new cluster's log and puts it in its place.
  /// - Parameters:
  ///   - isForced: whether it goes on although the old cluster answers.
  ///   - report: called with each line of progress.
  /// - Throws: `Failure`, `HistoryQueryError`, `HistoryError` or `LogError`, without having
  ///   changed anything.
  package func createCluster(reason: String, isForced: Bool, report: @escaping (String) -> Void)
    async throws
    -> SeededCluster
  {
    report("check \(origin): every event and every hash")
    let reader = try await HistoryReader.open(directory, file: origin)
    defer { reader.log?.close() }
    let history = reader.history
    for damage in HistoryReader.exportDamages { report("warning: \(damage.text)") }
    try Self.requireComplete(history)
    report("it holds events 1 to \(history.head) of cluster \(history.source.cluster)")
    try await Self.requireLostCluster(of: history, isForced: isForced, report)
    if history.source.redaction != nil {
      for key in try history.state(at: history.head).setup.omittedSettings {
        report("warning: an export has no secrets, so set this again: muster set \(key)=VALUE")
      }
    }
    let ca = reportTakeover(deadNode, report)
    let file = NodeFile(firstNodeWith: settings)
    var written: SeededCluster?
    let change = NodeChange.restore(file) {
      written = try writeNewFiles(file, of: reader, ca, reason: reason, report: report)
    }
    try await ChangeRunner(file).run(change, settings)
    // The plan of a restore has the step that calls the closure, and the run throws if it fails.
    guard let written else { preconditionFailure("a restore fills its files") }
    return written
  }

  /// Two clusters would go on from one history, and trust one CA.
  private static func requireLostCluster(
    of history: EventHistory, isForced: Bool, _ report: (String) -> Void
  ) async throws {
    let members = try history.state(at: history.head).nodes.filter {
      $0.isActive && !$0.record.hasNoNodeKey
    }
    let answering = try await answeringNodes(among: members.map(Succession.FormerMember.init))
    guard !answering.isEmpty else { return }
    let names = joinedList(answering, "and")
    let fact =
      "\(names) of cluster \(history.source.cluster) still "
      + "\(answering.count == 1 ? "runs" : "run"): two clusters would go on from one history"
    guard isForced else {
      throw Failure(
        "\(fact). Nothing was changed; stop muster on \(names), or add --force", .dangerous)
    }
    report("warning: \(fact). Stop muster on \(names), or do not start this node")
  }

  private static func requireComplete(_ history: EventHistory) throws {
    if let redaction = history.source.redaction, redaction != Redaction.secretsSummary {
      throw Failure(
        "cannot begin a cluster with \(history.source.name): \(redaction) were taken out of it, so "
          + "its history is incomplete. Use an export without --redact")
    }
    guard history.first == 1 else {
      throw Failure(
        "cannot begin a cluster with \(history.source.name): it begins at index \(history.first), "
          + "and the earlier events are missing. Use an export without --range")
    }
    guard history.head > 0 else {
      throw Failure("cannot begin a cluster with \(history.source.name): it holds no event")
    }
  }

  /// Writes `log.new` and `identity.new` for a cluster with that first node.
  func writeNewFiles(
    _ first: NodeFile, of reader: HistoryReader, _ ca: KubernetesCA?, reason: String,
    report: (String) -> Void
  ) throws -> SeededCluster {
    let history = reader.history
    let identity = try NodeIdentity.loadOrCreate(in: directory.newIdentity)
    let (cluster, node) = try first.identity()
    guard let key = Basics.Digest(bytes: identity.keyDigest),
      let hash = try history.source.chainHash(at: history.head)
        .flatMap({ Basics.Digest(bytes: $0.bytes) })
    else { throw Failure("cannot begin a cluster: the key or the history has no digest") }
    let file = reader.log == nil ? try Self.digest(ofFile: origin) : nil
    var beginning = SeededCluster(
      cluster: cluster.description, node: settings.name, source: "", index: history.head, time: "",
      uncommitted: reader.log.map { $0.tip.lastIndex - min(history.head, $0.tip.lastIndex) } ?? 0)
    var members: [Member] = []
    var hadDatastore = false
    var settingFiles: Set<Basics.Digest> = []
    report("write the log of cluster \(cluster)")
    try history.restore(
      to: directory.newLog,
      as: LogIdentity(cluster: cluster.rawValue, node: node.rawValue),
      adding: { state, term in
        guard state.id == history.source.cluster else {
          throw Failure(
            "cannot begin a cluster with \(origin): it names cluster \(history.source.cluster), "
              + "but its events belong to cluster \(state.id)", .damaged)
        }
        beginning.source = state.id.description
        beginning.time = state.lastTime.rfc3339
        members = state.nodes.filter { $0.isActive && !$0.record.hasNoNodeKey }
        hadDatastore = state.datastore != nil
        settingFiles = state.setup.files
        try inherit(state.oldestAPIServerRelease)
        var imported = ClusterImported(
          cluster: cluster, first: InitialNodeFiles.firstNode(node, key: key, settings),
          source: state.id, sourceIndex: history.head, sourceHash: hash, file: file)
        imported.isRehearsal = restored?.isRehearsal == true
        if imported.isRehearsal { members = [] }
        let event = Event.clusterImported(imported)
        let envelope = Envelope(
          time: max(.now, state.lastTime), command: .generate(), fingerprint: 0,
          actor: "\(LocalClient.user)@\(settings.name)", reason: reason, event: event)
        // The first event of a cluster always has a term of its own.
        return Entry(
          index: history.head + 1, term: term + 1, kind: .change,
          change: ConfigurationChange(of: event, in: state), payload: envelope.encoded())
      },
      followedBy: { Self.firstEntries(of: restored, after: $0, term: $1, on: settings.name) },
      progress: { index in
        if index.isMultiple(of: 100_000) { report("written: \(index) of \(history.head) events") }
      })
    if hadDatastore {
      let datastore = try restored?.datastore ?? firstDatastore(besides: reader.log, report)
      try InitialNodeFiles.create(datastore, directory, for: node, founding: history.head + 1)
    }
    let succession = try Succession(
      members, history, goingOnAs: cluster, key: key,
      signedBy: restored?.signer ?? deadNode?.identity)
    try directory.write(try JSON.encode(succession), to: Succession.path(in: directory.newIdentity))
    if let ca { try KubernetesFiles(directory).storeInNewIdentity(ca) }
    if restored == nil {
      try takeOverSettingFiles(from: settingDirectory(of: reader), needed: settingFiles, report)
    }
    report("switch to it")
    try HookLedger.startCluster(cluster.description, after: history.head, directory)
    try restored?.install(in: directory)
    return beginning
  }

  /// An archived log has the files of its settings beside it.
  private func settingDirectory(of reader: HistoryReader) -> String? {
    deadNode?.directory.settingFiles ?? reader.log.map { $0.directory + "/files" }
  }

  /// Records the old cluster's release of Kubernetes, from which the new one may go on as in an
  /// upgrade.
  func inherit(_ release: KubernetesRelease?) throws(Failure) {
    guard let release else { return }
    try directory.write(
      Array("\(release)\n".utf8), to: DataDirectory.inheritedReleasePath(in: directory.newIdentity))
  }

  /// Returns the datastore with which the new cluster begins: that beside the old log, if it has
  /// one.
  private func firstDatastore(
    besides log: EventLog?, _ report: (String) -> Void
  ) throws(Failure) -> InitialNodeFiles.FirstDatastore {
    if let datastorePath = log.map({ $0.directory + "/datastore" }) {
      let option = deadNode?.directory.option ?? ""
      let advice =
        "Save what is intact with muster datastore export FILE\(option), and move that directory "
        + "aside. Then repeat the command, and load the file"
      GuardedLogReader.reportDamage(of: datastorePath, advice: advice)
      if let old = try StoredDatastore.open(datastorePath, in: directory, orElse: advice) {
        report("take over the objects of Kubernetes, up to revision \(old.store.revision)")
        return .copy(of: old)
      }
    }
    report(
      "warning: the objects of Kubernetes are not in \(origin). The datastore will refuse clients "
        + "until you load a backup on the running node: muster datastore import FILE")
    return .awaitsCopy(after: 0)
  }

  /// Returns the SHA-256 of a file.
  private static func digest(ofFile path: String) throws -> Basics.Digest? {
    let data = try Data(contentsOf: URL(filePath: path), options: .mappedIfSafe)
    return Basics.Digest(bytes: Array(SHA256.hash(data: data)))
  }
}
