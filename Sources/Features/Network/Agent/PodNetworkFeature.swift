package import FeatureKit
import Kubernetes
import Membership
import NodeKit
import Platform
import PodNetwork
import Rules

/// The network of the pods, NetworkPolicies, and the probes that try both.
package struct PodNetworkFeature: AgentFeature {
  private let agent: any NodeAccess
  private let shared = NetworkExchange()
  private let starting = StartingPods()
  private let policyParts = PolicyParts()

  package init(_ agent: any NodeAccess) { self.agent = agent }

  private var calls: NetworkCalls { NetworkCalls(agent: agent, shared: shared) }
  private var policies: PolicyCalls { PolicyCalls(agent: agent, parts: policyParts) }

  package func keepers(for lifetime: KeeperLifetime) -> [any Keeper] {
    guard case .components(let components) = lifetime, let id = agent.file.nodeID else { return [] }
    let policy = Shared<NodePolicy?>(nil)
    return [
      NetworkKeeper(node: id, cluster: agent.file.cluster, components: components, shared: shared),
      PodRangeKeeper(node: id, shared: shared, poll: calls.change) {
        try await calls.claim($0, in: $1, for: components)
      },
      EncryptionKeeper(
        node: id, components: components, calls: calls,
        pod: SystemProbeSender(in: ProbeNamespaces.pod, clock: agent.clock),
        machine: SystemProbeSender(in: nil, clock: agent.clock)),
      HandshakeKeeper(node: id, components: components, calls: calls),
      PolicyFetchKeeper(components: components, policy: policy, starting: starting) {
        try await policies.update(after: $0)
      },
      PolicyKeeper(
        components: components, firewall: KernelPolicyFirewall(components.node.directory),
        policy: policy, starting: starting, publish: policies.publish),
      ServiceRulesKeeper(components: components, shared: shared),
    ] + probes(of: id, beside: components)
  }

  /// Returns the keepers that find out whether pods work on this node.
  private func probes(of id: NodeID, beside components: any ComponentAccess) -> [any Keeper] {
    let machine = SystemProbeSender(in: nil, clock: agent.clock)
    let pod = SystemProbeSender(in: ProbeNamespaces.pod, clock: agent.clock)
    let pods = WaitingPods(
      on: components.node.name, kubernetes: agent.kubernetesAsKubelet, clock: agent.clock,
      logger: agent.logger)
    let own: [any Keeper] = [
      PodStartProbeKeeper(
        probeTargets: { await components.probeTargets }, waitingPods: pods.withoutSandbox,
        endWatch: pods.stop, signals: [components.readiness]),
      PodNetworkProbeKeeper(
        components: components, calls: calls, pod: pod, machine: machine,
        ownPods: OwnPodsProbe(name: components.node.name, pods: LeasedPods(), machine: machine),
        balancers: LocalLoadBalancers(agent),
        loadBalancerProbe: LoadBalancerProbe(
          name: components.node.name,
          outside: SystemProbeSender(in: ProbeNamespaces.outside, clock: agent.clock))),
      ServiceProbeKeeper(
        components: components, shared: shared, addresses: ClusterAddressWatch(agent), pod: pod),
    ]
    // A worker calls no kubelets.
    guard let node = try? agent.controlPlane("try members") else { return own }
    let members = MemberProbeKeeper(
      ownID: id, log: node,
      isPresent: {
        !agent.missesHeartbeats(of: $0.id) && node.observation?.isUnready($0.name) != true
      },
      address: { NodeAddress($0).preferring(agent.settings.peers).address }, sender: machine)
    return own + [members]
  }

  package func routes<Server: RouteServer>(on server: Server) -> [Server.Served] {
    [
      server.answer(API.ranges) { call in
        let known = try [.incarnation, .after].map { try call.query.number($0) ?? 0 }
        let change = try await calls.ranges(since: known)
        _ = try call.member
        return change
      },
      server.answer(API.probePeer) { call in
        guard let node = ProbingNode(call.query) else { return "" }
        return try await calls.name(ofProbed: node, by: call.member.id)
      },
      server.answer(API.probesAnswer) { call in
        ProbingNode(call.query).map(shared.answers) ?? false
      },
      server.answer(API.encryptionObstacle) { _ in try await WireGuardDevice.obstacle() ?? "" },
      server.answer(API.tryEncryptedPort) { call in
        try await calls.tryPort(call.body)
        return Nothing()
      },
      server.answer(API.policyRules) { call in
        let known = call.query[.version] ?? ""
        let update = try await policies.update(of: call.member.name, after: known)
        _ = try call.member
        return update
      },
      server.answer(API.guardPod) { call in
        try await starting.hold(call.body)
        return Nothing()
      },
      server.answer(API.policyVerdict) {
        try await policies.verdict(
          from: $0.query[.source] ?? "", to: $0.query[.destination] ?? "")
      },
    ]
  }
}
