import Basics
import Membership
import Platform
import PodNetwork
import Projections

/// Connects to this machine's LoadBalancers in turn, from the place that stands for the outside.
///
/// An application's own fault must not fail `health`. So an entrance fails only while its Service
/// answers at its cluster address.
struct LoadBalancerProbe: Sendable {
  let name: String
  let outside: any ProbeSender
  private(set) var turn = 0

  private static let share = 4

  /// Tries some entrances. One that fails is the first of the next call.
  mutating func attempt(_ targets: [LoadBalancerPort]) async -> ProbeOutcome {
    var outcome = ProbeOutcome.skipped
    for _ in 0..<min(Self.share, targets.count) {
      turn %= targets.count
      outcome = await visit(targets[turn])
      if case .failed = outcome { return outcome }
      turn += 1
      // Silence takes seconds, and the other steps wait meanwhile.
      if outcome == .skipped { break }
    }
    return outcome
  }

  private func visit(_ target: LoadBalancerPort) async -> ProbeOutcome {
    guard let failure = await failure(at: target.host, target.port) else { return .passed }
    // The pod sees the visitor's address, which a NetworkPolicy may keep out on purpose.
    if target.keepsSource, SystemProbeSender.isSilence(failure) {
      return .skipped
    }
    guard await self.failure(at: target.clusterHost, target.port) == nil else {
      return .skipped
    }
    let address = "\(target.host.bracketed):\(target.port)"
    let reason = "\(failure) at \(address), for \(target.service)"
    return .failed(FailedProbe(.visitor, from: name).alert(reason))
  }

  private func failure(at host: Host, _ port: UInt16) async -> Failure? {
    do throws(Failure) {
      try await outside.knock(at: host, port: port)
      return nil
    } catch {
      return error
    }
  }
}
