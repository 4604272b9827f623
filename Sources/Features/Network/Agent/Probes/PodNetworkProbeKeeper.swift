import Basics
import FeatureKit
import Kubernetes
import Logging
import Membership
import NodeKit
import Platform
import PodNetwork
import Projections

/// Keeps trying what a pod of this node does in the network. At a failure it has the network
/// repaired, and then tries the tunnel or smaller packets.
struct PodNetworkProbeKeeper: Keeper {
  let condition = ConditionID.networkProbe
  let duty = "try the network of the pods"
  let components: any ComponentAccess
  let calls: NetworkCalls
  let pod: any ProbeSender
  let machine: any ProbeSender
  var ownPods: OwnPodsProbe
  let balancers: LocalLoadBalancers
  var loadBalancerProbe: LoadBalancerProbe
  var state = State()

  /// A search for the size takes some seconds, and a path does not change often.
  private static let searchInterval = Duration.seconds(30)
  /// A watch that has failed takes some time to come back.
  private static let listGracePeriod = Duration.seconds(60)

  /// What lasts from one pass to the next.
  struct State {
    var ledger = ProbeLedger()
    var turns = ProbeRotation(share: 2)
    var tunnel = TunnelAttempt()
    var ports = ProbePorts()
    var nextSearch = Instant.zero
    /// Whether the last pass has asked for a repair of the whole network.
    var wantsRepair = false
  }

  var signals: [VersionSignal] { [components.readiness] }
  var spacing: Duration { state.wantsRepair ? .seconds(1) : .zero }

  private var shared: NetworkExchange { calls.shared }
  private var clock: any ServiceClock { calls.agent.clock }
  private var logger: Logger { calls.logger }

  func stop() async {
    shared.answering.replace(by: [])
    shared.note(hasDeadService: false, by: condition)
    balancers.stop()
  }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let probeTargets = await components.probeTargets
    var isWaiting = probeTargets?.hasNetwork == true
    state.wantsRepair = false
    defer {
      pass.report(state.ledger, as: condition, isWaiting: isWaiting)
      let failedSteps = state.ledger.alerts.map { ProbeOutcome.failed($0).failedStep }
      shared.note(
        hasDeadService: failedSteps.contains { $0 == .service || $0 == .visitor }, by: condition)
      if probeTargets == nil { pass.skip() }
      pass.again(after: state.ledger.nextInterval(isWaiting: isWaiting))
    }
    let networks = shared.networks.value
    guard let probeTargets, isWaiting, let first = networks.first else { return closePorts() }
    do { try await state.ports.keepOpen(hasIPv6: networks.contains(where: \.isIPv6)) } catch {
      closePorts()
      askForRepair()
      throw Failure("the network checks cannot open their port: \(error)", .unreachable)
    }
    shared.answering.replace(by: networks)
    let peers = state.turns.choose(among: first.order, failing: state.ledger.failingNodes)
    for network in networks {
      let round = NetworkRound(
        name: pass.node, network: network, probeTargets: probeTargets, pod: pod, machine: machine,
        nameIfExpected: calls.nameIfExpected)
      let findings = await play(round, with: peers)
      // The second family always takes the tunnel.
      if network.isIPv6 == first.isIPv6,
        let decision = state.tunnel.decide(findings, at: clock.now)
      {
        await carryOut(decision, as: network.own)
      }
    }
    note(try await ownPods.attempt(), of: .init(.ownPods))
    isWaiting = probeTargets.isNetworkStarting || state.tunnel.isOpen
    note(await visit(probeTargets, &pass), of: .init(.visitor))
  }

  private mutating func visit(_ probeTargets: ProbeTargets, _ pass: inout KeeperPass) async
    -> ProbeOutcome
  {
    // Without an API server or kube-proxy, their own reports say why no Service answers.
    guard case .ready = probeTargets.service else { return .skipped }
    do {
      return await loadBalancerProbe.attempt(try balancers.loadBalancerPorts())
    } catch {
      let reason = "the LoadBalancers are not known: \(error)"
      pass.suspect(alert(about: reason, on: pass.node), gracePeriod: Self.listGracePeriod)
      return .skipped
    }
  }

  private mutating func closePorts() {
    shared.answering.replace(by: [])
    balancers.stop()
    state.ledger = ProbeLedger()
    state.ports = ProbePorts()
  }

  private mutating func note(_ outcome: ProbeOutcome, of subject: ProbeLedger.Subject) {
    if state.ledger.note(outcome, of: subject, at: clock.now) { askForRepair() }
  }

  private mutating func askForRepair() {
    state.wantsRepair = true
    shared.probeRequests.withLock { $0.repair = true }
  }

  private mutating func play(_ round: NetworkRound, with peers: Set<NodeID>) async
    -> TunnelAttempt.Findings
  {
    let network = round.network
    var findings = TunnelAttempt.Findings()
    for (subject, outcome) in await round.outcomes(with: peers) {
      note(outcome, of: subject)
      guard let peer = subject.node.flatMap({ network.peers[$0] }), outcome != .skipped else {
        continue
      }
      let isReached = outcome.failedStep != .pods
      if peer.isDirect {
        findings.directPasses = findings.directPasses || isReached
        findings.directFails = findings.directFails || !isReached
      } else {
        findings.tunnelPasses = findings.tunnelPasses || isReached
      }
      let attempts = state.ledger.streaks[subject]?.attempts ?? 0
      if outcome.failedStep == .fullSize, attempts > 1, clock.now >= state.nextSearch {
        await fitPackets(to: peer, round)
        state.nextSearch = clock.now + Self.searchInterval
      }
    }
    // If this machine forwards nothing, the tunnel is no better.
    let outside = ProbeLedger.Subject(.outside, isIPv6: network.isIPv6)
    if state.ledger.streaks[outside] != nil { findings.directFails = false }
    return findings
  }

  private func fitPackets(to peer: ProbedNetwork.Peer, _ round: NetworkRound) async {
    guard !round.network.smallerMTUs.isEmpty else { return }
    let size = await PathSize.largest(in: round.network.smallerMTUs) {
      await round.echoes(peer.address, size: $0, limit: .milliseconds(400))
    }
    guard let size else { return }
    logger.warning("the way to other nodes loses larger packets, so pods now send \(size) bytes")
    shared.probeRequests.withLock { requests in
      requests.repair = true
      requests.mtu = size
    }
  }

  private func carryOut(_ decision: TunnelAttempt.Decision, as own: NodeRange) async {
    switch decision {
    case .take: logger.warning("no direct route reaches other nodes' pods; the tunnel is tried")
    case .keep: return logger.info("the tunnel works, and this node keeps it")
    case .giveUp: logger.warning("the tunnel does not work either; routes are direct again")
    }
    do {
      try TunnelChoice(calls.directory).set(decision == .take)
      guard let ranges = await components.networkRequirements.ranges else { return }
      try await calls.claim(own, in: ranges, for: components)
    } catch {
      logger.warning("the choice of the tunnel is not recorded yet: \(error)")
    }
  }
}
