import Basics
import FeatureKit
import Kubernetes
import Membership
import NodeKit
import Platform
import PodNetwork
import Projections

/// On a control-plane node, keeps connecting to the kubelets and agents of the others, in turn.
struct MemberProbeKeeper: Keeper {
  let condition = ConditionID.memberProbeKeeper
  let duty = "try the other nodes"
  let ownID: NodeID
  let log: any ClusterLog
  /// Returns whether a machine is up, as far as its heartbeats and its Node tell.
  let isPresent: @Sendable (Member) -> Bool
  /// Returns where this node calls a member's agent.
  let address: @Sendable (Member) -> Address
  let sender: any ProbeSender
  var ledger = ProbeLedger()
  var turns = ProbeRotation(share: 16)
  /// The log at one index, and the members to try then.
  var version: UInt64?
  var cluster = Cluster()
  var others: [NodeID] = []

  /// With either flag, a kubelet listens elsewhere.
  private static let listeningFlags = ["kubelet.port", "kubelet.address"]

  mutating func pass(_ pass: inout KeeperPass) async {
    if case let applied = log.applied.version, applied != version {
      version = applied
      cluster = await log.cluster()
      let members = cluster.nodes.filter { $0.id != ownID && $0.isActive && $0.runs(.kubelet) }
      others = cluster.setup[\.probes] ? members.map(\.id) : []
      if others.isEmpty { ledger = ProbeLedger() }
    }
    let chosen = turns.choose(among: others, failing: ledger.failingNodes)
    for (subject, outcome) in await outcomes(with: chosen, in: cluster) {
      ledger.note(outcome, of: subject, at: pass.clock.now)
    }
    for alert in ledger.alerts { pass.report(alert) }
    if others.isEmpty { pass.skip() }
    pass.again(after: ledger.nextInterval())
  }

  private func outcomes(with ids: Set<NodeID>, in cluster: Cluster) async
    -> [ProbeLedger.Subject: ProbeOutcome]
  {
    await withTaskGroup(of: (ProbeLedger.Subject, ProbeOutcome).self) { attempts in
      for id in ids {
        for step in [ProbeStep.kubelet, .agent] {
          attempts.addTask { (.init(step, of: id), await outcome(of: step, at: id, in: cluster)) }
        }
      }
      return await attempts.reduce(into: [:]) { $0[$1.0] = $1.1 }
    }
  }

  private func outcome(of step: ProbeStep, at id: NodeID, in cluster: Cluster) async -> ProbeOutcome
  {
    guard let member = cluster.node(id), member.isActive, let own = cluster.node(ownID),
      cluster.setup.failover.outages[id] == nil, isPresent(member),
      step == .agent || listensAsUsual(id, in: cluster)
    else { return .skipped }
    let agent = address(member)
    if case .name = agent.host { return .skipped }
    let port = step == .agent ? agent.port : ComponentNode.kubeletPort
    do throws(Failure) {
      try await sender.knock(at: agent.host, port: port)
      return .passed
    } catch {
      var probe = FailedProbe(step, from: own.name, to: member.name)
      let source = own.record.endpoints.cluster.host
      probe.source = AddressRange("\(source)/0") == nil ? nil : "\(source)"
      probe.port = port
      return .failed(probe.alert("\(error) at \(agent.host.bracketed):\(port)", about: id))
    }
  }

  private func listensAsUsual(_ id: NodeID, in cluster: Cluster) -> Bool {
    let own = cluster.setup.ownFlags[id]?.value.map(\.key) ?? []
    return Self.listeningFlags.allSatisfy { cluster.setup[$0] == nil && !own.contains($0) }
  }
}
