// Keeps incarnations apart, and lets the survivors of a recovery follow it.
//
// No link opens between nodes of different incarnations. The refusal tells the older node what it
// is now. A member archives its log and its datastore, which may have what the recovery gave up,
// and fetches both again. Any other node stops, as after a removal.

import AgentAPI
import EventLog
import Hooks
import Logging
import Membership
import NIOHTTP1
import NodeFiles
import NodeOptions
import Platform
import Raft
import Replication
import Schema
import Synchronization
import Transport

extension AppliedState {
  /// The newest recovery that this node knows, although its log may not have it yet.
  var recovery: RecoveryMark? {
    [directory.recovery, context.file.recovery].compactMap(\.self)
      .max { $0.incarnation < $1.incarnation }
  }

  /// Returns the refusal for a peer from before the newest recovery; nil for other peers.
  func fence(key bytes: [UInt8], greeting: [UInt8]) -> PeerAdmission? {
    let directory = directory
    guard let recovery, let key = Digest(bytes: bytes), let hello = try? Hello(decoding: greeting),
      hello.cluster == directory.cluster, hello.incarnation < recovery.incarnation
    else { return nil }
    func refuse(_ reply: (some Encodable)?) -> PeerAdmission {
      .refuse(
        reply: reply.flatMap { try? JSON.encode($0) } ?? [0],
        reason: "it is of incarnation \(hello.incarnation), before a recovery")
    }
    // Until the log here has the recovery, it is unknown who survived it.
    guard directory.recovery == recovery else { return refuse(RecoveryMark?.none) }
    func turnAway(_ departure: NodeFile.DepartureRecord) -> PeerAdmission {
      var departure = departure
      if let own = context.file.ownRecovery, own.index == departure.index, departure.isByRecovery {
        departure.keptRevision = own.revision
      }
      return refuse(departure)
    }
    if let departed = directory.departed(key) { return turnAway(.init(departed)) }
    let member = directory.member(key)
    if member?.role == .controlPlane { return refuse(recovery) }
    if let since = member?.since, since > recovery.index {
      return refuse(DemotionNotice(workerSince: since))
    }
    // It joined, or was promoted, by an event that is lost.
    return turnAway(.init(lostIn: recovery))
  }
}

extension Daemon {
  /// Handles a verified peer's notice that this node is a member of a newer incarnation.
  func learnOfRecovery(_ recovery: RecoveryMark, from peer: NodeID) async {
    // If this fails, the peer refuses the next link as well.
    guard case .controlPlane = mode else { return }
    do { try beginChange("the change to a recovered cluster") } catch { return }
    defer { endChange() }
    guard case .controlPlane(let node) = mode,
      recovery.incarnation > node.appliedState.recovery?.incarnation ?? 0,
      let entry = node.appliedState.directory.peers(without: NodeID(0)).first(where: {
        $0.id == peer
      })
    else { return }
    let answer: JoinAnswer
    do {
      let address = settings.addressOverride(for: entry.cluster, of: entry.name) ?? entry.cluster
      answer = try JSON.decode(
        JoinAnswer.self,
        try await client.call(
          .GET, "/v1/membership", at: address, key: entry.key, timeout: .seconds(5)))
      guard answer.cluster == file.cluster, answer.recovery == recovery else { return }
      try prepareRefetch(through: recovery.index, of: node.log.identity)
      try directory.requireRoomToArchive()
    } catch {
      return logger.warning("the cluster was recovered, but this node cannot follow yet: \(error)")
    }
    logger.notice(
      "the cluster was recovered: this node archives its log, and fetches everything again",
      metadata: ["index": "\(recovery.index)"])
    do {
      try await follow(recovery, answer)
    } catch {
      end.finish(.failure(Failure.cannot("follow the recovered cluster", error)))
    }
  }

  /// Creates an empty `log.new` that says what it lacks. The node then abstains until it has that:
  /// on the way, it passes old configurations in which it voted.
  private func prepareRefetch(through index: UInt64, of identity: LogIdentity) throws {
    try directory.removeNewLog()
    try EventLog.create(
      directory: directory.newLog, identity: identity,
      voteFile: VoteFile(term: 0, vote: 0, commit: index, boot: 0))
  }

  /// node.json comes after the log, so that the old log never runs in the new incarnation.
  private func follow(_ recovery: RecoveryMark, _ answer: JoinAnswer) async throws {
    await saveWaitingHookTriggers()
    await stopNode(keepsComponents: true)
    try IntroductionLetter(members: answer.members, chain: answer.introductions).save(directory)
    try replaceLog()
    for mark in [directory.datastoreMark, directory.datastoreDoubt] { try directory.remove(mark) }
    try HookLedger.changeRole(after: recovery.index - 1, directory)
    var newFile = file
    newFile.adopt(answer)
    newFile.ownRecovery = nil
    // The event that gave it its role may be lost, and its index used again.
    newFile.roleIndex = answer.index
    try newFile.save(directory)
    state.withLock { [newFile] in $0.file = newFile }
    try await startNode()
    await announceEndpoints()
  }
}
