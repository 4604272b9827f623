package import Basics
import EventLog
import Lifecycle
import Logging
import Membership
package import NodeKit
import Platform
import Projections
import Transport

/// Runs on nodes of a cluster whose history another cluster continued. Control-plane nodes report
/// the new cluster; workers move to it.
///
/// A worker moves at once if the new cluster's first node has the address of a server that it
/// knows. Otherwise it moves only after two minutes without contact to its own control plane, so
/// that a test of a restore on some other machine takes no workers from a running cluster. It joins
/// with a new key, since its old one is never admitted again. Its proxy keeps running, and its
/// hooks are told of new API servers, not of a join: what runs beside muster on this machine should
/// stay.
package struct ClusterSuccession: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Handles a notice that another cluster continues this one's history.
  /// - Parameter key: the key that the sender's connection proved.
  /// - Throws: `APIError` if the notice cannot be verified here.
  package func handleSuccession(_ notice: SuccessionNotice, from key: Digest) throws
    -> SuccessionAnswer
  {
    let proof = notice.proof
    guard proof.key == key.description, proof.source == file.cluster, proof.cluster != file.cluster,
      UInt64(proof.cluster, radix: 16) != nil, let address = Address(notice.address),
      (try? NodeName.validate(notice.name)) != nil
    else { throw APIError.forbidden }
    switch mode {
    case .controlPlane(let node):
      let applied = node.appliedState.appliedIndex
      guard try proof.isProven(by: { $0 <= applied ? try node.log.chainHash(at: $0) : nil }) else {
        throw APIError.forbidden
      }
      let end = MonotonicClock.now() + SuccessionState.expiry
      let previous = agent.succession.withLock { exchange(&$0.successor, with: (notice, end)) }
      if previous?.notice.proof != proof { logger.warning("\(notice.alert.text)") }
      return SuccessionAnswer(wantsInvitation: false)
    case .worker(let worker):
      let servers = worker.endpoints.servers
      guard proof.isSigned(byOneOf: Set(servers.compactMap { Digest($0.key) })) else {
        throw APIError.forbidden
      }
      let takesPlace = servers.contains { Address($0.cluster)?.host == address.host }
      guard takesPlace || worker.timeWithoutContact > .seconds(120) else {
        return SuccessionAnswer(wantsInvitation: false)
      }
      guard notice.connection != nil else { return SuccessionAnswer(wantsInvitation: true) }
      agent.tasks.start { await moveToSuccessor(notice, to: address) }
      return SuccessionAnswer(wantsInvitation: false)
    case .departed, .starting: throw APIError.forbidden
    }
  }

  /// Moves this worker to the new cluster.
  private func moveToSuccessor(_ notice: SuccessionNotice, to address: Address) async {
    guard (try? changes.begin(.move(toCluster: notice.proof.cluster))) != nil else { return }
    defer { changes.end() }
    do {
      guard case .worker = mode, let connection = notice.connection,
        let server = Digest(notice.proof.key)
      else { return }
      let string = try JoinString(parsing: connection)
      // Reuses the identity of an earlier attempt, which may be a member already.
      let identity = try NodeIdentity.loadOrCreate(in: directory.newIdentity)
      let join = LocalJoin(
        connection: connection, worker: true, dryRun: false, replaces: nil, timeoutSeconds: 0)
      var intent = JoinIntent(join, certificate: [])
      intent.node = NodeID(ofKey: identity.keyDigest).description
      var request = try agent.acting.joinRequest(for: intent, token: string.token, isDryRun: false)
      request.follows = notice.proof.source
      let client = ClusterClient(identity: identity, group: httpGroup)
      let admitted: JoinAnswer
      do {
        let first = NodeAddress(notice.name, at: address, key: server)
        admitted = try await client.call(API.admit(request), at: first, timeout: .seconds(15))
      } catch {
        await client.shutdown()
        throw error
      }
      await client.shutdown()
      intent.answer = admitted
      try intent.save(directory)
      logger.notice(
        """
        this worker moves from cluster \(notice.proof.source) to \(notice.proof.cluster), which \
        continues its history
        """)
      try await agent.apply(.join(intent, admitted))
      agent.announceEndpoints()
    } catch {
      logger.warning("this worker cannot move to the cluster of \(notice.name): \(error)")
    }
  }
}

extension NodeID {
  /// Creates the id of a key, the same for each attempt to join.
  fileprivate init(ofKey digest: [UInt8]) {
    self.init(max(1, digest.prefix(8).reduce(0) { $0 << 8 | UInt64($1) }))
  }
}
