import AgentAPI
import Components
import Logging
import Membership
import NodeRuntime
import Platform
import PodNetwork
import Probes
import Projections

/// Keeps trying what a pod of this node does in the network. At a failure it has the network
/// repaired, and then tries the tunnel or smaller packets.
struct PodNetworkProbe: NodeService {
  let name: String
  let demand: @Sendable () async -> ProbeDemand?
  let desk: NetworkDesk
  let pod: any ProbeSender
  let machine: any ProbeSender
  let nameIfExpected: @Sendable (NodeID) async -> String?
  /// Takes the tunnel for all peers, or gives it up.
  let setTunnel: @Sendable (Bool, NodeRange) async throws -> Void
  let board: ProbeBoard
  let clock: any ServiceClock
  let logger: Logger

  /// A search for the size takes some seconds, and a path does not change often.
  private static let searchInterval = Duration.seconds(30)

  private struct State {
    var ledger = ProbeLedger()
    var turns = ProbeTurns(share: 2)
    var tunnel = TunnelAttempt()
    var ports = ProbePorts()
    var nextSearch = Duration.zero
  }

  func run() async {
    var state = State()
    var ownPods = OwnPodsProbe(name: name, pods: LeasedPods(), machine: machine, logger: logger)
    var pause = Duration.zero
    while await clock.sleep(pause) {
      let demand = await demand()
      var isWaiting = demand?.hasNetwork == true
      if let demand, isWaiting, let network = desk.network.value, openPorts(&state) {
        board.answer { network.peers[$0] != nil }
        let round = NetworkRound(
          name: name, network: network, demand: demand, pod: pod, machine: machine,
          nameIfExpected: nameIfExpected)
        await play(round, &state)
        note(await ownPods.attempt(), of: .init(.ownPods), &state)
        isWaiting = demand.isNetworkStarting || state.tunnel.isOpen
      } else {
        board.answer { _ in false }
        state.ledger = ProbeLedger()
        state.ports = ProbePorts()
      }
      let report = ComponentsAnswer.Probes(
        isPending: isWaiting || state.ledger.isUndecided, failures: state.ledger.alerts)
      board.post(demand == nil ? nil : report, from: .podNetwork)
      pause = state.ledger.pause(isWaiting: isWaiting)
    }
    board.answer { _ in false }
    board.post(nil, from: .podNetwork)
  }

  private func openPorts(_ state: inout State) -> Bool {
    do {
      try state.ports.keepOpen()
      return true
    } catch {
      logger.debug("the probes have no place: \(error)")
      desk.orders.withLock { $0.repair = true }
      return false
    }
  }

  private func note(_ outcome: ProbeOutcome, of subject: ProbeLedger.Subject, _ state: inout State)
  {
    if state.ledger.note(outcome, of: subject, at: clock.time) {
      desk.orders.withLock { $0.repair = true }
    }
  }

  private func play(_ round: NetworkRound, _ state: inout State) async {
    let network = round.network
    let peers = state.turns.choose(among: network.order, failing: state.ledger.failingNodes)
    var findings = TunnelAttempt.Findings()
    for (subject, outcome) in await round.outcomes(with: peers) {
      note(outcome, of: subject, &state)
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
      if outcome.failedStep == .fullSize, attempts > 1, clock.time >= state.nextSearch {
        await fitPackets(to: peer, round)
        state.nextSearch = clock.time + Self.searchInterval
      }
    }
    // If this machine forwards nothing, the tunnel is no better.
    if state.ledger.streaks[.init(.outside)] != nil { findings.directFails = false }
    if let decision = state.tunnel.decide(findings, at: clock.time) {
      await carryOut(decision, as: network.own)
    }
  }

  private func fitPackets(to peer: ProbedNetwork.Peer, _ round: NetworkRound) async {
    guard !round.network.smallerMTUs.isEmpty else { return }
    let size = await PathSize.largest(in: round.network.smallerMTUs) {
      await round.echoes(peer.address, size: $0, limit: .milliseconds(400))
    }
    guard let size else { return }
    logger.warning("the way to other nodes loses larger packets, so pods now send \(size) bytes")
    desk.orders.replace(by: NetworkDesk.Orders(repair: true, mtu: size))
  }

  private func carryOut(_ decision: TunnelAttempt.Decision, as own: NodeRange) async {
    switch decision {
    case .take: logger.warning("no direct route reaches other nodes' pods; the tunnel is tried")
    case .keep: return logger.info("the tunnel works, and this node keeps it")
    case .giveUp: logger.warning("the tunnel does not work either; routes are direct again")
    }
    do { try await setTunnel(decision == .take, own) } catch {
      logger.warning("the choice of the tunnel is not recorded yet: \(error)")
    }
  }
}
