// Asks the other nodes how they are, and whether they reach this one.

import Basics
import Kubernetes
import Membership
import NIOCore
import NIOPosix
import NodeKit
import Platform
import Transport

extension DoctorFactCollector {
  private struct ContactTarget: Sendable {
    var name: String
    var cluster: Address
    var datastore: Address?
    var key: Digest

    var address: NodeAddress { NodeAddress(name, at: cluster, key: key) }
  }

  private func targets(_ facts: DoctorFacts) -> [ContactTarget] {
    let own = facts.node.value?.nodeID
    if let state = facts.state, state.isFormed {
      return state.controlPlane.filter { $0.id != own }.map {
        ContactTarget(
          name: $0.name, cluster: $0.record.endpoints.cluster,
          datastore: $0.record.endpoints.datastore, key: $0.record.key)
      }
    }
    if facts.isControlPlane {
      // The log has not arrived yet, but the answer to the join has the other nodes' addresses.
      let stored = try? StoredIntroductions.load(directory)
      return (stored?.members ?? []).compactMap { MemberDirectory.Entry($0) }.map {
        ContactTarget(name: $0.name, cluster: $0.cluster, datastore: $0.datastore, key: $0.key)
      }
    }
    return (facts.worker.value?.list.servers ?? []).compactMap { server in
      guard let address = Address(server.cluster), let key = Digest(server.key) else { return nil }
      return ContactTarget(name: server.name, cluster: address, datastore: nil, key: key)
    }
  }

  func peers(_ facts: DoctorFacts) async -> [DoctorFacts.Peer] {
    let targets = targets(facts)
    // No peer can be asked without the key. `facts.identity` has the reason.
    guard !targets.isEmpty, let identity = try? NodeIdentity.load(from: directory.identity) else {
      return []
    }
    let client = ClusterClient(identity: identity, group: MultiThreadedEventLoopGroup.singleton)
    let isWorker = facts.isWorker
    let own = ownTarget(facts)
    let peers = await targets.mapAtOnce { await contact($0, client, asWorker: isWorker, own: own) }
    await client.shutdown()
    return peers
  }

  /// Returns where other nodes should reach this node; nil for a worker, or if no agent runs.
  private func ownTarget(_ facts: DoctorFacts) -> ReachRequest.Target? {
    guard let node = facts.node.value, node.role == .controlPlane, facts.agent != nil,
      let key = facts.identity.value
    else { return nil }
    if let record = facts.member?.record { return ReachRequest.Target(record) }
    let host = (try? Host(parsing: node.address))?.bracketed ?? node.address
    return ReachRequest.Target(
      name: node.name, key: key.description,
      addresses: [node.clusterPort, node.datastorePort].map { "\(host):\($0)" })
  }

  private func contact(
    _ target: ContactTarget, _ client: ClusterClient, asWorker: Bool, own: ReachRequest.Target?
  ) async -> DoctorFacts.Peer {
    async let datastoreProblem = datastoreProblem(target)
    async let returnPathProblem = returnPathProblem(own, target, client)
    var peer = DoctorFacts.Peer(
      name: target.name, cluster: target.cluster.description,
      datastore: target.datastore?.description)
    let answer = await TimeLimit.run(.milliseconds(2000)) {
      await asWorker
        ? self.ask(API.membershipState, of: target, client)
        : self.ask(API.replica, of: target, client)
    }
    switch answer {
    case nil: peer.problem = .init(text: "\(target.cluster) did not answer in time")
    case .problem(let problem): peer.problem = problem
    case .departed(let text): peer.departure = text
    case .answer(let bytes, let pending, let asked, let answered):
      peer.pending = pending
      if asWorker, let answer = try? JSON.decode(SelfAnswer.self, bytes) {
        peer.departure = answer.departure.map { "\($0.how) at index \($0.index) by \($0.actor)" }
        peer.alerts = answer.alerts ?? []
      } else if let answer = try? JSON.decode(ReplicaAnswer.self, bytes) {
        peer.version = answer.version
        peer.applied = answer.applied
        peer.fenceHook = answer.fenceHook
        peer.alerts = answer.alerts ?? []
        peer.clockError = .milliseconds(((answered - asked).wholeMilliseconds + 1) / 2)
        peer.clockOffset = answer.clock.map {
          Timestamp(milliseconds: $0) - asked - peer.clockError
        }
      }
    }
    peer.datastoreProblem = await datastoreProblem
    peer.returnPathProblem = await returnPathProblem
    return peer
  }

  /// Returns why a control-plane node cannot connect to this one; nil if it can or does not answer.
  private func returnPathProblem(
    _ own: ReachRequest.Target?, _ target: ContactTarget, _ client: ClusterClient
  ) async -> String? {
    guard let own else { return nil }
    let answer = await TimeLimit.run(.milliseconds(3000)) {
      // `contact` reports a peer that does not answer.
      try? await client.call(
        API.reach(ReachRequest(targets: [own])), at: target.address, timeout: .milliseconds(2800))
    }
    return (answer ?? nil)?.problems.values.first
  }

  private enum PeerAnswer: Sendable {
    case answer([UInt8], pending: String?, asked: Timestamp, answered: Timestamp)
    case departed(String)
    case problem(DoctorFacts.ConnectionProblem)
  }

  private func ask(_ route: API.Get<some Any>, of target: ContactTarget, _ client: ClusterClient)
    async
    -> PeerAnswer
  {
    // The client then knows the node's certificate, so the next request can measure its clock.
    // If the node does not answer, that next request reports it.
    let own = try? await client.call(
      API.membershipState, at: target.address, timeout: .milliseconds(1500))
    let asked = Timestamp.now
    do {
      let bytes = try await client.send(route, to: target.address, timeout: .milliseconds(1500))
      return .answer(
        bytes, pending: own?.pending, asked: asked, answered: Timestamp.now)
    } catch let error as APIError where error.code == .departed {
      return .departed(error.error)
    } catch {
      let isWrongKey = (error as? Failure)?.exitCode == .identity
      return .problem(.init(text: "\(error)", isWrongKey: isWrongKey))
    }
  }

  private func datastoreProblem(_ target: ContactTarget) async -> DoctorFacts.ConnectionProblem? {
    guard let address = target.datastore else { return nil }
    do {
      let certificate = try await PinnedProbe.fetchCertificate(
        HostPort(address.host.description, Int(address.port)), expectedFingerprint: nil,
        timeout: .milliseconds(1000))
      let key = try NodeIdentity.keyDigest(ofCertificate: certificate)
      guard key != target.key.bytes else { return nil }
      return .init(text: "\(address) has another key than in the log", isWrongKey: true)
    } catch {
      return .init(text: "\(ClusterClient.failure(of: error, address))")
    }
  }
}
