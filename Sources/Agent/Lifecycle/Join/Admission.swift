package import Basics
import Logging
package import Membership
package import NodeKit
import Platform
import Replication

/// The steps of the server that a machine asks to join. `AdmissionRules` decide.
package struct Admission: Sendable {
  private let node: any AdmissionAccess

  package init(_ node: any AdmissionAccess) { self.node = node }

  /// Admits a machine, or answers its dry run.
  /// - Parameter key: the key that its connection proved.
  package func admit(_ request: JoinRequest, key: Digest) async throws -> JoinAnswer {
    let replica = try node.replica(to: "admit nodes")
    let candidate = try Candidate(request, key: key)
    guard let id = CommandID(request.command) else { throw Failure.missingCommandID }
    return try await addingAdvice { try await admit(candidate, id: id, on: replica) }
  }

  /// Throws the refusal of a MicroK8s worker, if the rules of admission have one.
  package func requireAdmissible(microK8s record: NodeRecord, secret: Digest) async throws {
    let cluster = try await node.replica(to: "admit nodes").cluster()
    _ = try await rules(for: Candidate(microK8s: record, secret: secret), in: cluster).plan()
  }

  private func admit(_ candidate: Candidate, id: CommandID, on replica: any ReplicaAccess)
    async throws -> JoinAnswer
  {
    let rules = await rules(for: candidate, in: replica.cluster())
    let plan = try rules.plan()

    // A node joins with its whole bundle or not at all, so the bundle is read first.
    let bundle: OfferedBundle
    do { bundle = try node.bundle(for: candidate.record.role, to: "join") } catch
      where rules.isMember && plan == .admit
    {
      throw AdmissionMessages.admittedWithoutAnswer(on: node.name, error)
    }
    let proposal = proposal(id, for: candidate, with: bundle, in: rules.cluster)
    let refusal = await replica.expectedRefusal(of: proposal)
    if plan != .admit, let refusal { throw refusal }
    // A node that is refused anyway gets that reason, and not that its address is unreachable.
    let mustBeReached = !rules.isMember && !candidate.isFollowing && refusal == nil

    switch plan {
    case .demandPrograms: throw AdmissionMessages.programsNotFetched
    case .answerDryRun(let programs):
      let peers = await Reachability(node).peersInContact(replica)
      let warning = try rules.judge(mustBeReached ? await reach(candidate, with: peers) : .init())
      var answer = try dryRunAnswer(for: candidate, inContactWith: peers)
      answer.warning = warning
      answer.programs = programs?.description
      answer.hasNetwork = rules.cluster.setup.has(.network) ? true : nil
      answer.isEncrypted = rules.isEncrypted ? true : nil
      answer.proxyMode = rules.cluster.setup["\(Component.proxy.rawValue).proxy-mode"]
      return answer
    case .admit:
      let peers = mustBeReached ? await Reachability(node).peersInContact(replica) : []
      let warning = try rules.judge(mustBeReached ? await reach(candidate, with: peers) : .init())
      var answer = try await record(candidate, by: proposal, on: replica)
      answer.warning = warning
      answer.bundle = bundle.files
      return answer
    }
  }

  /// Observes what the rules need to know.
  private func rules(for candidate: Candidate, in cluster: Cluster) async -> AdmissionRules {
    var observed = AdmissionRules.Observations(now: node.clock.wall)
    observed.runsKubernetes = node.settings.kubernetes != nil
    // A member that has moved does not answer at its old address, so silence is no refusal.
    if let known = cluster.activeNode(key: candidate.record.key)?.record,
      known.endpoints.cluster != candidate.record.endpoints.cluster
    {
      observed.hasOriginalElsewhere = await node.isRunning(known.key, at: known.endpoints.cluster)
    }
    return AdmissionRules(candidate: candidate, cluster: cluster, observed: observed)
  }

  private func proposal(
    _ id: CommandID, for candidate: Candidate, with bundle: OfferedBundle, in cluster: Cluster
  )
    -> Request
  {
    let token = cluster.token(secret: candidate.secret)?.token.id
    let join = Command.Join(
      node: candidate.record, secret: candidate.secret, replaces: candidate.request?.replaces,
      bundle: bundle.digest)
    return Request(
      id: id, command: .join(join),
      actor: token.map { "token \($0)" } ?? candidate.record.name)
  }

  /// Tries to reach the candidate: from this node and, unless it is a worker, from the peers.
  private func reach(_ candidate: Candidate, with peers: [MemberDirectory.Entry]) async
    -> Reachability.Findings
  {
    let reachability = Reachability(node)
    let target = ReachRequest.Target(candidate.record)
    let isWorker = candidate.record.role == .worker
    async let own = reachability.reach([target])
    var findings = await reachability.ask(
      isWorker ? [] : peers.map { NodeAddress($0) }, toReach: [target])
    findings.problems.insert(contentsOf: await own.problems.values, at: 0)
    if isWorker, let problem = findings.problems.first {
      node.logger.warning("a joining node is unreachable: \(problem)")
    }
    return findings
  }

  private func dryRunAnswer(for candidate: Candidate, inContactWith peers: [MemberDirectory.Entry])
    throws -> JoinAnswer
  {
    var answer = try node.joinAnswer(for: candidate.record, index: 0)
    let inContact = Set(peers.map(\.id.description) + [node.file.node])
    for place in answer.members.indices {
      answer.members[place].isInContact = inContact.contains(answer.members[place].node)
    }
    return answer
  }

  /// Has the leader append `node.joined`, which spends the token.
  private func record(_ candidate: Candidate, by proposal: Request, on replica: any ReplicaAccess)
    async throws -> JoinAnswer
  {
    let record = candidate.record
    let index = try await replica.submit(proposal, timeout: .seconds(10)).appended().first
    await replica.waitForEvent(after: index - 1, timeout: .seconds(5))
    guard let member = await replica.cluster().activeNode(key: record.key) else {
      guard let gone = replica.memberDirectory.departed(record.key) else {
        throw AdmissionMessages.notAppliedYet
      }
      throw APIError.departed(NodeFile.DepartureRecord(gone))
    }
    // The recorded role decides what the node receives, and not the role that it asks for.
    guard record.role == .worker || member.isControlPlane else { throw APIError.forbidden }
    do { return try node.joinAnswer(for: record, index: index) } catch {
      throw AdmissionMessages.admittedWithoutAnswer(on: node.name, error)
    }
  }
}
