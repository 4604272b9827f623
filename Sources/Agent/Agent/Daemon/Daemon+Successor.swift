// Runs on nodes of a cluster whose history another cluster continued. Control-plane nodes report
// the new cluster; workers move to it.
//
// A worker moves at once if the new cluster's first node has the address of a server that it knows.
// Otherwise it moves only after two minutes without contact to its own control plane, so that a
// test of a restore on some other machine takes no workers from a running cluster. It joins with a
// new key, since its old one is never admitted again. Its proxy keeps running, and its hooks are
// told of new API servers, not of a join: what runs beside muster on this machine should stay.

import AgentAPI
import Certificates
import EventLog
import FoundationEssentials
import Hooks
import Logging
import Membership
import NIOHTTP1
import NodeFiles
import Platform
import Projections
import Replication
import Synchronization

extension Daemon {
  /// Handles a notice that another cluster continues this one's history.
  /// - Parameter key: the key that the sender's connection proved.
  /// - Throws: `APIError` if the notice cannot be verified here.
  func handleSuccession(_ notice: SuccessionNotice, from key: Digest) throws -> SuccessionAnswer {
    let proof = notice.proof
    guard proof.key == key.description, proof.source == file.cluster, proof.cluster != file.cluster,
      UInt64(proof.cluster, radix: 16) != nil, let address = Address(notice.address),
      (try? NodeName.validate(notice.name)) != nil
    else { throw Routes.forbidden }
    switch mode {
    case .controlPlane(let node):
      let applied = node.appliedState.appliedIndex
      guard try proof.isProven(by: { $0 <= applied ? try node.log.chainHash(at: $0) : nil }) else {
        throw Routes.forbidden
      }
      let isNew = successions.withLock { known in
        defer { known.successor = (notice, MonotonicClock.now() + SuccessionState.expiry) }
        return known.successor?.notice.proof != proof
      }
      if isNew { logger.warning("\(notice.alert.text)") }
      return SuccessionAnswer(wantsInvitation: false)
    case .worker(let worker):
      let servers = worker.endpoints.servers
      guard proof.isSigned(byOneOf: Set(servers.compactMap { Digest($0.key) })) else {
        throw Routes.forbidden
      }
      let takesPlace = servers.contains { Address($0.cluster)?.host == address.host }
      guard takesPlace || worker.timeWithoutContact > .seconds(120) else {
        return SuccessionAnswer(wantsInvitation: false)
      }
      guard notice.connection != nil else { return SuccessionAnswer(wantsInvitation: true) }
      Task { await self.moveToSuccessor(notice, to: address) }
      return SuccessionAnswer(wantsInvitation: false)
    case .departed, .starting: throw Routes.forbidden
    }
  }

  /// Moves this worker to the new cluster.
  private func moveToSuccessor(_ notice: SuccessionNotice, to address: Address) async {
    do { try beginChange("the way to cluster \(notice.proof.cluster)") } catch { return }
    defer { endChange() }
    do {
      guard case .worker = mode, let connection = notice.connection,
        let server = Digest(notice.proof.key)
      else { return }
      let string = try JoinString(parsing: connection)
      // Reuses the identity of an earlier attempt, which may be a member already.
      let identity = try NodeIdentity.loadOrCreate(in: directory.newIdentity)
      let node = NodeID(ofKey: identity.keyDigest)
      var intent = JoinIntent(
        command: CommandID.generate().description, connection: connection, worker: true,
        certificate: [])
      intent.node = node.description
      var request = joinRequest(intent, token: string.token, role: .worker, dryRun: false)
      request.node = node.description
      request.follows = notice.proof.source
      let body = try JSON.encode(request)
      let client = ClusterClient(identity: identity, group: httpGroup)
      let answer: Result<[UInt8], any Error>
      do {
        answer = .success(
          try await client.call(
            .POST, "/v1/join", at: address, key: server, body: body, timeout: .seconds(15)))
      } catch {
        answer = .failure(error)
      }
      await client.shutdown()
      let admitted = try JSON.decode(JoinAnswer.self, answer.get())
      intent.answer = admitted
      try intent.save(directory)
      logger.notice(
        """
        this worker moves from cluster \(notice.proof.source) to \(notice.proof.cluster), which \
        continues its history
        """)
      await stopClusterServers()
      try await switchOver(
        intent, admitted, joinedBy: Self.digest(string.address + "/" + string.token).description,
        report: { _ in })
      try await startClusterServers()
    } catch {
      logger.warning("this worker cannot move to the cluster of \(notice.name): \(error)")
      // The answer is stored: a restart finishes the move.
      if case .starting = mode {
        end.finish(.failure(Failure.cannot("go on in another cluster", error)))
      }
    }
  }

  /// Replaces this node's key and certificate with those in `identity.new`. Hooks keep the list
  /// that they know.
  func takeUpIdentity(_ newFile: NodeFile, _ answer: JoinAnswer) async throws {
    let list = ((try? HookLedger.load(directory)) ?? nil)?.list
    try HookLedger.startCluster(
      newFile.cluster, after: nil, list: list ?? answer.endpoints, directory)
    // After a crash, they may already be in place.
    let isWaiting = directory.exists(directory.newIdentity + "/node.key")
    try newFile.save(directory, into: isWaiting ? directory.newIdentity : nil)
    try Formation.recover(directory)
    let identity = try NodeIdentity.load(from: directory.identity)
    state.withLock { $0.identity = identity }
    let oldClient = servers.withLock { servers in
      defer { servers.client = nil }
      return servers.client
    }
    await oldClient?.shutdown()
  }
}

extension NodeID {
  /// Creates the id of a key, the same for each attempt to join.
  fileprivate init(ofKey digest: [UInt8]) {
    self.init(max(1, digest.prefix(8).reduce(0) { $0 << 8 | UInt64($1) }))
  }
}
