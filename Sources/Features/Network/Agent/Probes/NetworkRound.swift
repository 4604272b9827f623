import Basics
import Kubernetes
import Membership
import Platform
import PodNetwork
import Projections

extension ProbedNetwork.Peer {
  /// The way of the probes, in words.
  var way: String {
    if isEncrypted { return "through WireGuard at UDP port \(WireGuardDevice.port)" }
    return isDirect ? "over the direct route" : "through the tunnel"
  }
}

/// The attempts of one round in one family of the pods' network, all at once.
struct NetworkRound: Sendable {
  let name: String
  let network: ProbedNetwork
  let probeTargets: ProbeTargets
  let pod: any ProbeSender
  let machine: any ProbeSender
  /// Returns the name of a node if its probes should answer.
  let nameIfExpected: @Sendable (ProbingNode) async -> String?

  private static let smallPacket = 64

  /// The end of a reason that has no address in it.
  private var family: String { network.isIPv6 ? ", with IPv6" : "" }

  func outcomes(with peers: Set<NodeID>) async -> [ProbeLedger.Subject: ProbeOutcome] {
    await withTaskGroup(of: (ProbeLedger.Subject, ProbeOutcome).self) { attempts in
      for step in [ProbeStep.outside, .dns, .service] {
        attempts.addTask { (.init(step, isIPv6: network.isIPv6), await outcome(of: step)) }
      }
      for peer in peers {
        let subject = ProbeLedger.Subject(.pods, of: peer, isIPv6: network.isIPv6)
        attempts.addTask { (subject, await outcome(with: peer)) }
      }
      return await attempts.reduce(into: [:]) { $0[$1.0] = $1.1 }
    }
  }

  private func outcome(of step: ProbeStep) async -> ProbeOutcome {
    var place = ""
    do throws(Failure) {
      switch (step, probeTargets.dns, probeTargets.service) {
      case (.outside, _, _):
        place = family
        let outside = ProbeNamespaces.outsideAddress(isIPv6: network.isIPv6)
        try await pod.knock(at: outside, port: ProbeNamespaces.outsidePort)
      case (.dns, .ready(let server), _) where server.isIPv6 == network.isIPv6:
        place = " at \(server)"
        try await pod.resolve(at: server, domain: probeTargets.domain)
      case (.service, _, .ready(let service)) where service.isIPv6 == network.isIPv6:
        place = " at \(service.bracketed):443"
        try await pod.knock(at: service, port: 443)
      default: return .skipped
      }
      return .passed
    } catch {
      let probe = FailedProbe(step, from: name, source: "\(network.pods)")
      return .failed(probe.alert("\(error)\(place)"))
    }
  }

  private func outcome(with id: NodeID) async -> ProbeOutcome {
    guard let peer = network.peers[id] else { return .skipped }
    guard let (step, reason) = await firstFailure(with: peer) else { return .passed }
    let node = ProbingNode(id: id, isIPv6: network.isIPv6)
    guard let other = await nameIfExpected(node) else { return .skipped }
    let probe = FailedProbe(step, from: name, to: other, source: "\(network.pods)")
    let trial = peer.isOnTrial ? ". That way is on trial, and pods do not use it yet" : ""
    return .failed(probe.alert("\(reason) \(peer.way)\(family)\(trial)", about: id))
  }

  /// Returns the first step that fails on the way to a peer, and why; nil if all pass.
  func firstFailure(with peer: ProbedNetwork.Peer) async -> (ProbeStep, String)? {
    let address = peer.address
    var step = ProbeStep.pods
    do throws(Failure) {
      try await pod.knock(at: address, port: ProbeNamespaces.podPort)
      step = .machineToPods
      // The answer to the machine would take the pods' way, and not the one that is on trial.
      if !peer.isOnTrial { try await machine.knock(at: address, port: ProbeNamespaces.podPort) }
    } catch {
      return (step, "\(error)")
    }
    // A network may drop all pings on purpose.
    guard await !echoes(address, size: network.mtu), await echoes(address, size: Self.smallPacket)
    else { return nil }
    return (.fullSize, "no answer to \(network.mtu) bytes")
  }

  /// Returns whether a packet of a size gets to an address and back.
  func echoes(_ address: Host, size: Int, limit: Duration = .seconds(1)) async -> Bool {
    do {
      try await pod.ping(address, size: size, limit: limit)
      return true
    } catch {
      return false
    }
  }
}
