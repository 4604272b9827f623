// Repairs a log that is damaged or has lost its end, on a stopped node.
//
// Nothing is deleted or truncated. The damaged log is set aside, and a new one replaces it with
// all events whose hashes can be verified. The new log keeps the term, the vote, the boot number
// and the last known index. If the node has peers, it then abstains until it has fetched the
// missing events. If it has none, the missing events are lost, and the operator must confirm that.

package import Basics
import EventLog
import Membership
package import NodeKit
import Platform
import Raft
import Replication

/// The diagnosis and the repair of a stopped node's log.
package struct Repair: Sendable {
  private let directory: DataDirectory
  /// Keeps an agent from starting as long as this value exists.
  private let lock: AgentLock?
  private let identity: LogIdentity
  let examination: LogExamination
  private let voteFile: VoteFile
  /// The index through which events are known to be committed.
  private let committed: UInt64
  /// The last index that this node is known to have had.
  private let lastKnownIndex: UInt64
  /// The other control-plane nodes, according to the intact events and the node's letter.
  let peerNames: [String]
  /// Whether the intact events end while the cluster had one control-plane node, although it has
  /// more now. None is kept then: no agent starts with a log that lacks events and has no peer.
  private let endsBeforePeers: Bool

  /// Examines the whole log of a stopped node without changing it.
  /// - Parameter locks: false for a diagnosis, which must not keep an agent from starting.
  /// - Throws: `Failure` if an agent runs there, if there is no log, or if the node's vote is
  ///   lost.
  package init(of directory: DataDirectory, locks: Bool = true) throws {
    try directory.requireReadable()
    guard directory.exists(directory.path) else {
      throw Failure("cannot repair \(directory.path): there is no such data dir")
    }
    try directory.prepare()
    self.directory = directory
    lock = locks ? try AgentLock(directory, to: "repair") : nil
    guard let file = try NodeFile.load(directory), let cluster = file.clusterID,
      let node = file.nodeID
    else { throw Failure("cannot repair \(directory.path): no node was ever started there") }
    guard file.role == .controlPlane else {
      throw Failure("there is nothing to repair: \(file.name) is a worker, which keeps no log")
    }
    guard directory.hasContent(directory.log), !directory.hasUnfinishedMove else {
      throw Failure(
        directory.exists(directory.newLog) || directory.hasUnfinishedMove
          ? "there is nothing to repair: start the agent, it puts the new log in its place"
          : "cannot repair: \(directory.log) is missing, and with it the record of this node's "
            + "votes, so it must not start again as the same node: "
            + "\(Self.rejoinAdvice(file, directory))", .damaged)
    }
    identity = LogIdentity(cluster: cluster.rawValue, node: node.rawValue)
    if let owner = directory.foreignLogDescription(for: file) {
      throw Failure(
        "cannot repair: \(owner). Nothing was changed; put this node's own log in its place, "
          + "from \(directory.retiredData) or from a backup. If there is none: "
          + Self.rejoinAdvice(file, directory), .damaged)
    }
    examination = try LogExamination.run(directory.log, isWhole: true)
    guard let promised = try Self.recoverVoteFile(directory.log, examination) else {
      throw Failure(
        "cannot repair: \(examination.damage ?? "the log is damaged"), and the record of this "
          + "node's votes is lost, so it must not start again as the same node: "
          + Self.rejoinAdvice(file, directory), .damaged)
    }
    self.voteFile = promised
    committed = try examination.metadata?.commit ?? Self.readVoteFile(directory.log)?.commit ?? 0
    lastKnownIndex = promised.commit
    let state = try Self.state(in: directory, through: examination.intactThrough)
    let members = try StoredIntroductions.load(directory).directory(of: cluster, for: node)
    // An earlier node may have had this node's name.
    peerNames = members.updated(with: state).peers(without: node).map(\.name).filter {
      $0 != file.name
    }
    endsBeforePeers = !peerNames.isEmpty && state.controlPlane.count == 1
  }

  private static func rejoinAdvice(_ file: NodeFile, _ directory: DataDirectory) -> String {
    "muster recover\(directory.option) says how \(file.name) joins again. If it was the only "
      + "node, restore a backup, or start a new cluster with an export of its history: "
      + "muster import FILE --seed\(directory.option)"
  }

  /// Returns the last known vote state; nil if it is lost. The vote file covers every vote that
  /// was sent. The log's metadata has no checksum, so it replaces only a missing vote file. It may
  /// still know a later last index.
  private static func recoverVoteFile(
    _ log: String, _ found: LogExamination
  ) throws(Failure) -> VoteFile? {
    let claim = found.metadata
    guard var promised = try readVoteFile(log) ?? claim.map(\.voteFile) else { return nil }
    do throws(LogError) {
      // A flipped bit could make `last` huge, so it is limited by the size of the file.
      let size = try EventLog.dataSize(of: log)
      let last = min(claim?.last ?? 0, found.intactThrough.saturatingAdd(UInt64(size / 24)))
      promised.commit = max(promised.commit, claim?.lostThrough ?? 0, last, found.intactThrough)
      return promised
    } catch {
      throw Failure(error)
    }
  }

  /// Returns the content of the vote file.
  private static func readVoteFile(_ log: String) throws(Failure) -> VoteFile? {
    do throws(LogError) {
      return try EventLog.voteFile(of: log)
    } catch {
      throw Failure(error)
    }
  }

  private static func state(in directory: DataDirectory, through last: UInt64) throws -> Cluster {
    var cluster = Cluster()
    guard last > 0 else { return cluster }
    try DamagedLog(directory: directory.log).forEach(from: 1, through: last) { entry, _ in
      if let problem = cluster.evolve(try RecordedEvent(decoding: entry)) {
        throw Failure("cannot repair: event \(entry.index) has no effect: \(problem)", .damaged)
      }
      return true
    }
    return cluster
  }

  // MARK: Diagnosis

  /// Whether nothing is damaged or missing.
  package var isSound: Bool { examination.damage == nil && missingCount == 0 }

  /// Whether an agent can start with this log, and fetch what it lacks.
  private var isUsable: Bool {
    examination.damage == nil && (isSound || !peerNames.isEmpty && !endsBeforePeers)
  }

  /// The number of events that this node had and that its log lacks.
  private var missingCount: UInt64 {
    lastKnownIndex - min(lastKnownIndex, examination.intactThrough)
  }

  private var keptEvents: String {
    examination.intactThrough == 0
      ? "no event"
      : (examination.isAtLeast ? "at least " : "") + "events 1 to \(examination.intactThrough)"
  }

  /// The lines of the diagnosis.
  package var text: String {
    var lines = ["log         \(directory.log)"]
    lines.append("damage      \(examination.damage ?? "none")")
    lines.append(
      "whole       "
        + (examination.intactThrough == 0 ? "nothing" : "\(keptEvents), each proven by its hash"))
    // The end of a log that cannot be opened is unknown.
    let lost =
      missingCount == 0
      ? "nothing known"
      : (examination.metadata == nil ? "at least " : "")
        + "events \(examination.intactThrough + 1) to \(lastKnownIndex)"
    lines.append("missing     \(lost)")
    lines.append(
      "promised    term \(voteFile.term), vote "
        + (voteFile.vote == 0 ? "for nobody" : "for \(NodeID(voteFile.vote))")
        + ", boot \(voteFile.boot)")
    lines.append(
      "others      \(peerNames.isEmpty ? "none known" : peerNames.joined(separator: ", "))")
    return lines.map { $0 + "\n" }.joined()
  }

  /// What the operator can do, or why nothing is possible.
  package var advice: String {
    if isSound { return "The log is sound: there is nothing to repair." }
    if !peerNames.isEmpty {
      let kept = endsBeforePeers ? "no event" : keptEvents
      return isUsable
        ? "There is nothing to repair: start the agent. It has no vote until it has fetched what "
          + "is missing from \(peerNames.joined(separator: ", "))."
        : "With --yes the log is set aside and a new one begins with \(kept). The agent "
          + "then has no vote until it has fetched what is missing from "
          + "\(peerNames.joined(separator: ", "))."
    }
    guard examination.intactThrough > 0 else {
      let path = directory.path
      return "No event can be kept, and there is no other server to fetch them from. "
        + "Restore the log from a backup. Otherwise move \(path) aside. An export or another "
        + "node's data directory can start a new cluster: muster import FILE "
        + "--seed\(directory.option); without either, start the agent."
    }
    return "There is no other server to fetch what is missing from. With --yes "
      + "--keep-prefix \(keptEvents) are kept, and "
      + (missingCount == 0
        ? "no known event is lost." : "\(missingCount) events are lost for good.")
  }

  /// The exit code of the diagnosis.
  package var exitCode: ExitStatus { isUsable ? .success : .damaged }

  // MARK: Repair

  /// Sets the log aside and puts a new one in its place.
  /// - Parameter keepsPrefix: gives up the missing events. Allowed only if no other node may have
  ///   them.
  /// - Returns: the new path of the old log.
  /// - Throws: `Failure` if the repair is not possible.
  package func perform(keepsPrefix: Bool) throws -> String {
    guard !isUsable else { throw Failure(advice) }
    guard peerNames.isEmpty || !keepsPrefix else {
      throw Failure(
        "--keep-prefix gives up the missing events, but \(peerNames.joined(separator: ", ")) "
          + "may have them. Repeat the command without it; the node then fetches them")
    }
    guard !peerNames.isEmpty || (keepsPrefix && examination.intactThrough > 0) else {
      throw Failure(advice, .damaged)
    }
    try directory.removeNewLog()
    do {
      try EventLog.rebuild(
        directory.log, as: directory.newLog, of: identity,
        through: endsBeforePeers ? 0 : examination.intactThrough, committed: committed,
        voteFile: voteFile, canVote: keepsPrefix)
    } catch let fault as LogError {
      throw Failure(fault)
    }
    try directory.requireRoomToArchive()
    try directory.move(directory.log, to: directory.logInRepair)
    return try Self.finish(in: directory) ?? directory.logInRepair
  }

  /// Puts the new log in its place, with the old one's objects. Every step can be repeated.
  /// - Returns: the new path of the old log; nil if no repair is in progress.
  @discardableResult
  static func finish(in directory: DataDirectory) throws(Failure) -> String? {
    guard directory.exists(directory.logInRepair) else { return nil }
    if directory.exists(directory.newLog) {
      try directory.move(directory.newLog, to: directory.log)
    }
    let objects = directory.logInRepair + "/datastore"
    if directory.hasContent(objects) { try directory.move(objects, to: directory.datastore) }
    let aside = directory.unusedPath("\(directory.log).damaged-\(Timestamp.now.compact)")
    try directory.move(directory.logInRepair, to: aside)
    return aside
  }
}

extension LogExamination.Metadata {
  fileprivate var voteFile: VoteFile {
    VoteFile(term: term, vote: vote, commit: commit, boot: boot)
  }
}

extension Timestamp {
  /// `20261024T031200Z`, for file names.
  package var compact: String { rfc3339.filter { $0 != "-" && $0 != ":" } }
}

extension UInt64 {
  fileprivate func saturatingAdd(_ other: UInt64) -> UInt64 {
    let (sum, overflow) = addingReportingOverflow(other)
    return overflow ? .max : sum
  }
}
