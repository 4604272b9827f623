import Basics
import EventLog
import Kubernetes
import Logging
import Membership
import NodeKit
import Platform
import Transport

/// One run of a plan: what each step does, and what steps pass on to later ones.
struct ChangeRun {
  let change: NodeChange
  let runner: ChangeRunner
  let settings: AgentSettings
  let host: (any RoleHost)?
  let report: ProgressHandler

  var archivedLog: String?
  var keptRevision: UInt64?
  var datastore = InitialNodeFiles.FirstDatastore.later

  private var directory: DataDirectory { settings.dataDirectory }

  /// node.json as it is going to be.
  private var next: NodeFile {
    get throws { try change.applied(to: runner.file, settings) }
  }

  mutating func take(_ step: ChangeStep, isOptional: Bool = false) async throws {
    switch step {
    case .role(let step): try await host?.perform(step)
    case .log(let text, let metadata): runner.logger.notice("\(text)", metadata: metadata)
    case .optional(let step):
      do { try await take(step, isOptional: true) } catch {
        let verb = if case .removal = change { "stops" } else { "serves" }
        runner.logger.warning("\(error); this node \(verb) anyway")
      }
    case .commit: try commit(into: directory.identity, isOptional)
    case .commitIdentity: try commit(into: directory.newIdentity, isOptional)
    case .settle: try InitialNodeFiles.settle(directory)
    case .remove(let path): try directory.remove(path)
    case .removeTree(let path): try directory.removeTree(path)
    case .removeIdentity(let path): try InitialNodeFiles.removeIdentity(path, directory)
    case .removeNewLog: try directory.removeNewLog()
    case .requireRoomToArchive: try directory.requireRoomToArchive()
    case .archiveLog(let cluster, let cause, let keepsCA):
      archivedLog = try directory.archiveLog(
        of: cluster, before: cause, keepsCA: keepsCA)
    case .archiveOwnCluster(let cluster, let ca): try archiveOwnCluster(cluster, ca)
    case .createEmptyLog(let unlessLog):
      if unlessLog, directory.hasContent(directory.log) { return }
      try directory.removeTree(directory.newLog)
      try InitialNodeFiles.createLog(directory, for: try next, events: [])
    case .createLogLacking(let index):
      try directory.removeNewLog()
      let (cluster, node) = try runner.file.identity()
      try EventLog.create(
        directory: directory.newLog,
        identity: LogIdentity(cluster: cluster.rawValue, node: node.rawValue),
        voteFile: VoteFile(term: 0, vote: 0, commit: index, boot: 0))
    case .createRecoveredLog(let log): keptRevision = try await log.create(in: directory)
    case .useNewLog: try directory.move(directory.newLog, to: directory.log)
    case .noteRevision:
      guard directory.exists(directory.datastoreMark) else { return }
      var intent = try LeaveIntent.load(directory)
      let revision = intent?.revision ?? StoredObjects.examinedRevision(in: directory) ?? 0
      intent?.revision = revision
      try intent?.save(directory)
      datastore = .awaitsCopy(after: revision)
    case .formCluster(let path):
      try InitialNodeFiles.form(try next, settings, identity: path, datastore: datastore)
    case .fill(let fill): try fill()
    case .storeMembership(let answer, let withCA):
      if withCA, let certificate = answer.kubernetesCA {
        try KubernetesFiles(directory).store(certificate: certificate, key: answer.kubernetesKey)
      }
      try StoredIntroductions(members: answer.members, chain: answer.introductions).save(directory)
    case .storeBundle(let answer): try storeBundle(from: answer)
    case .storeWorkerState(let bytes):
      try directory.write(try bytes(), to: directory.workerState)
      try ProxyArguments.writeDefaults(directory)
    case .usePrograms(let path): try directory.usePrograms(path)
    case .removeCA: try KubernetesFiles(directory).remove()
    case .removeBackupKeys: try BackupKeyFiles(directory).remove()
    case .replaceCA(let new, let archivesRetired):
      if archivesRetired { try archiveCAs(except: new) }
      try KubernetesFiles(directory).replace(by: new)
    case .recordForHooks(let record): try record.store(for: try next, directory)
    }
  }

  private func commit(into path: String, _ isOptional: Bool) throws {
    try runner.commit(into: path, directory, isOptional: isOptional) {
      try change.applied(to: $0, settings, keptRevision: keptRevision)
    }
  }

  private func archiveOwnCluster(_ cluster: String, _ newCA: String?) throws {
    // An operator may have put the new cluster's CA here. A worker must not keep its key.
    let ca = try KubernetesFiles(directory).caPEM()?.certificate
    let isOwn = ca.map { !Self.haveCommonCertificate($0, newCA) } ?? false
    let path = try directory.archiveLog(of: cluster, before: .join, keepsCA: isOwn)
    if case .join(let intent, _) = change, intent.isUnused == true { return }
    guard let path else { return }
    report(ProgressLine(progress: "note: the data of this node's previous cluster is in \(path)"))
  }

  private static func haveCommonCertificate(_ one: String, _ other: String?) -> Bool {
    func certificates(_ text: String) -> Set<Substring> {
      Set(text.filter { !$0.isWhitespace }.split(separator: "-").filter { $0.count > 64 })
    }
    return !certificates(one).isDisjoint(with: certificates(other ?? ""))
  }

  /// Stores the files of a join answer before hooks that need them run. This node is already a
  /// member, so unusable files cause only a warning.
  private func storeBundle(from answer: JoinAnswer) throws {
    var bundle: JoinBundle?
    do throws(Failure) {
      bundle = try JoinBundle(answer.bundle ?? [])
    } catch {
      let warning =
        "the files from \(answer.name) were not stored: \(error). Correct bundle/ on that node, and"
        + " copy the files here by hand"
      runner.logger.warning("\(warning)")
      report(ProgressLine(progress: "warning: \(warning)"))
    }
    guard let bundle else { return try directory.removeTree(directory.received) }
    try bundle.store(directory)
    if !bundle.isEmpty {
      report(ProgressLine(progress: "receive \(counted(bundle.files.count, "file"))"))
    }
  }

  /// Copies the CAs that this node gives up to `archive/`. The new key stays out of it.
  private func archiveCAs(except new: KubernetesCA) throws {
    let own = try KubernetesFiles(directory).ca()
    for retired in own.parts where retired.fingerprint != new.fingerprint {
      let path = directory.newArchivePath("ca-retired")
      try directory.write(Array(retired.privateKeyPEM.utf8), to: path + "/ca.key")
      try directory.write(Array(retired.certificatePEM.utf8), to: path + "/ca.crt")
    }
  }
}
